package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// These intervals control how often the bucket is checked. The checks cost an idle Primary three requests a minute. Its
// replicas make no requests.
const (
	// watchEvery is the interval at which the monitor finds out whether a check is due.
	watchEvery = time.Second

	checkLeadingEvery    = 25 * time.Second // short enough that all nodes learn of a mismatch within 30 s
	checkIdleLogEvery    = 100 * time.Second
	checkLeaderlessEvery = 5 * time.Second

	// checkCutOffEvery applies to an isolated Primary, which no elector can tell about its successor. If that Primary
	// is busy and doesn't notice, it could win every slot of the log before the successor can write its seal.
	checkCutOffEvery = 2 * time.Second
)

// watch checks the bucket whenever that is due, until ctx ends.
func (b *bucketMonitor) watch(ctx context.Context) {
	checked, logChecked := time.Now(), time.Now()
	for wasWell, doubted := false, false; ; {
		select {
		case <-ctx.Done():
			return
		case <-b.checkNow:
			doubted = true
		case <-wait.Tick(watchEvery):
		}
		term, _ := b.state.current()
		leaderless := !b.state.HasLeader() || b.kind() != ""
		well := !leaderless && b.recentContact()
		doubted = doubted || (wasWell && !well) || (leaderless && time.Since(checked) >= checkLeaderlessEvery)
		wasWell = well
		every := checkLeadingEvery
		if term != nil && term.FlushesImmediately() && !b.recentContact() {
			every = checkCutOffEvery
		}
		// During a move the Primary checks at every tick, to stop as soon as the cluster is retired.
		if !doubted && (term == nil || (time.Since(checked) < every-watchEvery/2 && !b.moving.Load())) {
			continue
		}
		m, _ := b.view()
		withLog := doubted || m.Checked != b.logEnd() || time.Since(logChecked) >= checkIdleLogEvery
		checked, doubted = time.Now(), false
		if withLog {
			logChecked = checked
		}
		b.recheck(ctx, withLog)
		if seen, _ := b.Seen(); term != nil && seen.Epoch > term.Epoch() {
			term.EndFor(primary.Superseded, fmt.Errorf("%w: %s is at epoch %d", primary.ErrDeposed, registry.ClusterKey, seen.Epoch))
		}
		if term != nil && b.kind() == registry.MismatchShort { // the next Primary's preflight uploads the missing records
			term.EndFor(primary.ChunksMissing, fmt.Errorf("%w: the newest chunks are missing from the bucket", primary.ErrDeposed))
		}
	}
}

// recheck calls b.check on a running node. It only logs errors, because an unreachable bucket is no evidence for or
// against a mismatch.
func (b *bucketMonitor) recheck(ctx context.Context, withLog bool) {
	if _, known := b.Seen(); !known && !b.holdsOnlyCache() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, storageTimeout)
	defer cancel()
	if _, err := b.check(ctx, withLog); err != nil {
		b.log.Debug("the bucket can't be checked", "error", err)
	}
}

