package mvcc

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/record"
)

var ctx = context.Background()

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var testNow = time.Date(2025, 1, 2, 3, 4, 5, 6, time.UTC)

// noValues is a cache size that is too small for any value.
const noValues = 1

func begin(t testing.TB) *begun {
	t.Helper()
	return beginBounded(t, 0)
}

func (b *begun) apply(t testing.TB, r *record.Record) *mvccpb.Event {
	t.Helper()
	ev, err := b.w.Apply(r)
	if err != nil {
		t.Fatal(err)
	}
	return ev
}

// stateOf returns all keys and values of a snapshot.
func stateOf(t testing.TB, s *Store, sn *keyspace.Snapshot) []*mvccpb.KeyValue {
	t.Helper()
	resp, err := s.Range(ctx, sn, &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	if err != nil {
		t.Fatal(err)
	}
	return resp.Kvs
}

func (b *begun) put(t testing.TB, key, value string) *keyspace.Change {
	t.Helper()
	_, ch, err := b.w.Put(&etcdserverpb.PutRequest{Key: []byte(key), Value: []byte(value)}, b.stamp)
	if err != nil {
		t.Fatal(err)
	}
	b.commit(t, ch.Records[0])
	return ch
}

func (b *begun) del(t testing.TB, key string) *keyspace.Change {
	t.Helper()
	_, ch, err := b.w.DeleteRange(&etcdserverpb.DeleteRangeRequest{Key: []byte(key)}, b.stamp)
	if err != nil || ch == nil {
		t.Fatalf("delete %q: %v, %v", key, ch, err)
	}
	b.commit(t, ch.Records[0])
	return ch
}

func putChange(b *begun, key, value string) (*keyspace.Change, error) {
	_, ch, err := b.w.Put(&etcdserverpb.PutRequest{Key: []byte(key), Value: []byte(value)}, b.stamp)
	return ch, err
}

func (b *begun) rangeReq(t testing.TB, req *etcdserverpb.RangeRequest) *etcdserverpb.RangeResponse {
	t.Helper()
	resp, err := b.Range(t.Context(), b.Snapshot(), req)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

var everyKey = etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}

func options(dir string) Options { return Options{Dir: dir, ClusterID: "test", NodeID: "n1"} }

func openDir(t testing.TB, dir string) *Store {
	t.Helper()
	return open(t, options(dir))
}

func open(t testing.TB, o Options) *Store {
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

func reopen(t *testing.T, s *Store, dir string) *Store {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return openDir(t, dir)
}

// begun is a store that has started epoch 1 and published revision 1.
type begun struct {
	*Store
	w     *keyspace.Working
	stamp keyspace.Stamp
}

// beginBounded is like begin, but limits the value cache.
func beginBounded(t testing.TB, valueCache int64) *begun {
	t.Helper()
	o := options(t.TempDir())
	o.ValueCache = valueCache
	s := open(t, o)
	b := &begun{Store: s, stamp: keyspace.Stamp{Epoch: 1, LeaderID: "n1", Now: testNow}}
	b.term(t, 1)
	return b
}

// term promises, serves and starts an epoch on top of the stored history.
func (b *begun) term(t testing.TB, e record.Epoch) {
	t.Helper()
	if _, err := b.Serve(t.Context(), e); err != nil {
		t.Fatal(err)
	}
	w, err := b.NewWorking(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	b.w, b.stamp.Epoch = w, e
	prev, err := b.LastEpochStart(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	r := record.EpochStart(w.Revision()+1, e, "n1", prev, testNow)
	b.apply(t, &r)
	b.commit(t, r)
}

// commit appends recs and publishes the working state.
func (b *begun) commit(t testing.TB, recs ...record.Record) {
	t.Helper()
	if err := b.Append(t.Context(), recs); err != nil {
		t.Fatal(err)
	}
	testutil.Must(t, b.CheckDisk(t.Context())) // its transaction folds the journal, so that tests read from SQLite
	if err := b.Publish(b.w.Snapshot()); err != nil {
		t.Fatal(err)
	}
}

// term returns the records of revisions from..to in epoch e. The first is the epoch-start record.
func term(e record.Epoch, from, to record.Revision) []record.Record {
	recs := []record.Record{record.EpochStart(from, e, "n1", record.KeyState{}, testNow)}
	for rev := from + 1; rev <= to; rev++ {
		recs = append(recs, record.Record{Revision: rev, Epoch: e, Key: fmt.Appendf(nil, "k%d", rev), Value: []byte("v"), Created: true, CreateRevision: rev, Version: 1})
	}
	return recs
}

// publishAt publishes the state at rev.
func publishAt(t testing.TB, s *Store, rev record.Revision) {
	t.Helper()
	w, err := s.NewWorkingAt(t.Context(), rev)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Publish(w.Snapshot()); err != nil {
		t.Fatal(err)
	}
}

// rec returns a record like those in a snapshot.
func rec(e record.Epoch, rev record.Revision, key, value string) record.Record {
	return record.Record{Revision: rev, Epoch: e, Key: []byte(key), Value: []byte(value), Created: true, CreateRevision: rev, Version: 1, CreatedAt: testNow, LeaderID: "n2"}
}

func gone(e record.Epoch, rev, prev record.Revision, key string) record.Record {
	return record.Record{Revision: rev, Epoch: e, Key: []byte(key), Deleted: true, CreateRevision: 1, PrevRevision: prev, CreatedAt: testNow, LeaderID: "n2"}
}

// aSnapshot returns a snapshot of revision 12, purged up to 9. Key a was deleted at or below 9, and key b was created
// at 4.
func aSnapshot() []record.Record {
	return []record.Record{
		rec(1, 4, "b", "4"), rec(2, 7, record.EpochStartKey, ""), rec(2, 9, "c", "9"),
		rec(2, 10, "d", "10"), gone(3, 11, 9, "c"), rec(3, 12, "e", "12"),
	}
}

var aSnapshotEnd = record.Pos{Epoch: 3, Revision: 12}

func loadAll(t testing.TB, s *Store, recs []record.Record, last record.Pos, purged record.Revision) error {
	t.Helper()
	l, err := s.BeginLoad(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := l.Abort(); err != nil {
			t.Error(err)
		}
	}()
	for len(recs) > 0 { // in two parts
		n := (len(recs) + 1) / 2
		if err := addLent(t, l, recs[:n]); err != nil {
			return err
		}
		recs = recs[n:]
	}
	return l.Commit(t.Context(), last, purged)
}

// addLent adds copies of recs and then overwrites them, as the reader of a snapshot does.
func addLent(t testing.TB, l *Load, recs []record.Record) error {
	lent := slices.Clone(recs)
	for i, r := range recs {
		lent[i].Key, lent[i].Value = slices.Clone(r.Key), slices.Clone(r.Value)
	}
	err := l.Add(t.Context(), lent)
	for _, r := range lent {
		clear(r.Key)
		clear(r.Value)
	}
	return err
}

func keysOf(t testing.TB, s *Store, sn *keyspace.Snapshot) (all string) {
	t.Helper()
	for _, kv := range stateOf(t, s, sn) {
		all += fmt.Sprintf("%s=%s ", kv.Key, kv.Value)
	}
	return all
}

func benchKey(i int) []byte {
	return fmt.Appendf(nil, "/registry/pods/namespace-%05d/pod-%03d", i/200, i%200)
}

func processorTime() time.Duration {
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// putMany writes n keys with values of the given size at once.
func (b *begun) putMany(t testing.TB, n, size int) {
	t.Helper()
	recs := make([]record.Record, n)
	for i := range recs {
		ch, err := putChange(b, fmt.Sprintf("k%04d", i), testutil.Incompressible(size))
		if err != nil {
			t.Fatal(err)
		}
		recs[i] = ch.Records[0]
	}
	b.commit(t, recs...)
}

// copyOf returns a store that holds the records, and has published nothing.
func copyOf(t testing.TB, recs []record.Record) *Store {
	t.Helper()
	s := openDir(t, t.TempDir())
	testutil.Must(t, s.AppendLogged(t.Context(), recs))
	return s
}

// fewValues is a cache size for about four short values.
const fewValues = 700
