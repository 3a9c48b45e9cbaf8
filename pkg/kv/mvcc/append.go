package mvcc

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/kv/mvcc/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/mvcc/internal/journal"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// Append stores records of the current term, atomically and with one sync. recs must hold whole revisions. Append
// returns a *PromisedError if a record's epoch is below the promised epoch, which can't change meanwhile. It
// returns an *OrderError if the records don't follow the tail.
func (s *Store) Append(ctx context.Context, recs []record.Record) error {
	return s.append(ctx, recs, mayStore)
}

// AppendLogged is like Append, but for records from the object log. It ignores the promised epoch, because those
// records are already committed, and no later promise can change that.
func (s *Store) AppendLogged(ctx context.Context, recs []record.Record) error {
	return s.append(ctx, recs, func(*durable, []record.Record) error { return nil })
}

// AppendFollowed stores records that came from the Primary of epoch e, atomically and with one sync. The same
// step checks the promised epoch and raises it to e. AppendFollowed returns a *PromisedError if a later epoch is
// promised, and an *OrderError if the records don't follow the tail.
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
	s.beforeWrite()
	start := time.Now()
	packed := s.Pack(recs)
	s.tailMu.Lock()
	defer s.tailMu.Unlock()
	err := s.appendToJournal(packed, allowed)
	if errors.Is(err, journal.ErrRefused) {
		err = s.appendToSQLite(packed, allowed)
	}
	s.metrics.observeAppend(recs, time.Since(start), err)
	return err
}

// appendToSQLite stores a batch that the journal has refused. The caller holds tailMu.
func (s *Store) appendToSQLite(recs []record.Record, allowed func(*durable, []record.Record) error) error {
	start := time.Now()
	err := s.writeLocked(opAppend, func(w *writer, next *durable) error {
		if err := allowed(next, recs); err != nil {
			return err
		}
		if err := checkOrder(next.tail, recs); err != nil {
			return err
		}
		return s.insert(w, next, recs)
	})
	if err == nil {
		s.metrics.fsyncSeconds.Observe(time.Since(start).Seconds())
	}
	return err
}

// insert stores recs after the tail, in the open transaction.
func (s *Store) insert(w *writer, next *durable, recs []record.Record) (err error) {
	if len(recs) == 0 {
		return nil
	}
	if w.blocks == nil {
		if w.blocks, err = block.NewWriter(w.conn, block.Live); err != nil {
			return err
		}
	}
	bytes, err := w.blocks.Append(w.conn, &next.Counts, recs)
	next.tail = recs[len(recs)-1].Pos()
	s.grow(bytes)
	return err
}

// checkOrder returns an error unless recs continue the history after tail. The first record must begin a new revision.
// Revisions, and the subs within a revision, must have no gaps. All records of a revision must have the same epoch, and
// epochs must never decrease.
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

// follows returns the reason why r can't come after the record at (prev, sub), or "" if it can. The argument first is
// true if r is the first record of a batch.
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

// Follow prepares the store to follow the Primary of epoch e. agreed is the newest position that this copy shares with
// the Primary's, or zero if they share none. In one transaction, Follow raises the promised epoch to e, and sets aside
// and removes every record beyond agreed.
//
// After these errors the store is unchanged:
//   - *PromisedError: a later epoch is promised.
//   - *DivergedError: this copy doesn't have the position agreed.
//   - *TruncateError: a record beyond agreed is published, is compacted, or belongs to epoch e. The store never
//     removes such records.
func (s *Store) Follow(ctx context.Context, e record.Epoch, agreed record.Pos) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	s.beforeWrite()
	s.publishMu.Lock() // no revision may be published during the truncation
	defer s.publishMu.Unlock()
	return s.write("follow", func(w *writer, next *durable) error {
		if err := promise(next, e); err != nil {
			return err
		}
		held, err := block.PositionAt(context.Background(), w.conn, agreed.Revision)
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

// TruncateAfter sets aside and removes the records beyond rev. It returns a *TruncateError if rev is below the
// published revision or the compaction revision. A Working that was made earlier must not be used afterwards.
func (s *Store) TruncateAfter(ctx context.Context, rev record.Revision) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	s.publishMu.Lock() // no revision may be published during the truncation
	defer s.publishMu.Unlock()
	return s.write("truncate", func(w *writer, next *durable) error {
		if rev >= next.tail.Revision {
			return mayTruncate(next, s.Snapshot().Revision(), rev)
		}
		return s.truncate(w, next, rev)
	})
}

// truncate sets aside and removes the records beyond rev. The caller holds publishMu and has begun a transaction.
func (s *Store) truncate(w *writer, next *durable, rev record.Revision) error {
	if err := mayTruncate(next, s.Snapshot().Revision(), rev); err != nil {
		return err
	}
	if err := s.setAside(context.Background(), w.conn, rev); err != nil {
		return err
	}
	if err := block.RemoveAfter(w.conn, &next.Counts, block.LastOf(rev)); err != nil {
		return err
	}
	after, err := w.stored()
	if err != nil {
		return err
	}
	next.tail = after.tail
	s.forgetLogged(next)
	return w.setSalt(s.journal.NewSalt())
}

// mayTruncate returns a *TruncateError if a truncation after rev would remove records that readers have seen, or that
// compaction has relied on.
func mayTruncate(d *durable, published, rev record.Revision) error {
	if rev < published {
		return &TruncateError{Revision: rev, Floor: published, What: "published"}
	}
	if rev < d.compact {
		return &TruncateError{Revision: rev, Floor: d.compact, What: "compaction"}
	}
	return nil
}

// forgetLogged clears the logged position if the truncation removed its record. If the transaction then fails, the
// position stays cleared, which only makes the next catch-up slower.
func (s *Store) forgetLogged(next *durable) {
	if next.logged.pos.Revision > next.tail.Revision {
		next.logged = loggedPos{}
		s.logged.Store(&loggedPos{})
	}
}

// Pack returns recs with each large deletion packed into one record, as Append stores them.
func (s *Store) Pack(recs []record.Record) []record.Record {
	return rangedel.Pack(recs, s.largeDeletion)
}
