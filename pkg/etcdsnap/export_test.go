package etcdsnap

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/lease"
	"github.com/netsy-io/netsy/pkg/record"
)

func exported(t testing.TB, purged record.Revision, recs []record.Record) (path string, s ExportSummary) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "out.db")
	s, err := Export(t.Context(), path, &slice{datafile.Header{Purged: purged, RecordsCount: int64(len(recs))}, recs}, ExportOptions{})
	check(t, err)
	return path, s
}

// TestThereAndBack checks that exporting an import and importing it again preserves the history. Internal records
// become invisible placeholders.
func TestThereAndBack(t *testing.T) {
	for seed := range uint64(100) {
		m := newModel(seed, 30)
		d := &database{entries: m.history, leases: m.leases}
		if seed%2 > 0 {
			d.scheduled = record.Revision(1 + m.rng.Int64N(int64(m.rev)))
			d.entries = m.compact(d.scheduled, true)
			d.finished = d.scheduled
		}
		s, recs := mustConvert(t, d)
		path, out := exported(t, s.Purged, recs)
		if out.Revision != s.Start || out.Compacted != s.Purged || out.Keys != s.Keys || out.Internal != 1 {
			t.Fatalf("seed %d: %+v of %+v", seed, out, s)
		}
		again, back, err := convert(t, path)
		check(t, err)
		if again.Purged != s.Purged || again.Revision != s.Start || again.Start != s.Start+1 || again.Gaps != 0 {
			t.Fatalf("seed %d: %+v after %+v", seed, again, s)
		}
		n := len(recs) - 1
		if mark := back[n]; string(mark.Key) != markKey || mark.Revision != s.Start || !mark.Created || mark.CreateRevision != mark.Revision || mark.Version != 1 {
			t.Fatalf("seed %d: %+v", seed, mark)
		}
		// A lease that no live key uses is lost in the round trip.
		for i := range recs[:n] {
			if back[i].Lease == 0 {
				recs[i].Lease = 0
			}
			if a, b := lease.ID(recs[i].Lease), lease.ID(back[i].Lease); a.TTL() != b.TTL() {
				t.Fatalf("seed %d: a lease of %v became one of %v", seed, a.TTL(), b.TTL())
			}
			recs[i].Lease, back[i].Lease = 0, 0
		}
		if !reflect.DeepEqual(back[:n], recs[:n]) {
			t.Fatalf("seed %d:\ngot  %+v\nwant %+v", seed, back[:n], recs[:n])
		}
	}
}

// TestExportOfTerms checks that epoch starts become placeholder tombstones, so that no revision is missing or reused,
// and that only the leases of live keys are exported.
func TestExportOfTerms(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	minter := lease.NewMinter(now)
	held, gone := mint(t, minter, 60), mint(t, minter, 70)
	start := func(rev record.Revision, epoch record.Epoch) record.Record {
		return record.EpochStart(rev, epoch, "n", record.KeyState{}, now)
	}
	put := func(rev, create, prev record.Revision, version int64, key string, lease int64) record.Record {
		return record.Record{Revision: rev, Epoch: 2, Key: []byte(key), Created: version == 1, CreateRevision: create, PrevRevision: prev, Version: version, Lease: lease}
	}
	path, s := exported(t, 0, []record.Record{
		start(1, 1), put(2, 2, 0, 1, "a", held), put(3, 3, 0, 1, "b", gone), start(4, 2),
		put(5, 3, 3, 2, "b", 0), put(6, 6, 0, 1, "c", 42), put(7, 2, 2, 2, "a", held), start(8, 3),
	})
	if s.Revision != 8 || s.Compacted != 0 || s.Keys != 3 || s.Leases != 1 || s.Internal != 2 || s.Unreadable != 1 || s.Entries != 7 {
		t.Errorf("%+v", s)
	}
	f, err := Open(t.Context(), path, OpenOptions{})
	check(t, err)
	defer f.Close()
	leases, err := f.readLeases()
	check(t, err)
	if want := map[int64]etcdLease{held: {id: held, ttl: 60}}; !reflect.DeepEqual(leases, want) {
		t.Errorf("%v", leases)
	}
	_, recs, err := convertFile(t, f)
	check(t, err)
	var revs []record.Revision
	for _, r := range recs {
		revs = append(revs, r.Revision)
	}
	if !reflect.DeepEqual(revs, []record.Revision{2, 3, 4, 5, 6, 7, 8, 9}) {
		t.Errorf("%v", revs)
	}
	if a, b := recs[2], recs[6]; a.Version != 1 || b.Version != 2 || b.CreateRevision != 4 || b.PrevRevision != 4 || b.Created {
		t.Errorf("%+v, %+v", a, b)
	}
	if recs[4].Lease != 0 || recs[0].Lease == 0 || recs[0].Lease != recs[5].Lease {
		t.Errorf("%+v", recs)
	}
}

