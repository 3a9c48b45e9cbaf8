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

// Survey is what there is to judge by.
type Survey struct {
	Cluster  registry.Cluster
	Nodes    []clusterview.Asked // by node id
	Problems []error             // registrations that can't be understood
	End      objectlog.LogEnd
	Decision findings.Decision
}

// Look reads the documents and the end of the object log, asks all registered
// nodes at once, and decides. It changes nothing.
func Look(ctx context.Context, store objectstore.Store, reg *registry.Registry, ask clusterview.Ask) (Survey, error) {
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
	// The end is read after the questions, so that it isn't older than the answers.
	if f.End, err = objectlog.FindEnd(ctx, store); err != nil {
		return f, err
	}
	f.Decision = findings.Decide(f.Cluster.Durability, clusterview.Answers(f.Nodes))
	return f, nil
}

// Held is the last record that is certain to be left: in the object log, or on a
// node that answers.
func (f *Survey) Held() record.Pos {
	if f.End.Last.Less(f.Decision.BestTail) {
		return f.Decision.BestTail
	}
	return f.End.Last
}
