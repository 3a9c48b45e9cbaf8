// Package replication keeps the released names of the types that node.Node reaches, so that programs that name
// them still compile. The code is in internal/cluster/replication.
//
// Deprecated: these types are Netsy's insides, and nothing will be added here.
package replication

import "github.com/netsy-io/netsy/internal/cluster/replication"

type (
	CompactionAnswer = replication.CompactionAnswer
	Feed             = replication.Feed
	Follower         = replication.Follower
)
