package primary

import (
	"context"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/node/internal/replication"
	"github.com/netsy-io/netsy/pkg/record"
)

// Replica is a replica as the Primary sees it.
type Replica = replication.Replica

// replicaFeed is the committer's view of the replicas, implemented by *replication.Feed. Only Round blocks on a replica.
type replicaFeed interface {
	Send([]record.Record)
	Stored(record.Revision)
	Committed(rev, compaction record.Revision)
	Logged(first record.Revision, pos record.Pos)
	Changed() <-chan struct{}
	Replicas() []Replica
	Round(context.Context, func(answered []registry.NodeRef) bool) error
	Close(cause error)
}
