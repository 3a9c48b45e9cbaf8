package mvcc

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/mvcc/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/mvcc/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/record"
)

// eventPiece is small, because a watch stops reading when its queue is full, and the rest of its piece is wasted.
var eventPiece = block.PieceLimit{Records: 128, Bytes: 64 << 10}

// Records calls fn with each stored record of the revisions from..to (inclusive), published or not, in order of
// revision and sub. Purged records are omitted. If fn returns an error, Records stops and returns it unchanged.
func (s *Store) Records(ctx context.Context, from, to record.Revision, fn func(*record.Record) error) error {
	return inPieces(from, to, fn, func(from record.Revision) (p block.Piece, err error) {
		err = s.readConn(ctx, "read history", func(conn sqlfile.Querier) error {
			p, err = block.ReadPiece(ctx, conn, from, to)
			return err
		})
		return p, err
	})
}

// eachRecord is like Store.Records, but reads within the transaction of q.
func eachRecord(ctx context.Context, q sqlfile.Querier, from, to record.Revision, fn func(*record.Record) error) error {
	return inPieces(from, to, fn, func(from record.Revision) (block.Piece, error) { return block.ReadPiece(ctx, q, from, to) })
}

func inPieces(from, to record.Revision, fn func(*record.Record) error, read func(from record.Revision) (block.Piece, error)) error {
	for from <= to {
		p, err := read(from)
		if err != nil {
			return err
		}
		for _, r := range p.Records {
			if err := fn(r); err != nil {
				return err
			}
		}
		from = p.Next
	}
	return nil
}

// Events calls fn with the events of the keys in [key, end), interpreted as in a RangeRequest. It makes one call, in
// order, for each revision of from..to (inclusive) that has events. PrevKv is the key's state before the revision, or
// nil for a create.
//
// Events returns ErrCompacted if the next revision to read is compacted, which can also happen during a slow fn. It
// returns ErrFutureRev if to is not published, and errors from fn unchanged.
func (s *Store) Events(ctx context.Context, from, to record.Revision, key, end []byte,
	fn func(rev record.Revision, evs []*mvccpb.Event) error,
) error {
	return s.events(ctx, from, to, newKeyRange(key, end), true, fn)
}

// BareEvents is like Events, but omits PrevKv, because the previous values of deleted keys can be far larger than the
// revision's own records.
func (s *Store) BareEvents(ctx context.Context, from, to record.Revision, key, end []byte,
	fn func(rev record.Revision, evs []*mvccpb.Event) error,
) error {
	// Each key of a large deletion may have a watch. A transaction for each would cost ten times as much as its event.
	if single(end) && from == to && from >= s.CompactRevision() && s.deletions.deletes(from, key) {
		return fn(from, []*mvccpb.Event{event(&record.Record{Revision: from, Key: key, Deleted: true}, nil)})
	}
	return s.events(ctx, from, to, newKeyRange(key, end), false, fn)
}

// ChangedKeys calls fn with the key of each record of the revisions from..to, and reads no values.
// It fails as Events does. It holds a connection meanwhile, so fn must be quick.
func (s *Store) ChangedKeys(ctx context.Context, from, to record.Revision, fn func(rev record.Revision, key []byte) error) error {
	if to > s.Snapshot().Revision() {
		return ErrFutureRev
	}
	return s.read(ctx, "read changed keys", func(tx sqlfile.Querier) error {
		if err := s.checkCompacted(ctx, tx, from); err != nil {
			return err
		}
		reader := block.NewReader(ctx, tx, block.Live)
		defer reader.Close()
		return eachWithoutGap(reader, from, to, everything, &s.deletions, func(e *block.Entry) error { return fn(e.Pos.Revision(), e.Key) })
	})
}

// EventBytes returns the size of the keys and values in all events of rev, with or without the previous values. It reads
// no values, and fails as Events does.
func (s *Store) EventBytes(ctx context.Context, rev record.Revision, previous bool) (bytes int, _ error) {
	if rev > s.Snapshot().Revision() {
		return 0, ErrFutureRev
	}
	err := s.readConn(ctx, "measure events", func(tx sqlfile.Querier) error {
		if err := s.checkCompacted(ctx, tx, rev); err != nil {
			return err
		}
		reader := block.NewReader(ctx, tx, block.Live)
		defer reader.Close()
		earlier := block.NewReader(ctx, tx, block.Live) // a reader can't look up entries during its own loop
		defer earlier.Close()
		return eachWithoutGap(reader, rev, rev, everything, &s.deletions, func(e *block.Entry) error {
			bytes += len(e.Key) + e.Size
			if !previous || e.Created {
				return nil
			}
			replaced, err := earlier.EntryAt(e.PrevRevision, e.Key, &s.largeRevisions)
			if replaced != nil {
				bytes += len(replaced.Key) + replaced.Size
			}
			return err
		})
	})
	return bytes, err
}

