package primary

import (
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/kv/keyspace"
)

// A term serves while it fills its table of leases, which takes seconds for millions of keys. Each
// request waits only for the stage that it needs, and before it enters the sequencer. See "A new
// term" in the DESIGN.md of package lease.

// leaseStages has a channel for each stage, which is closed when the stage is complete.
type leaseStages struct {
	restored chan struct{} // the table has every lease that has a record
	indexed  chan struct{} // it also has all keys, and the leases that only keys hold
}

func newLeaseStages() leaseStages {
	return leaseStages{restored: make(chan struct{}), indexed: make(chan struct{})}
}

// runLeases fills the table from the state at the term's start, and then starts to expire leases.
func (l *leases) runLeases(ctx context.Context, start *keyspace.Snapshot) {
	l.cfg.beforeStage(ctx)
	if err := l.restoreLeases(ctx); err != nil {
		l.term.End(fmt.Errorf("primary: reading the leases: %w", err))
		return
	}
	close(l.stages.restored)

	l.cfg.beforeStage(ctx)
	start.EachLeased(func(key []byte, lease int64) {
		if ctx.Err() == nil {
			l.table.Attach(key, lease)
		}
	})
	if ctx.Err() != nil {
		return
	}
	l.table.EndIndexing()
	close(l.stages.indexed)
	l.term.goFunc(l.table.Run)
	l.term.goFunc(l.checkpointLeases)
}

// restoreLeases finds the records as they were at the term's start, because every write of one waits for it.
func (l *leases) restoreLeases(ctx context.Context) error {
	stored, recorded, err := l.cfg.Store.Leases(ctx)
	if err != nil {
		return err
	}
	if recorded && l.cfg.RenewableLeases {
		l.table.Record()
	}
	for _, lease := range stored {
		l.table.Restore(lease)
	}
	return nil
}

func reached(stage <-chan struct{}) bool {
	select {
	case <-stage:
		return true
	default:
		return false
	}
}

func (l *leases) awaitStage(ctx context.Context, stage <-chan struct{}) error {
	if reached(stage) {
		return nil
	}
	select {
	case <-stage:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-l.life.Done():
		return ErrNotPrimary
	}
}

// awaitIndexed waits until the table is complete.
func (l *leases) awaitIndexed(ctx context.Context) error { return l.awaitStage(ctx, l.stages.indexed) }

// awaitLease waits until the table can tell whether the lease exists, and whether the caller may use it.
func (l *leases) awaitLease(ctx context.Context, id int64) error {
	if id == 0 || reached(l.stages.indexed) {
		return nil
	}
	if err := l.awaitStage(ctx, l.stages.restored); err != nil {
		return err
	}
	exists := l.table.Valid(id) == nil // otherwise, a key may yet turn out to hold it
	mayWriteItsKeys := accessOf(ctx, l.cfg.Store).All()
	if exists && mayWriteItsKeys {
		return nil
	}
	return l.awaitIndexed(ctx)
}

// awaitLeaseOf waits for the lease of a put, which may be nil.
func (l *leases) awaitLeaseOf(ctx context.Context, put *pb.PutRequest) error {
	if put.GetIgnoreLease() { // the key will be attached to whichever lease it has
		return l.awaitStage(ctx, l.stages.restored)
	}
	return l.awaitLease(ctx, put.GetLease())
}

// awaitLeasesOf calls awaitLeaseOf for each put of a transaction, which may be nil.
func (l *leases) awaitLeasesOf(ctx context.Context, txn *pb.TxnRequest) error {
	if txn == nil || reached(l.stages.indexed) {
		return nil
	}
	for _, op := range slices.Concat(txn.Success, txn.Failure) {
		if err := l.awaitLeaseOf(ctx, op.GetRequestPut()); err != nil {
			return err
		}
		if err := l.awaitLeasesOf(ctx, op.GetRequestTxn()); err != nil {
			return err
		}
	}
	return nil
}
