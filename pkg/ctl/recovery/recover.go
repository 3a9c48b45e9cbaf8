package recovery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

var (
	// ErrNotNeeded means that the survey found no need for recovery.
	ErrNotNeeded = errors.New("recovery: not needed")
	// ErrChanged means that the cluster is no longer as the survey found it.
	ErrChanged = errors.New("the cluster has changed since the plan was made")
)

// Recover abandons the writes that exist only on unreachable nodes, or were in lost chunks. It makes two changes to cluster.json, in one
// compare-and-swap:
//   - The survivors become the voters, with quorum 0. No write commits by acks under that rule, and an election
//     requires all of them. With no survivors, only the object log remains and any node may be elected.
//   - The epoch advances without a Primary, so that the lost Primary can no longer update cluster.json.
//
// The elector then holds an election. The next Primary jumps over the revisions that may be lost (registry.Loss) and
// records its own durability rule.
//
// Recover returns ErrChanged if the survey is outdated, in which case it most likely had no effect. It returns
// registry.ErrUnknownOutcome if the swap may have been applied, or may still be.
func Recover(ctx context.Context, reg *registry.Registry, f Survey) (registry.Cluster, error) {
	if f.Decision.Verdict != findings.Needed {
		return registry.Cluster{}, ErrNotNeeded
	}
	c, err := reg.UpdateCluster(ctx, func(c *registry.Cluster) error {
		if !sameTerm(c, &f.Cluster) {
			return ErrChanged
		}
		quorum.GiveUp(c, f.Decision.Missing, f.Decision.Healthy, f.End.Last, time.Now())
		if f.Short != nil {
			c.AcceptShortLog(f.End.Last.Revision, time.Now())
		}
		return nil
	})
	if err != nil {
		return registry.Cluster{}, fmt.Errorf("recovery: %w", err)
	}
	return c, nil
}

// sameTerm reports whether there has been no election between two versions of cluster.json, and the Primary has changed nothing.
// An elector that takes office writes it too, often while the operator reads the plan, and changes nothing that the plan rests on.
func sameTerm(a, b *registry.Cluster) bool {
	sameLeader := a.HistoryID == b.HistoryID && a.Epoch == b.Epoch && a.Primary == b.Primary
	sameCommits := a.Durability.Equal(b.Durability) && a.Reserved == b.Reserved && a.DeferredSeal == b.DeferredSeal
	return sameLeader && sameCommits && a.CompactionRevision == b.CompactionRevision && a.Logged == b.Logged && a.Move == b.Move
}
