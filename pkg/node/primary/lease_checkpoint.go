package primary

import (
	"context"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/lease"
	"github.com/netsy-io/netsy/pkg/record"
)

// inheritLeaseAges passes the last checkpoint to the Expirer. The term's seal must be stored.
func (l *leases) inheritLeaseAges(ctx context.Context, w *keyspace.Working, start StartState) error {
	value, at, err := w.LeaseCheckpoint(ctx)
	if err != nil || at == 0 {
		return err
	}
	seal, err := l.cfg.Store.PreviousEpochStart(ctx)
	if err != nil {
		return fmt.Errorf("finding the previous term: %w", err)
	}
	l.table.Inherit(value, at, lease.Breaks{PreviousSeal: seal, Origin: start.Origin, Loss: start.Loss.Until})
	return nil
}

// checkpointLeases records the ages of long leases until ctx is done. It begins at once, even if
// space is short, because the next term ignores the checkpoint that this one has inherited.
func (l *leases) checkpointLeases(ctx context.Context) {
	checkpoint := func() {
		if plan := l.table.PlanCheckpoint(); plan != nil {
			_ = l.proposeCheckpoint(ctx, plan) // a missing checkpoint can only delay an expiry
		}
	}
	begun := time.Now()
	checkpoint()
	for wait.For(ctx, lease.CheckpointInterval(time.Since(begun))) == nil {
		if l.space.hasRoomFor(lease.MaxCheckpointSize) {
			checkpoint()
		}
	}
}

// commitRenewal is the barrier of a renewal. It also removes the lease from the checkpoint.
func (l *leases) commitRenewal(ctx context.Context, id int64) error {
	l.heldRenewals.Add(1)
	defer l.heldRenewals.Add(-1)
	return l.proposeCheckpoint(ctx, func(write lease.CheckpointWriter) { l.table.Unlist(id, write) })
}

// proposeCheckpoint lets decide write a checkpoint, and waits until that and all earlier proposals
// are committed.
func (l *leases) proposeCheckpoint(ctx context.Context, decide func(lease.CheckpointWriter)) error {
	_, err := l.term.proposeUncharged(ctx, nil, written(nil), func(w *keyspace.Working, s keyspace.Stamp) (_ any, ch *keyspace.Change, _ error) {
		decide(func(value []byte) record.Revision {
			ch = w.CheckpointLeases(value, s)
			return w.Revision()
		})
		return nil, ch, nil
	})
	return err
}
