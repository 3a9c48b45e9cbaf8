package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// ErrUnfinished means that the cluster may already be retired in the old bucket, but can't start in the new one yet.
var ErrUnfinished = errors.New("the change of buckets is unfinished, and the cluster may be stopped: run the same command again")

var errRetiredElsewhere = errors.New("the cluster was retired")

const (
	// uploadWait limits the wait for the Primary to upload its backlog. It allows 25 s for the Primary to read
	// cluster.json, and the remaining time for the upload.
	uploadWait = time.Minute
	// fenceWait limits the attempts to write the fence while a Primary of an earlier version is still appending chunks.
	// Such a Primary stops only after it loses a slot.
	fenceWait = time.Minute
	pollEvery = 250 * time.Millisecond
)

// Retirer ends a cluster for good, so that a successor may begin in another bucket: the cluster itself
// after a move, or a restore of it. Each of its methods can be called again after any failure.
type Retirer struct {
	Store     objectstore.Store // the cluster's bucket, with its keys
	ClusterID string
	Step      func(format string, args ...any) // receives a progress message for each step
}

func (r *Retirer) registry() *registry.Registry { return registry.New(r.Store, r.ClusterID) }

// Cluster reads cluster.json, even if the cluster is retired.
func (r *Retirer) Cluster(ctx context.Context) (c registry.Cluster, err error) {
	err = retry.Request(ctx, func() error {
		c, err = r.registry().ClusterEvenIfRetired(ctx)
		return err
	})
	return c, err
}

// Check finds what would keep End from finishing, and changes nothing. It returns the log's last revision.
func (r *Retirer) Check(ctx context.Context) (record.Revision, error) {
	if err := r.mayRetire(ctx); err != nil {
		return 0, fmt.Errorf("retiring a cluster needs the policy move, which allows writing chunks/ and deleting below leader/: %w", err)
	}
	last, _, err := r.logEnd(ctx)
	if err != nil {
		return 0, fmt.Errorf("the end of the log can't be read, so it can't be fenced: %w", err)
	}
	return last, nil
}

// End returns once the cluster is retired in favour of successor, and can serve no more. After any
// error other than ErrUnfinished, End has not retired it.
func (r *Retirer) End(ctx context.Context, successor registry.Move) error {
	old, _, err := r.retire(ctx, successor, func() error { return nil })
	if err != nil {
		return r.withdraw(ctx, err)
	}
	if err := r.silence(ctx, old, r.fence); err != nil {
		return fmt.Errorf("%w: %w", ErrUnfinished, err)
	}
	return nil
}

// NotePublished records in a cluster that a restore has retired that the destination has the snapshot.
func (r *Retirer) NotePublished(ctx context.Context) error {
	c, err := r.Cluster(ctx)
	if err != nil || c.Move.Restore.Published {
		return err
	}
	_, swapErr := r.registry().SwapCluster(ctx, c, func(c *registry.Cluster) error { c.Move.Restore.Published = true; return nil })
	if swapErr == nil {
		return nil
	}
	// The answer may have been lost, or another attempt was first.
	if c, err = r.Cluster(ctx); err != nil || c.Move.Restore.Published {
		return err
	}
	return swapErr
}

// sameSuccessor reports whether two attempts to retire a cluster lead to one new cluster. A copy has
// an id. The destination of a restore is empty, so it has only its name.
func sameSuccessor(a, b registry.Move) bool {
	if a.IsRestore() || b.IsRestore() {
		a.Restore.Published, b.Restore.Published = false, false
		return a == b
	}
	return a.CopyID == b.CopyID
}

// RetiredElsewhere returns the error for a cluster that has another successor than the caller's.
func RetiredElsewhere(to registry.Move) error {
	if to.IsRestore() {
		return fmt.Errorf("%w in favour of a restore of revision %d into %s: to finish that, run it again; "+
			"if that bucket is lost, restore without --retire-source", errRetiredElsewhere, to.Restore.Kept, to.To)
	}
	return fmt.Errorf("%w in favour of the copy in %s, and can continue only there; "+
		"if that copy is lost, begin a new cluster from the retired bucket with netsyctl restore", errRetiredElsewhere, to.To)
}

// mayRetire tests the permissions that are needed during the pause, with requests that change nothing.
func (r *Retirer) mayRetire(ctx context.Context) error {
	return retry.Request(ctx, func() error {
		page, err := objectlog.ListPage(ctx, r.Store, objectlog.ChunkPrefix, 0, 1)
		if err == nil && len(page.Files) > 0 { // the write either fails its condition or restores the same bytes
			var body []byte
			if body, err = objectlog.GetSlot(ctx, r.Store, page.Files[0].Revision); err == nil {
				_, err = encryption.Without(r.Store).Put(ctx, page.Files[0].Key, body, objectstore.IfAbsent())
			}
		}
		if err != nil && !errors.Is(err, objectstore.ErrPreconditionFailed) {
			return err
		}
		return r.Store.Delete(ctx, absentLock, objectstore.Always())
	})
}

// absentLock is an unused key under the same prefix as the electors' lock.
const absentLock = "leader/none.json"

