package disklog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/journal"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// Append stores records of the current term, atomically and with one sync. recs must hold whole revisions. Append
// returns a *PromisedError if a record's epoch is below the promised epoch, which can't change meanwhile. It
// returns an *OrderError if the records don't follow the tail.
func (l *Log) Append(ctx context.Context, recs []record.Record) error {
	return l.append(ctx, recs, mayStore)
}

// AppendLogged is like Append, but for records from the object log. It ignores the promised epoch, because those
// records are already committed, and no later promise can change that.
func (l *Log) AppendLogged(ctx context.Context, recs []record.Record) error {
	return l.append(ctx, recs, func(*durable, []record.Record) error { return nil })
}

// AppendFollowed stores records that came from the Primary of epoch e, atomically and with one sync. The same
// step checks the promised epoch and raises it to e. AppendFollowed returns a *PromisedError if a later epoch is
// promised, and an *OrderError if the records don't follow the tail.
func (l *Log) AppendFollowed(ctx context.Context, e record.Epoch, recs []record.Record) error {
	return l.append(ctx, recs, func(next *durable, recs []record.Record) error {
		if last := recs[len(recs)-1].Epoch; last > e {
			return fmt.Errorf("mvcc: record %v can't come from a Primary of epoch %d", recs[len(recs)-1].Pos(), e)
		}
		return promise(next, e)
	})
}

func (l *Log) append(ctx context.Context, recs []record.Record, allowed func(*durable, []record.Record) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if len(recs) == 0 {
		return nil
	}
	l.db.beforeWrite()
	start := time.Now()
	packed := l.Pack(recs)
	l.db.tailMu.Lock()
	defer l.db.tailMu.Unlock()
	err := l.db.appendToJournal(packed, allowed)
	if errors.Is(err, journal.ErrRefused) {
		err = l.db.appendToSQLite(packed, allowed)
	}
	l.db.metrics.observeAppend(recs, time.Since(start), err)
	return err
}

// appendToSQLite stores a batch that the journal has refused. The caller holds tailMu.
func (db *database) appendToSQLite(recs []record.Record, allowed func(*durable, []record.Record) error) error {
	start := time.Now()
	err := db.writeLocked(opAppend, func(w *writer, next *durable) error {
		if err := allowed(next, recs); err != nil {
			return err
		}
		if err := checkOrder(next.tail, recs); err != nil {
			return err
		}
		return db.insert(w, next, recs)
	})
	if err == nil {
		db.metrics.fsyncSeconds.Observe(time.Since(start).Seconds())
	}
	return err
}

// insert stores recs after the tail, in the open transaction.
func (db *database) insert(w *writer, next *durable, recs []record.Record) (err error) {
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
	db.grow(bytes)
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

// Pack returns recs with each large deletion packed into one record, as Append stores them.
func (l *Log) Pack(recs []record.Record) []record.Record {
	return rangedel.Pack(recs, l.largeDeletion)
}