// TestExportOfRecordedLeases checks that a live lease with a record is exported even if it has no keys.
func TestExportOfRecordedLeases(t *testing.T) {
	own := func(rev record.Revision, sub int32, key, value string, deleted bool) record.Record {
		return record.Record{Revision: rev, Sub: sub, Epoch: 2, Key: []byte(key), Value: []byte(value), Created: !deleted, Deleted: deleted, CreateRevision: rev, Version: 1}
	}
	leased := func(rev record.Revision, key string, lease int64) record.Record {
		return record.Record{Revision: rev, Epoch: 2, Key: []byte(key), Created: true, CreateRevision: rev, Version: 1, Lease: lease}
	}
	const idle, revoked, held = 5, 6, -7
	path, s := exported(t, 3, []record.Record{
		own(2, 0, record.LeasesKey, "", false), own(3, 0, string(record.LeaseKey(idle)), "9000000000", false),
		own(4, 0, string(record.LeaseKey(revoked)), "60", false), own(5, 0, string(record.LeaseKey(held)), "70", false),
		leased(6, "a", revoked), leased(7, "b", held),
		{Revision: 8, Epoch: 2, Key: []byte("a"), Deleted: true, CreateRevision: 6, PrevRevision: 6}, own(8, 1, string(record.LeaseKey(revoked)), "", true),
	})
	if s.Revision != 8 || s.Keys != 1 || s.Leases != 2 || s.Internal != 2 || s.Unreadable != 0 || s.Entries != 5 {
		t.Errorf("%+v", s)
	}
	f, err := Open(t.Context(), path, OpenOptions{})
	check(t, err)
	defer f.Close()
	leases, err := f.readLeases()
	check(t, err)
	if want := map[int64]etcdLease{idle: {id: idle, ttl: 9_000_000_000}, held: {id: held, ttl: 70}}; !reflect.DeepEqual(leases, want) {
		t.Errorf("%v", leases)
	}
	var of []int64
	check(t, f.entries(t.Context(), 8, func(e *entry) error { of = append(of, e.kv.Lease); return nil }))
	if want := []int64{0, 0, revoked, held, 0}; !reflect.DeepEqual(of, want) {
		t.Errorf("the entries' leases are %d, want %d", of, want)
	}
	_, recs, err := convertFile(t, f)
	check(t, err)
	if last := recs[len(recs)-2]; last.Revision != 8 || string(last.Key) != "a" || !last.Deleted {
		t.Errorf("%+v", recs)
	}
}

// TestSpool checks that Spool's file is unlinked, and matches Export's without the hash.
func TestSpool(t *testing.T) {
	recs := func() *slice {
		return &slice{recs: []record.Record{{Revision: 2, Key: []byte("a"), Created: true, CreateRevision: 2, Version: 1}}}
	}
	path := filepath.Join(t.TempDir(), "out.db")
	want, err := Export(t.Context(), path, recs(), ExportOptions{})
	check(t, err)
	whole, err := os.ReadFile(path)
	check(t, err)
	dir := t.TempDir()
	f, got, err := Spool(t.Context(), dir, recs(), ExportOptions{})
	check(t, err)
	defer f.Close()
	b, err := io.ReadAll(f)
	check(t, err)
	if want.Size -= sha256.Size; got != want || !bytes.Equal(b, whole[:want.Size]) {
		t.Errorf("%+v and %d bytes, want %+v", got, len(b), want)
	}
	if _, _, err := Spool(t.Context(), dir, &failing{slice{}, datafile.ErrCorrupt}, ExportOptions{}); !errors.Is(err, datafile.ErrCorrupt) {
		t.Error(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("%v is left, %v", left, err)
	}
}

func mint(t testing.TB, m *lease.Minter, ttl int64) int64 {
	t.Helper()
	id, err := m.Mint(ttl)
	check(t, err)
	return id
}

func TestExportLeavesFilesAlone(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "out.db")
	src := func(err error) *failing { return &failing{slice{}, err} }
	if _, err := Export(t.Context(), path, src(datafile.ErrCorrupt), ExportOptions{}); !errors.Is(err, datafile.ErrCorrupt) {
		t.Errorf("got %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("%v is left, %v", left, err)
	}
	check(t, os.WriteFile(path, []byte("mine"), 0o600))
	check(t, os.WriteFile(path+".part", []byte("another's"), 0o600))
	if _, err := Export(t.Context(), path, &slice{}, ExportOptions{}); !errors.Is(err, fs.ErrExist) {
		t.Errorf("got %v", err)
	}
	if b, err := os.ReadFile(path); err != nil || string(b) != "mine" {
		t.Errorf("%q, %v", b, err)
	}
	check(t, os.Remove(path))
	if _, err := Export(t.Context(), path, &slice{}, ExportOptions{}); err != nil {
		t.Error(err)
	}
	if b, err := os.ReadFile(path + ".part"); err != nil || string(b) != "another's" {
		t.Errorf("%q, %v", b, err)
	}
}

// TestTwoExportsAtOnce checks that, of two exports to one path, the first to finish leaves a complete file and the
// other fails.
func TestTwoExportsAtOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "out.db")
	second := &nested{fn: func() error {
		_, err := Export(t.Context(), path, &slice{}, ExportOptions{})
		return err
	}}
	if _, err := Export(t.Context(), path, second, ExportOptions{}); !errors.Is(err, fs.ErrExist) || second.err != nil {
		t.Fatalf("first %v, second %v", second.err, err)
	}
	if f, err := Open(t.Context(), path, OpenOptions{}); err != nil {
		t.Error(err)
	} else {
		f.Close()
	}
}

