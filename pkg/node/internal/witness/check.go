package witness

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/node/resync"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// These intervals control how often the bucket is checked. The checks cost an idle Primary three requests a minute. Its
// replicas make no requests.
const (
	// watchEvery is the interval at which Watch finds out whether a check is due.
	watchEvery = time.Second

	checkLeadingEvery    = 25 * time.Second // short enough that all nodes learn of a mismatch within 30 s
	checkIdleLogEvery    = 100 * time.Second
	checkLeaderlessEvery = 5 * time.Second

	// checkCutOffEvery applies to an isolated Primary, which no elector can tell about its successor. If that Primary
	// is busy and doesn't notice, it could win every slot of the log before the successor can write its seal.
	checkCutOffEvery = 2 * time.Second
)

// Start loads the memory from the disk, and makes the first check, for which it waits until the bucket answers. It
// returns cluster.json if that exists and there is no mismatch.
func (w *Witness) Start(ctx context.Context) (c *registry.Cluster, err error) {
	if err := w.load(ctx); err != nil {
		return nil, err
	}
	waiting := func(_ int, err error) {
		w.cfg.Logger.Warn("waiting for object storage", "event", logevent.StorageAwaited, "store", w.cfg.Bucket.String(), "error", err)
	}
	err = retry.Do(ctx, 0, waiting, func() (err error) {
		c, err = w.check(ctx, true)
		return err
	})
	return c, err
}

// Watch checks the bucket whenever that is due, until ctx ends.
func (w *Witness) Watch(ctx context.Context) {
	checked, logChecked := time.Now(), time.Now()
	for wasWell, doubted := false, false; ; {
		select {
		case <-ctx.Done():
			return
		case <-w.checkNow:
			doubted = true
		case <-wait.Tick(watchEvery):
		}
		term := w.cfg.Node.Term()
		leaderless := !w.cfg.Node.HasLeader() || w.Kind() != ""
		well := !leaderless && w.cfg.Node.InContact()
		doubted = doubted || (wasWell && !well) || (leaderless && time.Since(checked) >= checkLeaderlessEvery)
		wasWell = well
		every := checkLeadingEvery
		if term != nil && term.FlushesImmediately() && !w.cfg.Node.InContact() {
			every = checkCutOffEvery
		}
		// During a move the Primary checks at every tick, to stop as soon as the cluster is retired.
		if !doubted && (term == nil || (time.Since(checked) < every-watchEvery/2 && !w.moving.Load())) {
			continue
		}
		m, _ := w.view()
		withLog := doubted || m.Checked != w.logEnd() || time.Since(logChecked) >= checkIdleLogEvery
		checked, doubted = time.Now(), false
		if withLog {
			logChecked = checked
		}
		w.recheck(ctx, withLog)
		if seen, _ := w.Seen(); term != nil && seen.Epoch > term.Epoch() {
			term.EndFor(primary.Superseded, fmt.Errorf("%w: %s is at epoch %d", primary.ErrDeposed, registry.ClusterKey, seen.Epoch))
		}
		if term != nil && w.Kind() == registry.MismatchShort { // the next Primary's preflight uploads the missing records
			term.EndFor(primary.ChunksMissing, fmt.Errorf("%w: the newest chunks are missing from the bucket", primary.ErrDeposed))
		}
	}
}

// recheck calls w.check on a running node. It only logs errors, because an unreachable bucket is no evidence for or
// against a mismatch.
func (w *Witness) recheck(ctx context.Context, withLog bool) {
	if _, known := w.Seen(); !known && !w.HoldsOnlyCache() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, w.cfg.Timeout)
	defer cancel()
	if _, err := w.check(ctx, withLog); err != nil {
		w.cfg.Logger.Debug("the bucket can't be checked", "error", err)
	}
}

// check compares cluster.json with the state that the node remembers, and records any mismatch. If withLog is set, it
// compares the object log too. It returns cluster.json if that document exists and there is no mismatch.
func (w *Witness) check(ctx context.Context, withLog bool) (*registry.Cluster, error) {
	seen, known := w.Seen()
	m, was := w.view()
	end := w.logEnd()
	c, err := w.readCluster(ctx)
	w.NoteMove(&c, err)
	var objection error
	if doc, unread := registry.DocumentOf(c, err); unread == nil {
		objection = w.cfg.CheckSeed(m.Lineage, w.HoldsOnlyCache(), doc)
	}
	mismatch, _ := errors.AsType[*registry.MismatchError](objection)
	switch {
	case mismatch != nil:
	case objection != nil:
		err := fmt.Errorf("node: %w; %w", objection, resync.ErrReload)
		w.cfg.Node.Fail(err)
		return nil, err
	case errors.Is(err, registry.ErrNotFound) && known:
		mismatch = registry.ClusterGone(seen)
	case errors.Is(err, registry.ErrNotFound):
		return nil, nil // the first elector will create cluster.json
	case errors.As(err, new(*registry.ClusterMismatchError)) && w.cfg.Node.Started():
		mismatch = registry.Mismatchf(registry.MismatchOther, "cluster.json belongs to another cluster_id")
	case errors.Is(err, encryption.ErrKeyNeeded) && w.cfg.Node.Started():
		w.cfg.Node.Fail(err)
		return nil, err
	case err != nil:
		return nil, err
	case known:
		mismatch = registry.CompareVersions(seen, c.ClusterVersion())
	}
	if mismatch == nil && withLog {
		if mismatch, err = w.checkLog(ctx, end); err != nil {
			w.cfg.Logger.Debug("the object log can't be checked", "error", err)
			return &c, nil // any real problem will surface when the log is used
		}
	}
	if _, now := w.view(); mismatch == nil && now != was {
		return nil, nil // a read that began later found a mismatch
	}
	w.setMismatch(mismatch)
	if mismatch != nil {
		return nil, nil
	}
	w.Saw(c.ClusterVersion())
	if withLog {
		w.remember(func(m *memory) { m.Checked = end })
	}
	return &c, nil
}

// readCluster reads cluster.json, reopening the store if necessary. A directory store rejects all requests once its
// directory was emptied or replaced, which would make the accident look like an outage.
func (w *Witness) readCluster(ctx context.Context) (registry.Cluster, error) {
	c, err := w.cfg.Registry.Cluster(ctx)
	if store, ok := w.cfg.Bucket.(objectstore.Reopener); ok && errors.Is(err, objectstore.ErrPermanent) && store.Reopen(ctx) == nil {
		return w.cfg.Registry.Cluster(ctx)
	}
	return c, err
}

// NoteMove checks the result of a read of cluster.json for a move to another bucket. During the move, a Primary commits
// through the object log. Afterwards the node exits, so that a service manager restarts it with the new settings.
func (w *Witness) NoteMove(c *registry.Cluster, err error) {
	if registry.Retired(err) {
		w.cfg.Node.Fail(fmt.Errorf("node: %w", err))
	}
	if moving := !c.Move.IsZero(); err == nil && w.moving.Swap(moving) != moving && moving {
		w.cfg.Logger.Info("the cluster is about to move; writes are committed through object storage", "event", logevent.MoveAnnounced, "destination", c.Move.To)
	}
}

// Moving reports whether cluster.json has announced a move to another bucket.
func (w *Witness) Moving() bool { return w.moving.Load() }
