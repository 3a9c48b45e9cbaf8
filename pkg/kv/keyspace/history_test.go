package keyspace

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"sync/atomic"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// memoryHistory is a History that keeps all records in a slice. Only its reads may run concurrently.
type memoryHistory struct {
	records   []record.Record
	compacted record.Revision
	held      []record.Revision

	failure func(kvbase.Reading) error // if set, it may fail a read of values
	reads   atomic.Int64               // counts the values that were read
}

func (h *memoryHistory) append(recs []record.Record) error {
	recs, err := rangedel.Unpack(recs)
	h.records = append(h.records, recs...)
	return err
}

// lose removes the records of the revisions from..to.
func (h *memoryHistory) lose(from, to record.Revision) {
	h.records = slices.DeleteFunc(h.records, func(r record.Record) bool { return from <= r.Revision && r.Revision <= to })
}

func (h *memoryHistory) tail() record.Revision {
	if len(h.records) == 0 {
		return 0
	}
	return h.records[len(h.records)-1].Revision
}

func entryOf(r *record.Record) *kvbase.Entry {
	e, err := kvbase.EntryOf(r)
	if err != nil {
		panic(err)
	}
	return &e
}

// between yields the records of the revisions in (after, to].
func (h *memoryHistory) between(after, to record.Revision) iter.Seq[*record.Record] {
	return func(yield func(*record.Record) bool) {
		for i := range h.records {
			if r := &h.records[i]; r.Revision > after && r.Revision <= to && !yield(r) {
				return
			}
		}
	}
}

func (h *memoryHistory) CompactRevision() record.Revision { return h.compacted }

func (h *memoryHistory) Replay(_ context.Context, after, to record.Revision, state kvbase.Replayer) error {
	if after == 0 {
		state.Restart(0)
	}
	for r := range h.between(after, to) {
		if err := state.Apply(entryOf(r), func() (*record.Record, error) { return r, nil }); err != nil {
			return err
		}
	}
	return nil
}

func (h *memoryHistory) ReadValues(ctx context.Context, wanted []kvbase.WantedValue, how kvbase.Reading) error {
	if h.failure != nil {
		if err := h.failure(how); err != nil {
			return err
		}
	}
	if how.Pace != nil {
		var total int64
		for _, w := range wanted {
			total += w.Size
		}
		if err := how.Pace(ctx, total); err != nil {
			return err
		}
	}
	for _, w := range wanted {
		h.reads.Add(1)
		i, found := slices.BinarySearchFunc(h.records, w.Pos, func(r record.Record, pos kvbase.Pos) int {
			return cmp.Compare(kvbase.FirstOf(r.Revision)|kvbase.Pos(r.Sub), pos)
		})
		if !found {
			return &kvbase.MissingError{Pos: w.Pos}
		}
		*w.Into = bytes.Clone(h.records[i].Value)
	}
	return nil
}

func (h *memoryHistory) ExplainMissing(_ context.Context, at record.Revision, missing *kvbase.MissingError) error {
	if at < h.compacted {
		return kvbase.ErrCompacted
	}
	return missing
}

func (h *memoryHistory) ValueAt(_ context.Context, key []byte, rev record.Revision) ([]byte, error) {
	for r := range h.between(rev-1, rev) {
		if bytes.Equal(r.Key, key) {
			return r.Value, nil
		}
	}
	return nil, nil
}

// stateAt returns the last record of each key that exists at a revision.
func (h *memoryHistory) stateAt(at record.Revision) map[string]*kvbase.Entry {
	state := map[string]*kvbase.Entry{}
	for r := range h.between(0, at) {
		if state[string(r.Key)] = entryOf(r); r.Deleted {
			delete(state, string(r.Key))
		}
	}
	return state
}

func (h *memoryHistory) EntryAt(_ context.Context, key []byte, at, _, _ record.Revision) (*kvbase.Entry, error) {
	return h.stateAt(at)[string(key)], nil
}

func (h *memoryHistory) Undo(_ context.Context, keys kvbase.KeyRange, at, now record.Revision, _ bool, fn func([]byte, *kvbase.Entry)) error {
	then, seen := h.stateAt(at), map[string]bool{}
	for r := range h.between(at, now) {
		if keys.Contains(r.Key) && !r.Internal() && !seen[string(r.Key)] {
			seen[string(r.Key)] = true
			fn(r.Key, then[string(r.Key)])
		}
	}
	return nil
}

func (h *memoryHistory) Hold(rev record.Revision) { h.held = append(h.held, rev) }

func (h *memoryHistory) Release(rev record.Revision) {
	i := slices.Index(h.held, rev)
	h.held = slices.Delete(h.held, i, i+1)
}

var errUnreadable = errors.New("the disk fails")

// failReads makes either the sequencer's reads of values fail, or all others.
func (h *memoryHistory) failReads(sequenced bool) {
	h.failure = func(how kvbase.Reading) error {
		if how.Sequenced == sequenced {
			return errUnreadable
		}
		return nil
	}
}
