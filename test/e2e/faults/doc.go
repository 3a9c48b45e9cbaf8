// Package faults injects faults into clusters of real processes, with certificates and a real S3 server. Every link can
// be cut or delayed. Processes are killed, paused, wiped and starved of disk while clients write, read and watch. At
// the end, test/internal/check compares the clients' responses with the object log and every node's database. See
// README.md for the scenarios and checks. Linux only.
package faults
