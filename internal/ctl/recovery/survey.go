package recovery

import (
	"context"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/internal/status/findings"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Survey is the observed state of a cluster, and the recovery decision based on it.
type Survey struct {
	Cluster  registry.Cluster
	Nodes    []clusterview.Asked // sorted by node id
	Problems []error             // registrations that can't be parsed
	End      objectlog.LogEnd
	Decision findings.Decision
}

// Inspect reads the documents and the end of the object log, queries all registered nodes concurrently, and decides
// whether recovery is needed. It changes nothing.
func Inspect(ctx context.Context, store objectstore.Store, reg *registry.Registry, ask clusterview.Ask) (Survey, error) {
	var f Survey
	var err error
	if f.Cluster, err = reg.Cluster(ctx); err != nil {
		return f, err
	}
	nodes, problems, err := reg.NewNodeList().Refresh(ctx)
	if err != nil {
		return f, err
	}
	f.Problems = problems
	f.Nodes = clusterview.AskAll(ctx, nodes, ask)
	// Read the end of the log last, so that it is at least as recent as the nodes' responses.
	if f.End, err = objectlog.FindEnd(ctx, store); err != nil {
		return f, err
	}
	f.Decision = findings.Decide(f.Cluster.Durability, clusterview.Answers(f.Nodes))
	return f, nil
}

// Held returns the last position known to survive, either in the object log or on a responding node.
func (f *Survey) Held() record.Pos {
	if f.End.Last.Less(f.Decision.BestTail) {
		return f.Decision.BestTail
	}
	return f.End.Last
}
