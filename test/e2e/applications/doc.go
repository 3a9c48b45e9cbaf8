// Package applications holds tests of real programs that keep their data in etcd: each runs on a
// Netsy of three nodes, of which the Primary is killed meanwhile.
package applications
