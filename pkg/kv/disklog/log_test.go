package disklog

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestIdentityIsKeptAndChecked(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	first := s.Incarnation()
	if len(first) != 32 || s.StartCount() != 1 {
		t.Fatalf("incarnation %q, start %d", first, s.StartCount())
	}
	s = reopen(t, s, dir)
	if s.Incarnation() != first || s.StartCount() != 2 {
		t.Fatalf("incarnation %q, start %d after reopening", s.Incarnation(), s.StartCount())
	}
	if _, err := Open(t.Context(), options(dir)); !errors.Is(err, ErrLocked) {
		t.Fatalf("second opener: %v", err)
	}
	s.Close()
	if _, err := os.Stat(filepath.Join(dir, dbName+"-wal")); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("the WAL was not folded in by Close: %v", err)
	}
	for field, change := range map[string]func(*Options){
		"cluster_id": func(o *Options) { o.ClusterID = "other" }, "node_id": func(o *Options) { o.NodeID = "other" },
	} {
		o := options(dir)
		change(&o)
		_, err := Open(t.Context(), o)
		var ie *IdentityError
		if !errors.As(err, &ie) || ie.Field != field || ie.Given != "other" {
			t.Errorf("%s: %v", field, err)
		}
	}
	s = openDir(t, dir)
	if s.StartCount() != 3 {
		t.Fatalf("refused starts were counted: %d", s.StartCount())
	}
	if other := openDir(t, t.TempDir()); other.Incarnation() == first {
		t.Fatal("two files share an incarnation")
	}
}

// A new incarnation keeps the directory's records and promises.
func TestNewIncarnation(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	first := s.Incarnation()
	if _, err := s.Serve(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	if err := s.Append(t.Context(), []record.Record{record.EpochStart(1, 3, "n1", record.KeyState{}, testNow)}); err != nil {
		t.Fatal(err)
	}
	want := s.ElectionState()
	s = reopen(t, s, dir)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	o := options(dir)
	o.NewIncarnation = true
	s, err := Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	second := s.Incarnation()
	if len(second) != 32 || second == first || s.StartCount() != 1 || s.ElectionState() != want {
		t.Errorf("incarnation %q after %q, start %d, %+v", second, first, s.StartCount(), s.ElectionState())
	}
	s = reopen(t, s, dir)
	if s.Incarnation() != second || s.StartCount() != 2 {
		t.Errorf("incarnation %q after %q, start %d: it isn't durable", s.Incarnation(), second, s.StartCount())
	}
}

func TestLoggedIsStoredWithTheNextWriteAndAtClose(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	if _, _, ok := s.Logged(); ok {
		t.Fatal("an empty store knows a logged position")
	}
	if _, err := s.Serve(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	for rev := record.Revision(1); rev <= 3; rev++ {
		if err := s.Append(t.Context(), []record.Record{{Revision: rev, Epoch: 1, Key: []byte("k")}}); err != nil {
			t.Fatal(err)
		}
	}
	s.SetLogged(2, record.Pos{Epoch: 1, Revision: 3})
	s.SetLogged(1, record.Pos{Epoch: 1, Revision: 2}) // older: ignored
	s = reopen(t, s, dir)
	if first, pos, ok := s.Logged(); !ok || first != 2 || pos != (record.Pos{Epoch: 1, Revision: 3}) {
		t.Fatal(first, pos, ok)
	}
	if err := s.TruncateAfter(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	if s.db.state.Load().logged != (loggedPos{}) {
		t.Fatal("a truncated position is still stored as logged: a crash would bring it back")
	}
	if first, pos, ok := s.Logged(); ok {
		t.Fatalf("%d, %v is known to be logged but was truncated", first, pos)
	}
	if got := s.Tail(); got != (record.Pos{Epoch: 1, Revision: 1}) {
		t.Fatal(got)
	}
	s = reopen(t, s, dir)
	if _, _, ok := s.Logged(); ok {
		t.Fatal("forgotten position came back")
	}
}

// The WAL of a deleted database is not applied to its replacement.
func TestStaleWALIsNotReplayed(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	path := filepath.Join(dir, dbName)
	wal, err := os.ReadFile(path + "-wal")
	if err != nil || len(wal) == 0 {
		t.Fatal(len(wal), err)
	}
	first := s.Incarnation()
	s.Close()
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	write(t, path+"-wal", wal)
	if s = openDir(t, dir); s.Incarnation() == first {
		t.Fatal("the old WAL was replayed into a new file")
	}
}

func TestClosedStoreRefusesWrites(t *testing.T) {
	s := openDir(t, t.TempDir())
	s.Close()
	if err := s.Append(t.Context(), []record.Record{{Revision: 1, Epoch: 1}}); !errors.Is(err, ErrClosed) {
		t.Fatal(err)
	}
	if _, err := s.Promise(t.Context(), 1); !errors.Is(err, ErrClosed) {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// The last connection to close deletes the WAL by its name. After Close, that name may belong to the next store.
func TestNoConnectionOutlivesClose(t *testing.T) {
	for _, reads := range []int{1, 2, readers + 1} {
		testutil.Bubble(t, func(t *testing.T) {
			b := begin(t)
			b.put(t, "/a", "1")
			var reading sync.WaitGroup
			defer reading.Wait()
			for i := range reads {
				reading.Go(func() {
					_ = b.db.read(ctx, "test", func(tx sqlfile.Querier) error {
						defer time.Sleep(time.Duration(i+1) * time.Second)
						return checkTree(ctx, tx)
					})
				})
			}
			synctest.Wait()
			noErrors(t, b.Close())
			if _, err := os.Stat(filepath.Join(b.db.dir, walName)); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("%d reads: the WAL is still in use: %v", reads, err)
			}
		})
	}
}
