package cutover

import (
	"context"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/etcd/fence"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// Aborted is the result of Abort.
type Aborted struct {
	Revoked     bool // it had handed over, so the bucket is of no further use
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
	if err := outcome(attempt, attempt); errors.Is(err, ErrNone) || doc.Kind == registry.KindCluster {
		return a, err
	}
	// This comes first, so that no hand-over is revoked unless etcd can take over again.
	alarms, err := fence.ID(attempt.Fence).Alarms(ctx, c.Etcd.Conn)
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
	if err := fence.ID(attempt.Fence).Lift(ctx, c.Etcd.Conn); err != nil {
		return ended, err
	}
	c.mayBeFenced = false
	if leftover != nil {
		return ended, fmt.Errorf("%w, but repeat this command: %w", ErrAborted, leftover)
	}
	return ended, nil
}

// end returns a record under which no cluster can begin from the attempt, or else ErrDone or ErrNone.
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
		} else if err != nil {
			return latest, err
		}
		err = registry.SwapCutover(ctx, c.Store, latest, latest.Aborted())
		isFinal := err == nil || errors.Is(err, objectstore.ErrPermanent)
		if isFinal || n == retry.Attempts || retry.Pause(ctx, n) != nil {
			return latest.Aborted(), err
		}
	}
}

// checkNeverBegun distrusts a record that may have been put back in place of a cluster's document.
func checkNeverBegun(ctx context.Context, store objectstore.Store) error {
	state := bucket.Inspect(ctx, store)
	if state.Has(registry.MembersKey) {
		return ErrDone
	}
	return state.Err()
}
