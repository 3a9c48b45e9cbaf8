package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/cluster/catchup"
	"github.com/netsy-io/netsy/internal/cluster/primary"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// degradation is a reason why the node must not be elected: it would fail as Primary. It lasts until recoverLoop finds
// that the dependency works again.
type degradation struct {
	with   dependency
	reason string // a human-readable description of the fault
}

// dependency is a resource that a Primary needs.
type dependency string

const (
	disk    dependency = "disk"
	storage dependency = "storage"
)

// storeFailed handles an error that may come from the local store. A disk error degrades the node, which keeps it out
// of elections until the disk works. An unusable store stops the node, and only then does storeFailed return an error.
func (n *Node) storeFailed(err error) error {
	switch {
	case errors.Is(err, catchup.ErrUnplaced), errors.As(err, new(*primary.BeyondOriginError)):
		n.fail(fmt.Errorf("node: the data directory %s holds another history than the bucket; if the bucket is the right one, move the directory away: %w", n.o.DataDir, err))
		return n.fatal()
	case storeUnusable(err):
		n.fail(fmt.Errorf("node: the local store is unusable: %w", err))
		return n.fatal()
	case errors.Is(err, mvcc.ErrDisk):
		n.log.Error("the local disk is failing; staying out of elections until it works", "event", logevent.StoreDegraded, "error", err)
		n.state.degrade(degradation{disk, err.Error()})
		if mvcc.IsFull(err) {
			signal(n.diskFull)
		}
	}
	return nil
}

// storeUnusable reports whether err means that the store must be reopened.
func storeUnusable(err error) bool { return errors.Is(err, mvcc.ErrPoisoned) || damaged(err) }

// damaged reports whether err means that the database file is corrupt, as opposed to a read error that only makes it
// look corrupt.
func damaged(err error) bool {
	return errors.Is(err, mvcc.ErrCorrupt) && !errors.Is(err, mvcc.ErrDisk)
}

// termFailed handles the error that ended a term or prevented its start. Unless a later term or the disk is the cause,
// it blames this node's access to object storage, and degrades the node so that it isn't re-elected only to fail again.
// It returns an error only if the node must stop.
func (n *Node) termFailed(err error) error {
	if fatal := n.storeFailed(err); fatal != nil {
		return fatal
	}
	if !blamesStorage(err) {
		return nil
	}
	what := "this node can't take over from object storage"
	if unreachable(err) {
		what = "object storage can't be reached from this node"
	}
	n.log.Error(what+"; staying out of elections until it recovers", "event", logevent.StorageDegraded, "error", err)
	n.state.degrade(degradation{storage, what + ": " + err.Error()})
	return nil
}

// blamesStorage reports whether a term's error points to object storage, rather than to another Primary, a requested
// stop or the local store.
func blamesStorage(err error) bool {
	for _, other := range []error{
		primary.ErrDeposed, primary.ErrStopped, objectlog.ErrSlotFreed,
		mvcc.ErrDisk, mvcc.ErrPoisoned, mvcc.ErrCorrupt, mvcc.ErrClosed,
	} {
		if errors.Is(err, other) {
			return false
		}
	}
	var (
		promised *mvcc.PromisedError
		served   *mvcc.ServedError
	)
	return !errors.As(err, &promised) && !errors.As(err, &served)
}

// unreachable reports whether err means that object storage failed or didn't respond.
func unreachable(err error) bool {
	for _, unavailable := range []error{
		primary.ErrStorageUnavailable, objectstore.ErrUnavailable, objectstore.ErrPermanent, objectstore.ErrUnknownOutcome,
		objectlog.ErrOutcomeUnknown, context.DeadlineExceeded,
	} {
		if errors.Is(err, unavailable) {
			return true
		}
	}
	return false
}

// recovered returns the log event for the recovery of w.
func (w dependency) recovered() string {
	if w == disk {
		return logevent.DiskRecovered
	}
	return logevent.StorageRecovered
}

const (
	// recoverInterval is how often a degraded node checks whether it has recovered.
	recoverInterval = 2 * time.Second
	// storageTimeout bounds one check of object storage. With a slower bucket, no elector could keep its lock anyway.
	storageTimeout = 5 * time.Second
)

// recoverLoop marks a degraded node healthy once the failed dependency works again.
func (n *Node) recoverLoop(ctx context.Context) {
	tick := time.NewTicker(recoverInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		t := n.state.currentDegradation()
		if t == nil || n.vitals.disk.Running() >= recoverInterval {
			continue
		}
		if err := n.check(ctx, t.with); err != nil {
			if storeUnusable(err) { // the disk fault has made the store unusable
				n.storeFailed(err)
			}
			if t.with == disk && mvcc.IsFull(err) {
				signal(n.diskFull)
			}
			n.log.Debug("still degraded", "trouble", t.with, "error", err)
			continue
		}
		if n.state.recovered(t) {
			n.log.Info("healthy again", "event", t.with.recovered())
		}
	}
}

// check verifies that the disk or the bucket can be read and written.
func (n *Node) check(ctx context.Context, what dependency) error {
	if what == disk {
		return n.mvcc.CheckDisk(ctx)
	}
	return n.probeBucket(ctx)
}
