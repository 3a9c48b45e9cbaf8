package recovery

import (
	"context"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Findings is what there is to judge by.
type Findings struct {
	Cluster  registry.Cluster
	Nodes    []clusterview.Asked // by node id
	Problems []error             // registrations that can't be understood
	End      bucket.LogEnd
	Decision Decision
}

// Look reads the documents and the end of the object log, asks all registered
// nodes at once, and decides. It changes nothing.
func Look(ctx context.Context, store objectstore.Store, reg *registry.Registry, ask clusterview.Ask) (Findings, error) {
	var f Findings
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
	if f.End, err = bucket.FindEnd(ctx, store); err != nil {
		return f, err
	}
	f.Decision = Decide(f.Cluster.Durability, f.answers())
	return f, nil
}

func (f *Findings) answers() []clusterview.Answer {
	var as []clusterview.Answer
	for _, n := range f.Nodes {
		if n.Answer != nil {
			as = append(as, *n.Answer)
		}
	}
	return as
}

// Held is the last record that is certain to be left: in the object log, or on a
// node that answers.
func (f *Findings) Held() record.Pos {
	if f.End.Last.Less(f.Decision.BestTail) {
		return f.Decision.BestTail
	}
	return f.End.Last
}
