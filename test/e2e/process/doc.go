// Package process tests the real binaries, with certificates, ports, data directories and a directory as the bucket.
// Processes are killed, paused, restarted and starved of disk while clients write. After each test, a checker compares
// the clients' responses with watches, reads and the object log.
//
// By default only a few rounds run. NETSY_PROCESS_ROUNDS sets the number of kills, NETSY_PROCESS_SEED repeats the
// random choices of a run, and NETSY_TEST_KEEP=DIR keeps every cluster's files below DIR. Linux only.
package process
