package disklog

import (
	"context"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// eventPiece is small, because a watch stops reading when its queue is full, and the rest of its piece is wasted.
var eventPiece = block.PieceLimit{Records: 128, Bytes: 64 << 10}

// Events calls fn with the events of the keys in [key, end), interpreted as in a RangeRequest. It makes one call, in
// order, for each revision of from..to (inclusive) that has events. PrevKv is the key's state before the revision, or
// nil for a create.
//
// Events returns ErrCompacted if the next revision to read is compacted, which can also happen during a slow fn. It
// returns ErrFutureRev if to is not published, and errors from fn unchanged.
func (rr *RecordReader) Events(ctx context.Context, from, to record.Revision, key, end []byte,
	fn func(rev record.Revision, evs []*mvccpb.Event) error,
) error {
	return rr.events(ctx, from, to, kvbase.NewKeyRange(key, end), true, fn)
}

// BareEvents is like Events, but omits PrevKv, because the previous values of deleted keys can be far larger than the
// revision's own records.
func (rr *RecordReader) BareEvents(ctx context.Context, from, to record.Revision, key, end []byte,
	fn func(rev record.Revision, evs []*mvccpb.Event) error,
) error {
	// Each key of a large deletion may have a watch. A transaction for each would cost ten times as much as its event.
	if len(end) == 0 && from == to && from >= rr.db.compactRevision() && rr.db.deletions.deletes(from, key) {
		return fn(from, []*mvccpb.Event{event(&record.Record{Revision: from, Key: key, Deleted: true}, nil)})
	}
	return rr.events(ctx, from, to, kvbase.NewKeyRange(key, end), false, fn)
}

// ChangedKeys calls fn with the key of each record of the revisions from..to, and reads no values.
// It fails as Events does. It holds a connection meanwhile, so fn must be quick.
func (rr *RecordReader) ChangedKeys(ctx context.Context, from, to record.Revision, fn func(rev record.Revision, key []byte) error) error {
	if to > rr.db.publishedRevision() {
		return kvbase.ErrFutureRev
	}
	return rr.db.read(ctx, "read changed keys", func(tx sqlfile.Querier) error {
		if err := rr.db.checkCompacted(ctx, tx, from); err != nil {
			return err
		}
		reader := block.NewReader(ctx, tx, block.Live)
		defer reader.Close()
		return eachWithoutGap(reader, from, to, kvbase.Everything, &rr.db.deletions, func(e *block.Entry) error { return fn(e.Pos.Revision(), e.Key) })
	})
}

// EventBytes returns the size of the keys and values in all events of rev, with or without the previous values. It reads
// no values, and fails as Events does.
func (rr *RecordReader) EventBytes(ctx context.Context, rev record.Revision, previous bool) (bytes int, _ error) {
	if rev > rr.db.publishedRevision() {
		return 0, kvbase.ErrFutureRev
	}
	err := rr.db.readConn(ctx, "measure events", func(tx sqlfile.Querier) error {
		if err := rr.db.checkCompacted(ctx, tx, rev); err != nil {
			return err
		}
		reader := block.NewReader(ctx, tx, block.Live)
		defer reader.Close()
		earlier := block.NewReader(ctx, tx, block.Live) // a reader can't look up entries during its own loop
		defer earlier.Close()
		return eachWithoutGap(reader, rev, rev, kvbase.Everything, &rr.db.deletions, func(e *block.Entry) error {
			bytes += len(e.Key) + e.Size
			if !previous || e.Created {
				return nil
			}
			replaced, err := earlier.EntryAt(e.PrevRevision, e.Key, &rr.db.largeRevisions)
			if replaced != nil {
				bytes += len(replaced.Key) + replaced.Size
			}
			return err
		})
	})
	return bytes, err
}

func (rr *RecordReader) events(ctx context.Context, from, to record.Revision, keys kvbase.KeyRange, previous bool,
	fn func(rev record.Revision, evs []*mvccpb.Event) error,
) error {
	if to > rr.db.publishedRevision() {
		return kvbase.ErrFutureRev
	}
	for from <= to {
		evs, next, err := rr.readEvents(ctx, from, to, keys, previous)
		if err != nil {
			return err
		}
		for _, e := range evs {
			if err := fn(e.rev, e.events); err != nil {
				return err
			}
		}
		from = next
	}
	return nil
}

type revisionEvents struct {
	rev    record.Revision
	events []*mvccpb.Event
}

// readEvents reads the events of one piece. The same transaction checks that the piece is not compacted.
func (rr *RecordReader) readEvents(ctx context.Context, from, to record.Revision, keys kvbase.KeyRange, previous bool) (out []revisionEvents, next record.Revision, err error) {
	err = rr.db.readConn(ctx, "read events", func(tx sqlfile.Querier) error {
		if err := rr.db.checkCompacted(ctx, tx, from); err != nil {
			return err
		}
		reader := block.NewReader(ctx, tx, block.Live)
		defer reader.Close()
		each := func(fn func(*block.Entry) error) error {
			return eachWithoutGap(reader, from, to, keys, &rr.db.deletions, fn)
		}
		p, err := reader.Piece(each, to, eventPiece)
		if err != nil {
			return err
		}
		if len(p.Records) > 0 && p.Records[0].Deleted {
			rr.db.deletions.notePublished(p.Records[0].Pos())
		}
		var before map[*record.Record]*record.Record
		if previous {
			if before, err = rr.recordsBefore(ctx, tx, &p, rr.db.compactRevision()); err != nil {
				return err
			}
		}
		next = p.Next
		for _, r := range p.Records {
			if r.Internal() {
				continue
			}
			ev := event(r, nil)
			if prev := before[r]; prev != nil {
				ev.PrevKv = kvbase.KeyValue(prev)
			}
			if len(out) == 0 || out[len(out)-1].rev != r.Revision {
				out = append(out, revisionEvents{rev: r.Revision})
			}
			last := &out[len(out)-1]
			last.events = append(last.events, ev)
		}
		return nil
	})
	return out, next, err
}

// recordsBefore maps each of p's records to the record that it superseded, if any. Once the superseded records add up
// to a piece, it truncates p at the next revision boundary.
func (rr *RecordReader) recordsBefore(ctx context.Context, tx sqlfile.Querier, p *block.Piece, compacted record.Revision) (map[*record.Record]*record.Record, error) {
	reader := block.NewReader(ctx, tx, block.Live)
	defer reader.Close()
	before := map[*record.Record]*record.Record{}
	size, missing := 0, false
	for i, r := range p.Records {
		if size >= eventPiece.Bytes && r.Revision != p.Records[i-1].Revision {
			p.Records, p.Next = p.Records[:i], r.Revision
			break
		}
		if r.Created || r.Internal() {
			continue
		}
		prev, err := reader.RecordAt(r.PrevRevision, r.Key, &rr.db.largeRevisions)
		if err != nil {
			return nil, err
		}
		if prev != nil {
			before[r], size = prev, size+prev.Size()
		}
		missing = missing || (prev == nil && r.Revision > compacted)
	}
	if missing { // only a history written by another program may lack a predecessor, so check for damage
		return before, checkTree(ctx, tx)
	}
	return before, nil
}

// event returns the watch event for r. prev is the key's previous state, if any.
func event(r *record.Record, prev *mvccpb.KeyValue) *mvccpb.Event {
	if r.Deleted {
		kv := &mvccpb.KeyValue{Key: r.Key, ModRevision: int64(r.Revision)}
		return &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: kv, PrevKv: prev}
	}
	return &mvccpb.Event{Type: mvccpb.Event_PUT, Kv: kvbase.KeyValue(r), PrevKv: prev}
}
