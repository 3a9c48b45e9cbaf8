package disklog

import (
	"database/sql"
	"errors"
	"reflect"
	"testing"

	"github.com/mattn/go-sqlite3"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestEventsRefuseWhatIsNotPublished(t *testing.T) {
	b := begin(t)
	err := b.Events(t.Context(), 1, 2, []byte{0}, []byte{0}, func(record.Revision, []*mvccpb.Event) error { return nil })
	if !errors.Is(err, kvbase.ErrFutureRev) {
		t.Fatal(err)
	}
}

// Pieces join without gaps and never split a revision. A slow reader fails when compaction overtakes it.
func TestEventsInPieces(t *testing.T) {
	b := begin(t)
	var recs []record.Record
	const n = 2*block.PieceRecords + 10
	for range n {
		recs = append(recs, b.w.put("k", "v"))
	}
	// Add one revision with more records than a piece holds, as a lease expiry can produce.
	rev := b.w.Revision() + 1
	for sub := range int32(block.PieceRecords + 5) {
		recs = append(recs, record.Record{Revision: rev, Sub: sub, Epoch: 1, Key: []byte("k"), Version: 1, PrevRevision: rev - 1})
	}
	b.commit(t, recs...)
	next, calls := record.Revision(2), 0
	err := b.Events(t.Context(), 1, rev, []byte("k"), nil, func(r record.Revision, evs []*mvccpb.Event) error {
		if r != next || (r < rev && len(evs) != 1) || (r == rev && len(evs) != block.PieceRecords+5) {
			t.Fatalf("revision %d with %d events, expected %d", r, len(evs), next)
		}
		if (r == 2) != (evs[0].PrevKv == nil) || r > 2 && evs[0].PrevKv.ModRevision != int64(r-1) {
			t.Fatalf("revision %d: %v", r, evs[0])
		}
		next++
		calls++
		return nil
	})
	if err != nil || calls != n+1 {
		t.Fatal(calls, err)
	}
	err = b.Events(t.Context(), 1, rev, []byte("k"), nil, func(r record.Revision, _ []*mvccpb.Event) error {
		if r == 5 {
			return b.Compact(t.Context(), rev-1)
		}
		return nil
	})
	if !errors.Is(err, kvbase.ErrCompacted) {
		t.Fatalf("overtaken by compaction: %v", err)
	}
}

func TestEpochStartsAndPosAt(t *testing.T) {
	s := copyOf(t, term(1, 1, 2), term(3, 3, 3), term(4, 4, 6))
	got, err := s.EpochStarts(t.Context())
	if want := []record.Pos{{Epoch: 1, Revision: 1}, {Epoch: 3, Revision: 3}, {Epoch: 4, Revision: 4}}; err != nil || !reflect.DeepEqual(got, want) {
		t.Fatal(got, err)
	}
	for i, p := range revisions(t, s) {
		if at, err := s.PosAt(t.Context(), record.Revision(i+1)); err != nil || at != p {
			t.Error(at, err)
		}
	}
	for _, rev := range []record.Revision{-1, 0, 7} {
		if at, err := s.PosAt(t.Context(), rev); err != nil || at != (record.Pos{}) {
			t.Error(rev, at, err)
		}
	}
	// The epoch starts that remain after compaction have no gaps.
	publishAt(t, s, 6)
	s.SetLogged(1, s.Tail())
	if err := s.Compact(t.Context(), 5); err != nil {
		t.Fatal(err)
	}
	purgeAll(t, s)
	got, err = s.EpochStarts(t.Context())
	if want := []record.Pos{{Epoch: 4, Revision: 4}}; err != nil || !reflect.DeepEqual(got, want) {
		t.Fatal(got, err)
	}
}

// Ending a read transaction changes neither the read's result nor its error. A connection whose transaction can't be
// ended is not reused.
func TestReadConnections(t *testing.T) {
	s := openDir(t, t.TempDir())
	s.db.cancel()
	s.purger.done.Wait() // the purger also uses read connections
	for name, c := range map[string]struct {
		fn      func(*sql.Conn) error
		err     error
		dropped int
	}{
		"read": {func(*sql.Conn) error { return nil }, nil, 0},
		"ended by SQLite, as when it can't read": {func(c *sql.Conn) error {
			_, err := c.ExecContext(t.Context(), "ROLLBACK")
			return errors.Join(err, ErrDisk)
		}, ErrDisk, 0},
		"not to be ended": {func(c *sql.Conn) error {
			return c.Raw(func(conn any) error {
				conn.(*sqlite3.SQLiteConn).RegisterAuthorizer(func(op int, _, _, _ string) int {
					if op == sqlite3.SQLITE_TRANSACTION {
						return sqlite3.SQLITE_DENY
					}
					return sqlite3.SQLITE_OK
				})
				return nil
			})
		}, nil, 1},
	} {
		t.Run(name, func(t *testing.T) {
			read := func(fn func(*sql.Conn) error) error {
				return s.db.readConn(t.Context(), "test", func(q sqlfile.Querier) error { return fn(q.(*sql.Conn)) })
			}
			if err := read(func(*sql.Conn) error { return nil }); err != nil {
				t.Fatal(err)
			}
			before := s.db.readDB.Stats().OpenConnections
			if err := read(c.fn); !errors.Is(err, c.err) || errors.Is(err, ErrCorrupt) {
				t.Error(err)
			}
			if got := before - s.db.readDB.Stats().OpenConnections; got != c.dropped {
				t.Errorf("%d connections dropped", got)
			}
			if err := read(func(*sql.Conn) error { return nil }); err != nil {
				t.Error(err)
			}
		})
	}
}

// Previous values count towards the size of a piece, because small records may have replaced large values.
func TestEventsAreReadInPiecesOfPreviousValues(t *testing.T) {
	const keys = 6
	b := begin(t)
	b.putKeys(t, 0, keys, eventPiece.Bytes/2)
	from := b.w.Revision() + 1
	for i := range keys {
		b.del(t, numberedKey(i))
	}
	for previous, want := range map[bool]int{true: 2, false: keys} {
		evs, next, err := b.readEvents(t.Context(), from, b.w.Revision(), kvbase.Everything, previous)
		if err != nil || len(evs) != want || next != from+record.Revision(want) {
			t.Fatalf("with previous values %t: %d revisions, and %d is next: %v", previous, len(evs), next, err)
		}
		for _, e := range evs {
			if (e.events[0].PrevKv != nil) != previous {
				t.Errorf("with previous values %t: revision %d", previous, e.rev)
			}
		}
	}
}
