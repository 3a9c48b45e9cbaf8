package recovery

import (
	"context"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// Survey is the observed state of a cluster, and the recovery decision based on it.
type Survey struct {
	Cluster  registry.Cluster
	Nodes    []clusterview.Asked // sorted by node id
	Problems []error             // registrations that can't be parsed
	End      objectlog.LogEnd
	Decision findings.Decision
	Short    *registry.MismatchError // set if the newest chunks are lost; recovery is then needed whatever the voters do
}

// Inspect reads the documents and the end of the object log, queries all registered nodes concurrently, and decides
// whether recovery is needed. It changes nothing.
func Inspect(ctx context.Context, store objectstore.Store, clusterID string, ask clusterview.Ask) (Survey, error) {
	r, err := clusterview.ReadForRecovery(ctx, clusterview.Options{Store: store, ClusterID: clusterID, Ask: ask})
	if err != nil {
		return Survey{}, err
	}
	cluster := r.Leadership.Cluster
	f := Survey{
		Cluster:  cluster,
		Nodes:    r.Asked,
		Problems: r.Registered.Damaged,
		End:      *r.End,
		Decision: findings.Decide(cluster.Durability, clusterview.Answers(r.Asked)),
		Short:    findings.ShortLog(&cluster, r.End.Last, clusterview.Answers(r.Asked)),
	}
	if f.Short != nil {
		f.Decision.Verdict = findings.Needed
	}
	return f, nil
}

// Held returns the last position known to survive, either in the object log or on a responding node.
func (f *Survey) Held() record.Pos {
	if f.End.Last.Less(f.Decision.BestTail) {
		return f.Decision.BestTail
	}
	return f.End.Last
}