// check compares cluster.json with the state that the node remembers, and records any mismatch. If withLog is set, it
// compares the object log too. It returns cluster.json if that document exists and there is no mismatch.
func (b *bucketMonitor) check(ctx context.Context, withLog bool) (*registry.Cluster, error) {
	seen, known := b.Seen()
	m, was := b.view()
	end := b.logEnd()
	c, err := b.readCluster(ctx)
	b.noteMove(&c, err)
	var objection error
	if doc, unread := registry.DocumentOf(c, err); unread == nil {
		objection = b.checkSeed(m.Lineage, b.holdsOnlyCache(), doc)
	}
	mismatch, _ := errors.AsType[*registry.MismatchError](objection)
	switch {
	case mismatch != nil:
	case objection != nil:
		err := fmt.Errorf("node: %w; %w", objection, ErrReload)
		b.fail(err)
		return nil, err
	case errors.Is(err, registry.ErrNotFound) && known:
		mismatch = registry.ClusterGone(seen)
	case errors.Is(err, registry.ErrNotFound):
		return nil, nil // the first elector will create cluster.json
	case errors.As(err, new(*registry.ClusterMismatchError)) && b.state.started():
		mismatch = registry.Mismatchf(registry.MismatchOther, "cluster.json belongs to another cluster_id")
	case errors.Is(err, encryption.ErrKeyNeeded) && b.state.started():
		b.fail(err)
		return nil, err
	case err != nil:
		return nil, err
	case known:
		mismatch = registry.CompareVersions(seen, c.ClusterVersion())
	}
	if mismatch == nil && withLog {
		if mismatch, err = b.checkLog(ctx, end); err != nil {
			b.log.Debug("the object log can't be checked", "error", err)
			return &c, nil // any real problem will surface when the log is used
		}
	}
	if _, now := b.view(); mismatch == nil && now != was {
		return nil, nil // a read that began later found a mismatch
	}
	b.setMismatch(mismatch)
	if mismatch != nil {
		return nil, nil
	}
	b.Saw(c.ClusterVersion())
	if withLog {
		b.remember(func(m *memory) { m.Checked = end })
	}
	return &c, nil
}

// readCluster reads cluster.json, reopening the store if necessary. A directory store rejects all requests once its
// directory was emptied or replaced, which would make the accident look like an outage.
func (b *bucketMonitor) readCluster(ctx context.Context) (registry.Cluster, error) {
	c, err := b.registry.Cluster(ctx)
	if store, ok := b.bucket.(objectstore.Reopener); ok && errors.Is(err, objectstore.ErrPermanent) && store.Reopen(ctx) == nil {
		return b.registry.Cluster(ctx)
	}
	return c, err
}

func (b *bucketMonitor) logEnd() logPos {
	slot, pos, _ := b.mvcc.Logged()
	return logPos{slot, pos}
}

// appended records a chunk that this node has written, for the next check.
func (b *bucketMonitor) appended(c objectlog.ChunkInfo) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.won = append(b.won, logPos{c.First, c.Last})
}

// checkLog verifies that the object log still contains the position where it ended at the last check, the chunks that
// this node has appended since then, and the given position. If a position is missing, checkLog saves it in b.memory,
// so that a restart doesn't hide the gap.
func (b *bucketMonitor) checkLog(ctx context.Context, end logPos) (*registry.MismatchError, error) {
	m, was := b.view()
	find, starting := b.firstMissing, !b.state.started()
	if starting {
		find = b.firstUnchained
	}
	suspect, err := find(ctx)
	if err != nil {
		return nil, err
	}
	for _, at := range slices.Compact([]logPos{m.Checked, suspect, end}) {
		if at.Pos.Revision == 0 {
			continue
		}
		if !starting && was == nil { // it is enough that the chunk exists
			if _, err := b.bucket.Stat(ctx, objectlog.ChunkKey(at.Slot)); err == nil {
				continue
			}
		}
		mismatch, err := b.compareLog(ctx, at)
		if mismatch != nil {
			b.remember(func(m *memory) { m.Checked = at })
		}
		if mismatch != nil || err != nil {
			return mismatch, err
		}
	}
	return nil, nil
}

