package recovery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/quorum"
	"github.com/netsy-io/netsy/internal/status/findings"
)

// ErrNotNeeded: the findings don't call for it.
var ErrNotNeeded = errors.New("recovery: not needed")

// Recover gives up what only nodes that don't answer hold. It makes one
// compare-and-swap from exactly the cluster.json that was looked at: as voters the
// survivors, with a rule by which an election needs them all (quorum 0: no acks ever
// commit under it, so no voter is too many to ask); and the next epoch without a Primary,
// so that the lost term can't swap anything any more. Without survivors there is only the
// object log, and any node may be elected. The elector does the rest, and the next
// Primary jumps over the revisions that may be lost (registry.Loss) and records its own rule.
//
// registry.ErrConflict: something changed since the look; most likely nothing was done.
// registry.ErrUnknownOutcome: it may have been done, or may be yet.
func Recover(ctx context.Context, reg *registry.Registry, f Survey) (registry.Cluster, error) {
	if f.Decision.Verdict != findings.Needed {
		return registry.Cluster{}, ErrNotNeeded
	}
	c, err := reg.SwapCluster(ctx, f.Cluster, func(c *registry.Cluster) error {
		quorum.GiveUp(c, f.Decision.Missing, f.Decision.Healthy, f.End.Last, time.Now())
		return nil
	})
	if err != nil {
		return registry.Cluster{}, fmt.Errorf("recovery: %w", err)
	}
	return c, nil
}