func (s *Store) events(ctx context.Context, from, to record.Revision, keys keyRange, previous bool,
	fn func(rev record.Revision, evs []*mvccpb.Event) error,
) error {
	if to > s.Snapshot().Revision() {
		return ErrFutureRev
	}
	for from <= to {
		evs, next, err := s.readEvents(ctx, from, to, keys, previous)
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
func (s *Store) readEvents(ctx context.Context, from, to record.Revision, keys keyRange, previous bool) (out []revisionEvents, next record.Revision, err error) {
	err = s.readConn(ctx, "read events", func(tx sqlfile.Querier) error {
		if err := s.checkCompacted(ctx, tx, from); err != nil {
			return err
		}
		reader := block.NewReader(ctx, tx, block.Live)
		defer reader.Close()
		each := func(fn func(*block.Entry) error) error {
			return eachWithoutGap(reader, from, to, keys, &s.deletions, fn)
		}
		p, err := reader.Piece(each, to, eventPiece)
		if err != nil {
			return err
		}
		if len(p.Records) > 0 && p.Records[0].Deleted {
			s.deletions.notePublished(p.Records[0].Pos())
		}
		var before map[*record.Record]*record.Record
		if previous {
			if before, err = s.recordsBefore(ctx, tx, &p, s.CompactRevision()); err != nil {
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
				ev.PrevKv = keyValue(prev)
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
func (s *Store) recordsBefore(ctx context.Context, tx sqlfile.Querier, p *block.Piece, compacted record.Revision) (map[*record.Record]*record.Record, error) {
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
		prev, err := reader.RecordAt(r.PrevRevision, r.Key, &s.largeRevisions)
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

// EpochAt returns the epoch of the record at rev, or false if that record is not stored yet or has been purged.
func (s *Store) EpochAt(ctx context.Context, rev record.Revision) (record.Epoch, bool, error) {
	pos, err := s.PosAt(ctx, rev)
	return pos.Epoch, pos.Revision != 0, err
}

// PosAt returns the position of the record at rev, or zero if it isn't stored.
func (s *Store) PosAt(ctx context.Context, rev record.Revision) (pos record.Pos, err error) {
	err = s.read(ctx, "read epoch", func(tx sqlfile.Querier) error {
		pos, err = block.PositionAt(ctx, tx, rev)
		return err
	})
	return pos, err
}

// EpochStarts lists the positions of the stored epoch-start records in order: where
// each term's records begin. Those below the compaction revision may be missing.
func (s *Store) EpochStarts(ctx context.Context) (starts []record.Pos, _ error) {
	err := s.eachOfKind(ctx, "read epoch starts", block.EpochStarts, func(r *record.Record) error {
		starts = append(starts, r.Pos())
		return nil
	})
	return starts, err
}

// LastEpochStart returns the key state of the last stored epoch-start record, published or not, or zero if there is
// none. The next epoch-start record is built from it.
func (s *Store) LastEpochStart(ctx context.Context) (last record.KeyState, _ error) {
	err := s.eachOfKind(ctx, "read the last epoch start", block.EpochStarts, func(r *record.Record) error {
		last = record.KeyState{CreateRevision: r.CreateRevision, ModRevision: r.Revision, Version: r.Version}
		return nil
	})
	return last, err
}

// eachOfKind calls fn with all stored records of one kind, in order. It holds a connection meanwhile.
func (s *Store) eachOfKind(ctx context.Context, op string, kind block.Kinds, fn func(*record.Record) error) error {
	return s.read(ctx, op, func(tx sqlfile.Querier) error {
		stored, err := readDurable(ctx, tx)
		if err != nil {
			return err
		}
		reader := block.NewReader(ctx, tx, block.Live)
		defer reader.Close()
		for e, err := range reader.EntriesOf(kind, stored.Counts) {
			if err != nil {
				return err
			}
			r, err := reader.Record(e)
			if err != nil {
				return err
			}
			if err := fn(r); err != nil {
				return err
			}
		}
		return nil
	})
}

// read runs fn in a read transaction, which sees the database as of its first query. Its block.Readers also see the
// journal's records.
func (s *Store) read(ctx context.Context, op string, fn func(sqlfile.Querier) error) error {
	tx, err := s.readDB.BeginTx(ctx, nil)
	if err != nil {
		return sqlfile.Wrap(op, err)
	}
	defer tx.Rollback()                                                                 // nothing to commit
	if err = s.withJournal(tx, fn); errors.Is(err, sql.ErrTxDone) && ctx.Err() != nil { // cancellation rolled the transaction back
		return ctx.Err()
	}
	return s.reportDamage(err)
}

// readConn is like s.read, but avoids sql.Tx, because a sql.Tx starts a goroutine for each query.
func (s *Store) readConn(ctx context.Context, op string, fn func(sqlfile.Querier) error) error {
	conn, err := s.readDB.Conn(ctx)
	if err != nil {
		return sqlfile.Wrap(op, err)
	}
	defer conn.Close()
	if _, err := conn.ExecContext(context.WithoutCancel(ctx), "BEGIN"); err != nil { // it never waits
		return sqlfile.Wrap(op, err)
	}
	defer endRead(conn)
	return s.reportDamage(s.withJournal(conn, fn))
}

// withJournal calls fn with a read transaction that has run no query yet, extended by the journal's records.
func (s *Store) withJournal(tx sqlfile.Querier, fn func(sqlfile.Querier) error) error {
	q, err := block.WithRecent(tx, s.unfolded.Load().Recent)
	if err != nil {
		return err
	}
	return fn(q)
}

// endRead ends a read transaction, unless SQLite has already ended it after a read error. A failed rollback loses
// nothing and is not reported, but the connection must not be reused, because it would keep its stale view.
func endRead(conn *sql.Conn) {
	if autoCommit(conn) {
		return
	}
	if _, err := conn.ExecContext(context.Background(), "ROLLBACK"); err != nil {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // ErrBadConn makes the pool discard the connection
	}
}

// checkCompacted returns ErrCompacted if rev is below the compaction revision that tx sees. Otherwise tx also sees
// every record that rev needs.
func (s *Store) checkCompacted(ctx context.Context, tx sqlfile.Querier, rev record.Revision) error {
	stored, err := readDurable(context.WithoutCancel(ctx), tx) // reading one row takes less than watching a context
	if err != nil {
		return err
	}
	s.sawCompacted(stored.compact) // a commit can be visible here before its writer updates s.state
	if rev < stored.compact {
		return ErrCompacted
	}
	return nil
}

// everything selects all keys, including internal ones.
var everything = keyRange{open: true}
