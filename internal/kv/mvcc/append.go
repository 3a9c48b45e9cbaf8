package mvcc

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// Append stores records that continue the history, in one transaction with one
// fsync. It is for records of the present term: those of an epoch below the promise,
// as it is in that same transaction, are refused with a *PromisedError. Records that
// don't follow the tail are an *OrderError. recs must hold whole revisions.
func (s *Store) Append(ctx context.Context, recs []record.Record) error {
	return s.append(ctx, recs, mayStore)
}

// AppendLogged is Append for records read from the object log: those are the
// history, whatever this node has promised since they were written.
func (s *Store) AppendLogged(ctx context.Context, recs []record.Record) error {
	return s.append(ctx, recs, func(*durable, []record.Record) error { return nil })
}

// AppendFollowed stores records received from the Primary of epoch e, in one
// transaction with one fsync that also checks and raises the promise: a *PromisedError
// if a later epoch is promised, an *OrderError if they don't follow the tail.
func (s *Store) AppendFollowed(ctx context.Context, e record.Epoch, recs []record.Record) error {
	return s.append(ctx, recs, func(next *durable, recs []record.Record) error {
		if last := recs[len(recs)-1].Epoch; last > e {
			return fmt.Errorf("mvcc: record %v can't come from a Primary of epoch %d", recs[len(recs)-1].Pos(), e)
		}
		return promise(next, e)
	})
}

func (s *Store) append(ctx context.Context, recs []record.Record, allowed func(*durable, []record.Record) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if len(recs) == 0 {
		return nil
	}
	start := time.Now()
	err := s.write(opAppend, func(w *writer, next *durable) error {
		if err := allowed(next, recs); err != nil {
			return err
		}
		if err := checkOrder(next.tail, recs); err != nil {
			return err
		}
		next.tail = recs[len(recs)-1].Pos()
		if err := w.insert(recs); err != nil {
			return err
		}
		s.grow(recs)
		return nil
	})
	s.metrics.observeAppend(recs, time.Since(start), err)
	return err
}

// checkOrder is the contiguity rule: records continue the history after tail without
// a gap, revision by revision, sub by sub; a revision has one epoch; epochs never go
// back. A batch holds whole revisions: its first record begins a new one.
func checkOrder(tail record.Pos, recs []record.Record) error {
	prev, sub := tail, int32(0)
	for i := range recs {
		r := &recs[i]
		if rangedel.Packed(r) {
			d, err := rangedel.Open(r.Value)
			if err != nil {
				return err
			}
			r = &d.First
		}
		if why := follows(prev, sub, i == 0, r); why != "" {
			return &OrderError{After: prev, Got: r.Pos(), Sub: r.Sub, Why: why}
		}
		prev, sub = r.Pos(), recs[i].Sub
	}
	return nil
}

// follows says why r can't come after (prev, sub), or nothing. first: it begins a batch.
func follows(prev record.Pos, sub int32, first bool, r *record.Record) string {
	switch {
	case r.Epoch < 1:
		return "it has no epoch"
	case r.Epoch < prev.Epoch:
		return "its epoch is lower"
	case first && r.Sub != 0:
		return "a batch begins with a whole revision"
	case !r.Place().Follows(record.Place{Revision: prev.Revision, Sub: sub}):
		return "the next record is expected"
	case r.Revision == prev.Revision && r.Epoch != prev.Epoch:
		return "a revision has one epoch"
	}
	return ""
}

// Follow begins to follow the term of epoch e from agreed on, the newest position
// that this copy and the Primary's have in common (zero: none): in one transaction
// it raises the promise to e and removes every record beyond agreed, after setting it aside.
//
// Errors, after which nothing has changed: *PromisedError (a later epoch is
// promised), *DivergedError (agreed is not in this copy), *TruncateError (what would
// go was published or compacted, or is of epoch e itself: such records never go).
func (s *Store) Follow(ctx context.Context, e record.Epoch, agreed record.Pos) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	s.publishMu.Lock() // nothing is published meanwhile
	defer s.publishMu.Unlock()
	return s.write("follow", func(w *writer, next *durable) error {
		if err := promise(next, e); err != nil {
			return err
		}
		held, err := w.posAt(agreed.Revision)
		if err != nil {
			return err
		}
		if held != agreed {
			return &DivergedError{Agreed: agreed, Held: held}
		}
		if agreed.Revision >= next.tail.Revision {
			return nil
		}
		if next.tail.Epoch >= e {
			return &TruncateError{Revision: agreed.Revision, Floor: next.tail.Revision, What: fmt.Sprintf("epoch %d, which is being followed,", e)}
		}
		return s.truncate(w, next, agreed.Revision)
	})
}

// posAt is PosAt as the transaction sees it.
func (w *writer) posAt(rev record.Revision) (record.Pos, error) {
	var e record.Epoch
	err := w.conn.QueryRowContext(context.Background(), "SELECT epoch FROM records WHERE pos BETWEEN ? AND ? LIMIT 1",
		int64(firstOf(rev)), int64(lastOf(rev))).Scan(&e)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return record.Pos{}, nil
	case err != nil:
		return record.Pos{}, err
	}
	return record.Pos{Epoch: e, Revision: rev}, nil
}

// TruncateAfter removes the records beyond rev, after setting them aside. It
// refuses (*TruncateError) to go below the published or the compaction revision.
// A Working made before is of no use afterwards.
func (s *Store) TruncateAfter(ctx context.Context, rev record.Revision) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	s.publishMu.Lock() // nothing is published meanwhile
	defer s.publishMu.Unlock()
	return s.write("truncate", func(w *writer, next *durable) error {
		if rev >= next.tail.Revision {
			return mayTruncate(next, s.Snapshot().Revision(), rev)
		}
		return s.truncate(w, next, rev)
	})
}

// truncate sets aside and removes the records beyond rev, within a transaction and with publishMu held.
func (s *Store) truncate(w *writer, next *durable, rev record.Revision) error {
	if err := mayTruncate(next, s.Snapshot().Revision(), rev); err != nil {
		return err
	}
	if err := s.setAside(context.Background(), w.conn, rev); err != nil {
		return err
	}
	if _, err := w.conn.ExecContext(context.Background(), "DELETE FROM records WHERE pos > ?", int64(lastOf(rev))); err != nil {
		return err
	}
	after, err := w.stored()
	if err != nil {
		return err
	}
	next.tail = after.tail
	s.forgetLogged(next)
	return nil
}

// mayTruncate: what readers have seen and what compaction has relied on stays.
func mayTruncate(d *durable, published, rev record.Revision) error {
	if rev < published {
		return &TruncateError{Revision: rev, Floor: published, What: "published"}
	}
	if rev < d.compact {
		return &TruncateError{Revision: rev, Floor: d.compact, What: "compaction"}
	}
	return nil
}

// forgetLogged drops a remembered position that the truncation removed. Should the
// transaction fail after all, having forgotten it only costs time.
func (s *Store) forgetLogged(next *durable) {
	if next.logged.pos.Revision > next.tail.Revision {
		next.logged = loggedPos{}
		s.logged.Store(&loggedPos{})
	}
}
