// Package etcddiff compares a server request by request with a real etcd: random sequences of
// requests must get the same answers, the same errors and the same watch events from both.
//
// Netsy's first revision is an internal record, and an empty etcd is at revision 1 too, so
// revisions are compared as they are. These differ on purpose: the ids of the cluster, of members and of leases, and
// the number in raft_term (normalize.go); a response that ends a watch has the current revision in its header, where
// etcd has 0 (watch.go); a lease, and a change of users, has a revision of its own. A transaction that would write a key twice is refused, as
// etcd says it does; but etcd overlooks a delete without an upper bound, and one in a later nested transaction. generate.go
// makes neither.
//
// The server compared is Netsy; with NETSY_TEST_TARGET=netsy-replica a node of three that isn't the
// Primary; with NETSY_TEST_TARGET=etcd a second etcd, which checks the harness: it must find no
// difference there, and must find those that broken_test.go makes.
//
// etcd is 3.6, within this process. TestSameStreams compares with a 3.7 of the module in etcd37, since that has RangeStream.
package etcddiff
