package mvcc

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/mattn/go-sqlite3"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// load replays what is stored beyond the present state, up to to. It is one
// transaction: were a tombstone purged between two, the put before it would stand.
func (w *Working) load(ctx context.Context, to record.Revision) error {
	return w.store.readConn(ctx, "load state", func(conn *sql.Conn) error {
		stored, err := readDurable(ctx, conn)
		if err != nil {
			return err
		}
		to = max(to, w.rev)
		if to < stored.purged {
			return fmt.Errorf("%w: revision %d, superseded records are gone up to %d", ErrCompacted, to, stored.purged)
		}
		if w.rev < stored.purged {
			if err := w.rebuild(ctx, conn, stored.purged); err != nil {
				return err
			}
		}
		if err := w.replay(ctx, conn, to); err != nil {
			return err
		}
		w.undo = undoLog{floor: w.rev} // what is older is stored
		return nil
	})
}

// rebuild makes the state at the purged revision, from nothing: what was deleted since
// the present state and purged has left no tombstone, so nothing of the present
// state can be relied on. The tree is built from sorted keys, several times
// faster than by insertion.
func (w *Working) rebuild(ctx context.Context, conn *sql.Conn, purged record.Revision) error {
	w.store.cache.clear()
	w.auth, w.ownAuth = nil, false
	var (
		keys   sorter
		stored = entering{cache: w.store.cache}
	)
	err := w.store.scanState(ctx, conn, 0, purged, func(r *stateRow) error {
		if r.deleted {
			return fmt.Errorf("%w: a tombstone of revision %d, purged up to %d", ErrCorrupt, r.pos.revision(), purged)
		}
		if record.IsReserved(r.key) {
			return w.learn(r.record())
		}
		it := r.item()
		keys.add(it)
		stored.add(turn{new: it})
		return nil
	})
	stored.flush()
	items := keys.sorted()
	if err != nil {
		return err
	}
	t := newTree()
	for i, it := range items {
		if i > 0 && it.name == items[i-1].name {
			return fmt.Errorf("%w: two records of key %q, purged up to %d", ErrCorrupt, it.name, purged)
		}
		t.Load(it)
	}
	w.tree, w.rev = t, purged
	return nil
}

// replay applies the records of w.rev+1..to, none of which may be missing.
func (w *Working) replay(ctx context.Context, conn *sql.Conn, to record.Revision) error {
	stored := entering{cache: w.store.cache}
	defer stored.flush()
	err := w.store.scanState(ctx, conn, w.rev+1, to, func(r *stateRow) error {
		rev := r.pos.revision()
		if rev > w.rev+1 {
			return fmt.Errorf("%w: revision %d follows %d", ErrCorrupt, rev, w.rev)
		}
		w.rev = rev
		if record.IsReserved(r.key) {
			return w.learn(r.record())
		}
		var t turn
		if r.deleted {
			t.old, _ = w.tree.Delete(pivot(r.key))
		} else {
			t.new = r.item()
			t.old, _ = w.tree.Set(t.new)
		}
		stored.add(t)
		return nil
	})
	if err == nil && w.rev < to {
		err = fmt.Errorf("%w: history ends at revision %d, not %d", ErrCorrupt, w.rev, to)
	}
	return err
}

// entering tells the value cache of what is loaded as it comes, so that it takes hardly more
// memory than it may.
type entering struct {
	cache *valueCache
	turns []turn
	bytes int64
}

const enteringBytes = 1 << 20

func (e *entering) add(t turn) {
	if t.new != nil {
		e.bytes += t.new.value.Load().size()
	}
	if e.turns = append(e.turns, t); len(e.turns) == pieceRecords || e.bytes >= enteringBytes {
		e.flush()
	}
}

func (e *entering) flush() {
	e.cache.turn(e.turns)
	clear(e.turns)
	e.turns, e.bytes = e.turns[:0], 0
}

// stateRow is what the state needs of a record. key and value are the row's own.
type stateRow struct {
	pos                            rowPos
	deleted                        bool
	createRevision, version, lease int64
	key, value                     []byte
}

const (
	selectState = `SELECT pos, deleted, create_revision, version, lease, key, value FROM records NOT INDEXED
	WHERE pos BETWEEN ? AND ? ORDER BY pos`
	stateColumns = 7
)

func (r *stateRow) item() *item {
	it, _ := newItem(r.pos, &mvccpb.KeyValue{
		Key: r.key, Value: r.value, CreateRevision: r.createRevision, ModRevision: int64(r.pos.revision()),
		Version: r.version, Lease: r.lease,
	})
	return it
}

// record is one of Netsy's own.
func (r *stateRow) record() *record.Record {
	return &record.Record{
		Revision: r.pos.revision(), Key: r.key, Value: r.value, Deleted: r.deleted, CreateRevision: record.Revision(r.createRevision), Version: r.version,
	}
}

