// Package replication provides aliases for previously released types that node.Node exposes, so that existing programs
// still compile. The implementation is in internal/cluster/replication.
//
// Deprecated: these types are internal to Netsy, and this package is frozen.
package replication

import "github.com/netsy-io/netsy/internal/cluster/replication"

type (
	CompactionAnswer = replication.CompactionAnswer
	Feed             = replication.Feed
	Follower         = replication.Follower
)
