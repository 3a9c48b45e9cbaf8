package disklog

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"go.uber.org/goleak"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/journal"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var testNow = time.Date(2025, 1, 2, 3, 4, 5, 6, time.UTC)

func options(dir string) Options { return Options{Dir: dir, ClusterID: "test", NodeID: "n1"} }

func openDir(t testing.TB, dir string) *Log {
	t.Helper()
	return open(t, options(dir))
}

func open(t testing.TB, o Options) *Log {
	t.Helper()
	s, err := Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func reopen(t *testing.T, s *Log, dir string) *Log {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return openDir(t, dir)
}

// copyOf returns a store that holds the given terms, each created by term(e, from, to).
func copyOf(t testing.TB, terms ...[]record.Record) *Log {
	t.Helper()
	s := openDir(t, t.TempDir())
	for i, recs := range terms {
		if i > 0 { // as a Primary does
			prev, err := s.LastEpochStart(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			recs[0] = record.EpochStart(recs[0].Revision, recs[0].Epoch, "n1", prev, testNow)
		}
		if err := s.AppendLogged(t.Context(), recs); err != nil {
			t.Fatal(err)
		}
	}
	testutil.Must(t, s.db.fold())
	return s
}

// term returns the records of revisions from..to in epoch e. The first is the epoch-start record.
func term(e record.Epoch, from, to record.Revision) []record.Record {
	recs := []record.Record{record.EpochStart(from, e, "n1", record.KeyState{}, testNow)}
	for rev := from + 1; rev <= to; rev++ {
		recs = append(recs, record.Record{Revision: rev, Epoch: e, Key: fmt.Appendf(nil, "k%d", rev), Value: []byte("v"), Created: true, CreateRevision: rev, Version: 1})
	}
	return recs
}

func revisions(t testing.TB, s *Log) (all []record.Pos) {
	t.Helper()
	if err := s.Records(t.Context(), 1, kvbase.MaxRevision, func(r *record.Record) error {
		all = append(all, r.Pos())
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return all
}

// next makes a record that follows the tail, with a value of n bytes.
func next(s *Log, n int) []record.Record {
	tail := s.Tail()
	return []record.Record{{
		Revision: tail.Revision + 1, Epoch: max(1, tail.Epoch), Key: fmt.Appendf(nil, "k%d", tail.Revision), Value: []byte(testutil.Incompressible(n)),
		Created: true, CreateRevision: tail.Revision + 1, Version: 1,
	}}
}

// appendFolded appends recs, and moves them on to SQLite.
func (s *Log) appendFolded(recs []record.Record) error {
	return errors.Join(s.Append(ctx, recs), s.db.fold())
}

// beyondJournal is the size of a value that the journal leaves to SQLite.
const beyondJournal = journal.MaxData

// unchanged checks that the state in memory, the file and the election state all match want.
func unchanged(t *testing.T, s *Log, want durable) {
	t.Helper()
	if got := *s.db.state.Load(); got != want {
		t.Fatalf("in memory %+v, want %+v", got, want)
	}
	got, err := readDurable(t.Context(), s.db.readDB)
	if err != nil || got != want {
		t.Fatalf("in the file %+v, %v, want %+v", got, err, want)
	}
}

// purgeAll runs the purge to completion.
func purgeAll(t testing.TB, s *Log) {
	t.Helper()
	for more := true; more; {
		var err error
		if more, err = s.purger.purgeStep(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

// metricValue returns the value of a counter or gauge.
func metricValue(t interface{ Fatal(args ...any) }, m prometheus.Metric) float64 {
	var out dto.Metric
	if err := m.Write(&out); err != nil {
		t.Fatal(err)
	}
	return out.GetCounter().GetValue() + out.GetGauge().GetValue()
}

// judged reports whether err is as expected: nil if ok, and of type E otherwise.
func judged[E error](err error, ok bool) bool {
	var want E
	if ok {
		return err == nil
	}
	return errors.As(err, &want)
}

// onWriter calls use with the writer's connection. It locks the writer, because the purger may use it at any moment.
func (s *Log) onWriter(t testing.TB, use func(*sql.Conn) error) {
	t.Helper()
	s.db.writer.mu.Lock()
	defer s.db.writer.mu.Unlock()
	if err := use(s.db.writer.conn); err != nil {
		t.Fatal(err)
	}
}

// lose removes the records of from..to without updating the state in memory.
func (s *Log) lose(t testing.TB, from, to record.Revision) {
	t.Helper()
	err := s.db.write("lose", func(w *writer, _ *durable) error {
		old, err := block.Live.Values.ReadAfter(t.Context(), w.conn, 0, 1<<30)
		if err != nil {
			return err
		}
		packed, err := block.PackValues(old, func(pos kvbase.Pos) bool { return kvbase.FirstOf(from) <= pos && pos <= kvbase.LastOf(to) })
		return errors.Join(err, block.Live.Values.Replace(w.conn, old, packed))
	})
	if err != nil {
		t.Fatal(err)
	}
	s.loseKeys(t, s.positions(t, from, to))
}

// loseKeys removes keys as the purge does, and leaves their values dead.
func (s *Log) loseKeys(t testing.TB, gone []kvbase.Pos) {
	t.Helper()
	for len(gone) > 0 {
		err := s.db.write("lose", func(w *writer, next *durable) error {
			n, err := block.RemoveKeys(w.conn, &next.Counts, gone, 0, purgeBlocks)
			gone = gone[n:]
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// positions lists the stored records of from..to. A large deletion counts as one record.
func (s *Log) positions(t testing.TB, from, to record.Revision) (all []kvbase.Pos) {
	t.Helper()
	r := block.NewReader(t.Context(), s.db.readDB, block.Live)
	defer r.Close()
	for e, err := range r.Revisions(from, to) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, e.Pos)
	}
	return all
}

// tamper runs a statement directly on the database, bypassing the store.
func (s *Log) tamper(t testing.TB, query string, args ...any) {
	t.Helper()
	s.onWriter(t, func(c *sql.Conn) error {
		_, err := c.ExecContext(t.Context(), query, args...)
		return err
	})
}

var ctx = context.Background()