// nested is a Source that calls fn while it is being read.
type nested struct {
	slice
	fn  func() error
	err error
}

func (n *nested) Next() (record.Record, error) {
	if n.fn != nil {
		n.err, n.fn = n.fn(), nil
	}
	return n.slice.Next()
}

func TestExportRefusesEncryptedValues(t *testing.T) {
	_, err := Export(t.Context(), filepath.Join(t.TempDir(), "out.db"), &slice{recs: []record.Record{{Revision: 2, Key: []byte("a"), Version: 1, DEK: 3}}}, ExportOptions{})
	wantError(t, err, ErrUnsupported)
}

func TestFailedExportNamesItsFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "out.db")
	_, err := Export(t.Context(), path, &failing{err: io.ErrUnexpectedEOF}, ExportOptions{})
	if want := "writing " + path + ": unexpected EOF"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

// failing is a Source that fails.
type failing struct {
	slice
	err error
}

func (f *failing) Next() (record.Record, error) { return record.Record{}, f.err }

func TestExportOfManyTransactions(t *testing.T) {
	const size = 2 << 10
	recs := make([]record.Record, batchBytes/size+orderedBatch/2)
	for i := range recs {
		rev, key := record.Revision(i+2), fmt.Appendf(nil, "key-%06d", i)
		recs[i] = record.Record{Revision: rev, Key: key, Value: bytes.Repeat(key, size/len(key)), Created: true, CreateRevision: rev, Version: 1}
	}
	path, _ := exported(t, 0, recs)
	db, err := bolt.Open(path, 0o600, &bolt.Options{ReadOnly: true})
	check(t, err)
	defer db.Close()
	check(t, db.View(func(tx *bolt.Tx) error {
		for _, want := range recs {
			var got mvccpb.KeyValue
			check(t, proto.Unmarshal(tx.Bucket(bucketKey).Get(place{revision: want.Revision}.bytes()), &got))
			if !bytes.Equal(got.Key, want.Key) || !bytes.Equal(got.Value, want.Value) {
				t.Fatalf("revision %d has the key %q and the value %.20q, want those of %q", want.Revision, got.Key, got.Value, want.Key)
			}
		}
		return nil
	}))
}

// BenchmarkMicroSpool writes the file that a node sends for etcdctl snapshot save.
func BenchmarkMicroSpool(b *testing.B) {
	for _, c := range []struct{ keys, size int }{{200_000, 1}, {100_000, 256}, {10_000, 8 << 10}} {
		b.Run(fmt.Sprint(c.size, " bytes"), func(b *testing.B) {
			recs, value := make([]record.Record, c.keys), make([]byte, c.size)
			for i := range recs {
				rev, key := record.Revision(i+2), fmt.Appendf(nil, "/registry/pods/namespace/pod-%07d", i)
				recs[i] = record.Record{Revision: rev, Key: key, Value: value, Created: true, CreateRevision: rev, Version: 1}
			}
			b.ReportAllocs()
			for b.Loop() {
				f, _, err := Spool(b.Context(), b.TempDir(), &slice{recs: recs}, ExportOptions{})
				check(b, err)
				check(b, f.Close())
			}
		})
	}
}
