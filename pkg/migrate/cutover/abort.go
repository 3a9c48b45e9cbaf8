package cutover

import (
	"context"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/migrate/internal/fence"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// Aborted is the result of Abort.
type Aborted struct {
	Revoked     bool // the attempt had already handed over, so another attempt needs a new bucket or prefix
	OtherAlarms []string
}

// Abort ends the bucket's latest attempt and lifts its fence. It is idempotent. Once a cluster has
// begun, it returns ErrDone.
func (c *Cutover) Abort(ctx context.Context) (a Aborted, err error) {
	c.mayBeFenced = true
	doc, err := readDocument(ctx, c.Store)
	if err != nil {
		return a, err
	}
	attempt := doc.Cutover
	if !isAttempt(attempt) {
		return a, ErrNone
	}
	if doc.Kind == registry.KindCluster {
		return a, ErrDone
	}
	// Reach etcd before changing the bucket. Revoking a hand-over while etcd is down would leave neither store able to serve.
	alarms, err := fence.ID(attempt.Fence).Alarms(ctx, c.Etcd)
	if err != nil {
		return a, err
	}
	if err := c.checkSameEtcd(attempt); err != nil {
		return a, err
	}
	a.OtherAlarms = alarms.Others
	ended, err := c.abort(ctx, attempt, true)
	a.Revoked = ended.State == registry.CutoverRevoked
	return a, err
}

// abort first makes it impossible that a cluster begins, and only then lifts the fence.
func (c *Cutover) abort(ctx context.Context, attempt registry.Cutover, mayRevoke bool) (registry.Cutover, error) {
	ended, err := c.end(ctx, attempt, mayRevoke)
	if err != nil {
		return ended, err
	}
	leftover := withdrawLastChunk(ctx, c.Store, ended)
	if err := fence.ID(attempt.Fence).Lift(ctx, c.Etcd); err != nil {
		return ended, err
	}
	c.mayBeFenced = false
	if leftover != nil {
		return ended, fmt.Errorf("%w, but repeat this command: %w", ErrAborted, leftover)
	}
	return ended, nil
}

// end marks the attempt in cluster.json as aborted, or as revoked if it has handed over and mayRevoke is set. No cluster can begin
// under the record that it returns. It returns ErrDone if it is too late, and ErrNone if the bucket has no attempt.
func (c *Cutover) end(ctx context.Context, attempt registry.Cutover, mayRevoke bool) (registry.Cutover, error) {
	for n := 1; ; n++ {
		doc, err := readDocument(ctx, c.Store)
		if err != nil {
			return attempt, err
		}
		latest := doc.Cutover
		revokes := mayRevoke && doc.Kind == registry.KindHandedOver && latest.Fence == attempt.Fence
		if revokes {
			err = checkNeverBegun(ctx, c.Store)
		} else {
			err = outcome(attempt, latest)
		}
		if errors.Is(err, errAbortedElsewhere) {
			return latest, nil
		}
		if err != nil {
			return latest, err
		}
		err = registry.SwapCutover(ctx, c.Store, latest, latest.Aborted())
		isFinal := err == nil || errors.Is(err, objectstore.ErrPermanent)
		if isFinal || n == retry.Attempts {
			return latest.Aborted(), err
		}
		if retry.Pause(ctx, n) != nil {
			return latest.Aborted(), err
		}
	}
}

// checkNeverBegun returns ErrDone if a cluster has ever begun in the bucket. cluster.json alone doesn't prove the opposite, because
// somebody may have restored an earlier version of it. Revoking would then revive etcd beside a cluster that has taken writes.
func checkNeverBegun(ctx context.Context, store objectstore.Store) error {
	state := bucket.Inspect(ctx, store)
	if state.Has(registry.MembersKey) {
		return ErrDone
	}
	return state.Err()
}