// firstMissing returns the first chunk that this node has appended since the last check and that the bucket lacks,
// or zero.
func (b *bucketMonitor) firstMissing(ctx context.Context) (logPos, error) {
	b.mu.Lock()
	won := b.won
	b.mu.Unlock()
	if len(won) == 0 {
		return logPos{}, nil
	}
	exist, err := existingChunks(ctx, b.bucket, won)
	if err != nil {
		return logPos{}, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.won = slices.Clone(b.won[len(won):])
	if i := slices.IndexFunc(won, func(at logPos) bool { return !exist[objectlog.ChunkKey(at.Slot)] }); i >= 0 {
		return won[i], nil
	}
	return logPos{}, nil
}

// statsPerListing is how many requests for an object's metadata cost as much as one listing, on S3 and GCS.
const statsPerListing = 12

// existingChunks checks which of the given chunks exist, and returns their keys. The result may also contain other
// keys. The chunks must be in ascending order.
func existingChunks(ctx context.Context, store objectstore.Store, chunks []logPos) (map[string]bool, error) {
	exist := map[string]bool{}
	if len(chunks) > statsPerListing {
		return exist, objectstore.ListAll(ctx, store, objectlog.ChunkPrefix, objectlog.ChunkKey(chunks[0].Slot-1), func(o objectstore.Info) error {
			exist[o.Key] = true
			return nil
		})
	}
	errs := make([]error, len(chunks))
	var wg sync.WaitGroup
	for i, c := range chunks {
		wg.Go(func() { _, errs[i] = store.Stat(ctx, objectlog.ChunkKey(c.Slot)) })
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil && !errors.Is(err, objectstore.ErrNotFound) {
			return nil, err
		}
		exist[objectlog.ChunkKey(chunks[i].Slot)] = err == nil
	}
	return exist, nil
}

// firstUnchained replaces firstMissing on a node that was Primary before it restarted, and no longer knows which chunks
// it wrote. It follows the chain of chunks from the position of the last check, and returns the position where the
// chain breaks, or zero if the chain is intact.
func (b *bucketMonitor) firstUnchained(ctx context.Context) (logPos, error) {
	m, _ := b.view()
	if m.Seq == 0 || b.mvcc.ElectionState().Served != m.Epoch {
		return logPos{}, nil
	}
	slot, err := b.firstGapAfter(ctx, m.Checked.Pos.Revision)
	if slot == 0 {
		return logPos{}, err
	}
	pos, err := b.mvcc.PosAt(ctx, slot)
	return logPos{slot, pos}, err
}

// firstGapAfter returns the first slot after a revision that the object log lacks, or 0. It skips the chunks that a snapshot
// covers. They may be all of the cluster's data, and a gap among them is no mismatch, and would hide a later one.
func (b *bucketMonitor) firstGapAfter(ctx context.Context, checked record.Revision) (record.Revision, error) {
	covered, err := b.objectLog.NewestSnapshot(ctx)
	if err != nil {
		return 0, err
	}
	_, err = b.objectLog.Read(ctx, max(checked, covered), func(objectlog.Chunk) error { return nil })
	broken, ok := errors.AsType[*objectlog.ChainError](err)
	if !ok {
		return 0, err
	}
	slot, notChunk := objectlog.ParseChunkKey(broken.Key)
	if broken.Kind != objectlog.ErrGap || notChunk != nil {
		return 0, nil
	}
	return slot, nil
}

// compareLog compares the object log's record at a position with the node's own.
func (b *bucketMonitor) compareLog(ctx context.Context, at logPos) (*registry.MismatchError, error) {
	found, err := b.objectLog.Lookup(ctx, at.Pos.Revision)
	if err != nil {
		return nil, err
	}
	facts := registry.LoggedRevision{
		Pos: at.Pos, Purged: b.mvcc.Purged(),
		Found: found.Record, Snapshot: found.Snapshot, AnyChunk: found.AnyChunk, LaterChunks: found.LaterChunks,
	}
	err = b.mvcc.Records(ctx, at.Pos.Revision, at.Pos.Revision, func(r *record.Record) error {
		if r.Pos() == at.Pos {
			facts.Leader = r.LeaderID
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return registry.CompareLog(facts), nil
}

// noteMove checks the result of a read of cluster.json for a move to another bucket. During the move, a Primary commits
// through the object log. Afterwards the node exits, so that a service manager restarts it with the new settings.
func (b *bucketMonitor) noteMove(c *registry.Cluster, err error) {
	if registry.Retired(err) {
		b.fail(fmt.Errorf("node: %w", err))
	}
	if moving := !c.Move.IsZero(); err == nil && b.moving.Swap(moving) != moving && moving {
		b.log.Info("the cluster is about to move; writes are committed through object storage", "event", logevent.MoveAnnounced, "destination", c.Move.To)
	}
}
