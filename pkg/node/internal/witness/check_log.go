package witness

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

func (w *Witness) logEnd() logPos {
	slot, pos, _ := w.cfg.Store.Logged()
	return logPos{slot, pos}
}

// Appended records a chunk that this node has written, for the next check.
func (w *Witness) Appended(c objectlog.ChunkInfo) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.won = append(w.won, logPos{c.First, c.Last})
}

// checkLog verifies that the object log still contains the position where it ended at the last check, the chunks that
// this node has appended since then, and the given position. If a position is missing, checkLog saves it in w.memory,
// so that a restart doesn't hide the gap.
func (w *Witness) checkLog(ctx context.Context, end logPos) (*registry.MismatchError, error) {
	m, was := w.view()
	find, starting := w.firstMissing, !w.cfg.Node.Started()
	if starting {
		find = w.firstUnchained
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
			if _, err := w.cfg.Bucket.Stat(ctx, objectlog.ChunkKey(at.Slot)); err == nil {
				continue
			}
		}
		mismatch, err := w.compareLog(ctx, at)
		if mismatch != nil {
			w.remember(func(m *memory) { m.Checked = at })
		}
		if mismatch != nil || err != nil {
			return mismatch, err
		}
	}
	return nil, nil
}

// firstMissing returns the first chunk that this node has appended since the last check and that the bucket lacks,
// or zero.
func (w *Witness) firstMissing(ctx context.Context) (logPos, error) {
	w.mu.Lock()
	won := w.won
	w.mu.Unlock()
	if len(won) == 0 {
		return logPos{}, nil
	}
	exist, err := existingChunks(ctx, w.cfg.Bucket, won)
	if err != nil {
		return logPos{}, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.won = slices.Clone(w.won[len(won):])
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
func (w *Witness) firstUnchained(ctx context.Context) (logPos, error) {
	m, _ := w.view()
	if m.Seq == 0 || w.cfg.Store.ElectionState().Served != m.Epoch {
		return logPos{}, nil
	}
	slot, err := w.firstGapAfter(ctx, m.Checked.Pos.Revision)
	if slot == 0 {
		return logPos{}, err
	}
	pos, err := w.cfg.Store.PosAt(ctx, slot)
	return logPos{slot, pos}, err
}

// firstGapAfter returns the first slot after a revision that the object log lacks, or 0. It skips the chunks that a snapshot
// covers. They may be all of the cluster's data, and a gap among them is no mismatch, and would hide a later one.
func (w *Witness) firstGapAfter(ctx context.Context, checked record.Revision) (record.Revision, error) {
	covered, err := w.cfg.Log.NewestSnapshot(ctx)
	if err != nil {
		return 0, err
	}
	_, err = w.cfg.Log.Read(ctx, max(checked, covered), func(objectlog.Chunk) error { return nil })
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
func (w *Witness) compareLog(ctx context.Context, at logPos) (*registry.MismatchError, error) {
	found, err := w.cfg.Log.Lookup(ctx, at.Pos.Revision)
	if err != nil {
		return nil, err
	}
	facts := registry.LoggedRevision{
		Pos: at.Pos, Purged: w.cfg.Store.Purged(),
		Found: found.Record, Snapshot: found.Snapshot, AnyChunk: found.AnyChunk, LaterChunks: found.LaterChunks,
	}
	err = w.cfg.Store.Records(ctx, at.Pos.Revision, at.Pos.Revision, func(r *record.Record) error {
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