// retire waits for the Primary to upload all writes, and then stores the final version of cluster.json. The cluster
// accepts writes until then. The returned time is zero if the cluster was already retired. It calls before
// ahead of each attempt to store that version.
func (r *Retirer) retire(ctx context.Context, move registry.Move, before func() error) (c registry.Cluster, at time.Time, err error) {
	told := false
	for began := time.Now(); ; {
		if c, err = r.Cluster(ctx); err != nil {
			return c, at, err
		}
		if c.Durability.Mode == registry.ModeRetired {
			if !sameSuccessor(c.Move, move) {
				err = RetiredElsewhere(c.Move)
			}
			return c, at, err
		}
		if c.Durability.Mode == registry.ModeObjectStorage {
			if err := before(); err != nil {
				return c, at, err
			}
			at = time.Now()
			_, err = r.registry().UpdateCluster(ctx, func(c *registry.Cluster) error { return c.Retire(move) })
		} else if c.Move != move {
			_, err = r.registry().SwapCluster(ctx, c, func(c *registry.Cluster) error { c.Move = move; return nil })
		}
		switch {
		case registry.Retired(err):
			continue
		case registry.Permanent(err):
			return c, at, err
		case err == nil && c.Durability.Mode == registry.ModeObjectStorage:
			continue
		case time.Since(began) > uploadWait:
			return c, at, errors.Join(advice.Errorf("%w after %v: a Primary of this version must be running (see %s); "+
				"upgrade earlier versions first, or stop them gracefully, which uploads everything",
				registry.ErrNotUploaded, uploadWait, advice.Netsyctl("status")), err)
		case !told:
			told = true
			r.Step("waiting up to 30 s for the Primary to upload all acknowledged writes; the cluster keeps running")
		}
		if err := wait.For(ctx, pollEvery); err != nil {
			return c, at, err
		}
	}
}

// withdraw removes the move from cluster.json after a failure, even if ctx is cancelled.
func (r *Retirer) withdraw(ctx context.Context, cause error) error {
	if errors.Is(cause, errRetiredElsewhere) {
		return cause
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout)
	defer cancel()
	if err := r.unmark(ctx); err != nil && !errors.Is(err, objectstore.ErrPermanent) {
		return fmt.Errorf("%w: %w", ErrUnfinished, cause)
	}
	return fmt.Errorf("the cluster stays where it is: %w", cause)
}

// unmark removes the move from cluster.json. It always writes, so that a retirement with an unknown outcome can no
// longer take effect.
func (r *Retirer) unmark(ctx context.Context) error {
	_, err := r.registry().UpdateCluster(ctx, func(c *registry.Cluster) error { c.Move = registry.Move{}; return nil })
	return err
}

// silence returns once a retired cluster can neither acknowledge a write nor serve a linearizable read.
func (r *Retirer) silence(ctx context.Context, old registry.Cluster, fence func(context.Context) error) error {
	r.Step("the old cluster is retired, and writes pause; fencing its log and waiting for its read leases to end")
	g, gctx := errgroup.WithContext(ctx)
	g.Go(func() error { return r.endLeases(gctx, old.LeaseTimeout) })
	g.Go(func() error { return fence(gctx) })
	return g.Wait()
}

// endLeases waits until no old Primary can hold a read lease, which would let it serve stale reads. An elector grants
// leases only while it can renew its lock, and no elector can become leader of a retired cluster.
func (r *Retirer) endLeases(ctx context.Context, lease time.Duration) error {
	if err := retry.Request(ctx, func() error { return r.Store.Delete(ctx, bucket.ElectorLockKey, objectstore.Always()) }); err != nil {
		return fmt.Errorf("removing the lock of the old electors: %w", err)
	}
	return wait.For(ctx, leaderlock.DefaultTimeout+lease)
}

// fence returns once the log ends in the fence.
func (r *Retirer) fence(ctx context.Context) error {
	for deadline := time.Now().Add(fenceWait); ; {
		last, fenced, err := r.logEnd(ctx)
		if err != nil || fenced {
			return err
		}
		if err := r.raceForSlot(ctx, last, deadline); err != nil {
			return err
		}
	}
}

// raceForSlot returns once it has put the fence behind the log, which reaches at least the revision last, or has found
// it there. It copies nothing, so that it can outrun a Primary that is still writing.
func (r *Retirer) raceForSlot(ctx context.Context, last record.Revision, deadline time.Time) (err error) {
	for fenced := false; time.Now().Before(deadline); {
		if last, fenced, err = r.logEndAfter(ctx, last); err != nil || fenced {
			return err
		}
		if err := objectlog.PutFence(ctx, r.Store, last+1); err == nil || errors.Is(err, objectstore.ErrPermanent) {
			return err
		}
	}
	return errors.New("a Primary of an earlier version keeps writing to the old bucket: stop its node, which loses nothing")
}

// logEnd returns the log's last revision, and whether the fence follows it. It tolerates gaps and
// damage before the last chunk, which are common reasons for a restore.
func (r *Retirer) logEnd(ctx context.Context) (last record.Revision, fenced bool, err error) {
	snapshots, err := bucket.Snapshots(ctx, r.Store)
	if err != nil {
		return 0, false, err
	}
	return r.logEndAfter(ctx, newest(snapshots))
}

// logEndAfter is like logEnd, for a log that is known to reach the given revision.
func (r *Retirer) logEndAfter(ctx context.Context, known record.Revision) (last record.Revision, fenced bool, err error) {
	files, err := bucket.Slots(ctx, r.Store, known)
	if err != nil || len(files) == 0 {
		return known, false, err
	}
	last = known
	err = bucket.ReadChunks(ctx, r.Store, files[len(files)-1:], func(c *objectlog.Slot) error {
		if fenced = objectlog.IsFence(&c.Header); fenced {
			last = c.Revision - 1
		} else if len(c.Records) > 0 {
			last = c.Last().Revision
		}
		return c.Err
	})
	return last, fenced, err
}