// scanState calls fn for each record of from..to in order, and looks at ctx from time
// to time. It goes by database/sql, which would copy each value once more and cost
// as much as all the rest.
func (s *Store) scanState(ctx context.Context, conn *sql.Conn, from, to record.Revision, fn func(*stateRow) error) error {
	var at atomic.Int64
	defer reporting(func() {
		s.log.Info("reading the keys of the local copy", "event", logevent.KeysReading, "revision", at.Load(), "up_to", to)
	})()
	return conn.Raw(func(c any) (err error) {
		stmt, err := c.(*sqlite3.SQLiteConn).Prepare(selectState)
		if err != nil {
			return sqlError("read state", err)
		}
		defer stmt.Close()
		rows, err := query(stmt, []driver.NamedValue{{Ordinal: 1, Value: int64(firstOf(from))}, {Ordinal: 2, Value: int64(lastOf(to))}})
		if err != nil {
			return sqlError("read state", err)
		}
		defer rows.Close()
		return eachState(ctx, rows, func(r *stateRow) error {
			at.Store(int64(r.pos.revision()))
			return fn(r)
		})
	})
}

func eachState(ctx context.Context, rows driver.Rows, fn func(*stateRow) error) error {
	var (
		r    stateRow
		dest [stateColumns]driver.Value
	)
	for n := 0; ; n++ {
		if n%pieceRecords == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		if err := rows.Next(dest[:]); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return sqlError("read state", err)
		}
		if err := r.set(&dest); err != nil {
			return err
		}
		if packed(r.key, r.value) {
			if err := eachDeleted(r.value, fn); err != nil {
				return err
			}
			continue
		}
		if err := fn(&r); err != nil {
			return err
		}
	}
}

// eachDeleted calls fn with each record of a large deletion.
func eachDeleted(packed []byte, fn func(*stateRow) error) error {
	d, err := rangedel.Open(packed)
	if err != nil {
		return fmt.Errorf("%w: read state: %w", ErrCorrupt, err)
	}
	var failed error
	row := stateRow{pos: firstOf(d.First.Revision) | rowPos(d.First.Sub), deleted: true}
	err = d.Each(func(key []byte, create, _ record.Revision) {
		if row.key, row.createRevision = key, int64(create); failed == nil {
			failed = fn(&row)
		}
		row.pos++
	})
	if err != nil {
		return fmt.Errorf("%w: read state: %w", ErrCorrupt, err)
	}
	return failed
}

// set takes a row over. The driver makes each blob anew, so they needn't be copied.
func (r *stateRow) set(v *[stateColumns]driver.Value) error {
	pos, ok0 := v[0].(int64)
	deleted, ok1 := v[1].(int64)
	var ok [5]bool
	r.createRevision, ok[0] = v[2].(int64)
	r.version, ok[1] = v[3].(int64)
	r.lease, ok[2] = v[4].(int64)
	r.key, ok[3] = v[5].([]byte)
	r.value, ok[4] = v[6].([]byte)
	if !ok0 || !ok1 || ok != [5]bool{true, true, true, true, true} {
		return fmt.Errorf("%w: a row of records is %T", ErrCorrupt, v)
	}
	r.pos, r.deleted = rowPos(pos), deleted != 0
	if len(r.value) == 0 {
		r.value = nil
	}
	return nil
}

// sortRun is how many keys are sorted at a time: enough that handing them over costs
// nothing, few enough that they stay in a processor's cache.
const sortRun = 1 << 15

// sorter sorts keys while more of them are read: run by run, each in a goroutine that
// sorted waits for, and then merges the runs by pairs.
type sorter struct {
	run     []*item
	runs    [][]*item
	sorting sync.WaitGroup
}

// byKey orders items by key, and records of the same key by their place in the history.
func byKey(a, b *item) int {
	if c := strings.Compare(a.name, b.name); c != 0 {
		return c
	}
	return cmp.Compare(a.pos, b.pos)
}

func (s *sorter) add(it *item) {
	s.run = append(s.run, it)
	if len(s.run) == sortRun {
		s.flush()
	}
}

func (s *sorter) flush() {
	run := s.run
	s.runs, s.run = append(s.runs, run), make([]*item, 0, sortRun)
	s.sorting.Go(func() { slices.SortFunc(run, byKey) })
}

// sorted returns all keys in order; it must be called, if only to end the sorting.
func (s *sorter) sorted() []*item {
	s.flush()
	s.sorting.Wait()
	for len(s.runs) > 1 {
		merged := make([][]*item, (len(s.runs)+1)/2)
		for i := range merged {
			if 2*i+1 == len(s.runs) {
				merged[i] = s.runs[2*i]
				continue
			}
			a, b := s.runs[2*i], s.runs[2*i+1]
			s.sorting.Go(func() { merged[i] = merge(a, b) })
		}
		s.sorting.Wait()
		s.runs = merged
	}
	return s.runs[0]
}

func merge(a, b []*item) []*item {
	out := make([]*item, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if byKey(b[0], a[0]) < 0 {
			out, b = append(out, b[0]), b[1:]
		} else {
			out, a = append(out, a[0]), a[1:]
		}
	}
	return append(append(out, a...), b...)
}
