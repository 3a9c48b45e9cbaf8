// Package check verifies a cluster's history. It compares client responses, watch events and each node's database with
// the object log, which is the source of truth. It does no I/O, and uses the clock only to bound its search, so it is
// easy to test.
//
// The process, fault and simulation tests record operations in a [History], collect the final state in an [Evidence],
// and call [Evidence.Faults]. A write is "in doubt" if its client doesn't know whether it took effect.
package check
