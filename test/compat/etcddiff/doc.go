// Package etcddiff compares a server with a real etcd. Random request sequences must produce the same responses, errors
// and watch events on both.
//
// Revisions are compared directly, because both servers start at revision 1. These differences are intentional:
//   - Cluster, member and lease ids, and the value of raft_term (normalize.go).
//   - The response that ends a watch has the current revision in its header, where etcd has 0 (watch.go).
//   - Leases and changes to users consume a revision.
//   - Netsy rejects every transaction that writes a key twice. etcd misses a delete without an upper bound, and one in
//     a later nested transaction. generate.go produces neither.
//
// The default target is Netsy. NETSY_TEST_TARGET=netsy-replica selects a replica in a three-node cluster.
// NETSY_TEST_TARGET=etcd selects a second etcd, to validate the harness: it must find no differences except those that
// broken_test.go injects.
//
// The reference is etcd 3.6. TestSameStreams uses etcd 3.7, which has RangeStream.
package etcddiff
