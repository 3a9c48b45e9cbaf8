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

// ErrNotNeeded means that the survey found no need for recovery.
var ErrNotNeeded = errors.New("recovery: not needed")

// Recover abandons the writes that exist only on unreachable nodes. It makes one compare-and-swap against the
// cluster.json in the survey, with two changes:
//   - The survivors become the voters, with quorum 0. No write commits by acks under that rule, and an election
//     requires all of them. With no survivors, only the object log remains and any node may be elected.
//   - The epoch advances without a Primary, so that the lost Primary can no longer update cluster.json.
//
// The elector then holds an election. The next Primary jumps over the revisions that may be lost (registry.Loss) and
// records its own durability rule.
//
// Recover returns registry.ErrConflict if cluster.json changed after the survey, in which case it most likely had no
// effect. It returns registry.ErrUnknownOutcome if the swap may have been applied, or may still be.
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
