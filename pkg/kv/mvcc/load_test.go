package mvcc

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/record"
)

// After a load, the published snapshot stays readable, older revisions are compacted, the new state comes only from the
// loaded records, and appends continue from there.
func TestLoadOfARunningReplica(t *testing.T) {
	b := begin(t)
	for _, k := range []string{"a", "b", "x"} {
		b.put(t, k, "old")
	}
	first := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Limit: 1})
	b.put(t, "y", "old")
	if !first.More {
		t.Fatal("nothing is pinned")
	}
	if err := loadAll(t, b.Store, aSnapshot(), aSnapshotEnd, 9); err != nil {
		t.Fatal(err)
	}
	if b.Tail() != aSnapshotEnd || b.Purged() != 9 || b.CompactRevision() != 10 {
		t.Fatal(b.Tail(), b.Purged(), b.CompactRevision())
	}
	if first, pos, ok := b.Logged(); !ok || first != 12 || pos != aSnapshotEnd {
		t.Fatal(first, pos, ok)
	}
	if got := keysOf(t, b.Store, b.Snapshot()); got != "a=old b=old x=old y=old " || b.Snapshot().Revision() != 5 {
		t.Fatalf("published: %q", got)
	}
	all := &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	if resp := b.rangeReq(t, all); resp.Count != 4 || resp.Header.Revision != 5 {
		t.Fatal(resp)
	}
	for rev := int64(1); rev < 5; rev++ {
		all.Revision = rev
		if _, err := b.Range(t.Context(), b.Snapshot(), all); !errors.Is(err, ErrCompacted) {
			t.Errorf("at %d: %v", rev, err)
		}
	}
	w, err := b.NewWorkingAt(t.Context(), 12)
	if err != nil {
		t.Fatal(err)
	}
	if got := keysOf(t, b.Store, w.Snapshot()); got != "b=4 d=10 e=12 " {
		t.Fatalf("loaded: %q", got)
	}
	if err := b.Publish(w.Snapshot()); err != nil {
		t.Fatal(err)
	}
	b.checkEvents(t)
	for rev, want := range map[int64]int64{9: 0, 10: 3, 11: 2, 12: 3} {
		all.Revision = rev
		resp, err := b.Range(t.Context(), b.Snapshot(), all)
		if want == 0 && !errors.Is(err, ErrCompacted) || want > 0 && (err != nil || resp.Count != want) {
			t.Errorf("at %d: %v, %v", rev, resp, err)
		}
	}
	if err := b.AppendLogged(t.Context(), []record.Record{rec(3, 13, "f", "13")}); err != nil {
		t.Fatal(err)
	}
	if err := b.Compact(t.Context(), 12); err != nil {
		t.Fatal(err)
	}
	testutil.Must(t, b.AwaitPurged(ctx))
	if w, err = b.NewWorking(t.Context()); err != nil || keysOf(t, b.Store, w.Snapshot()) != "b=4 d=10 e=12 f=13 " || b.Purged() != 11 {
		t.Fatal(keysOf(t, b.Store, w.Snapshot()), err, b.Purged())
	}
}

// checkEvents checks that events, with previous values, are readable from the first unpurged revision.
func (b *begun) checkEvents(t *testing.T) {
	t.Helper()
	var got string
	err := b.Events(t.Context(), 10, 12, []byte{0}, []byte{0}, func(rev record.Revision, evs []*mvccpb.Event) error {
		for _, e := range evs {
			prev := e.PrevKv
			if prev == nil {
				prev = &mvccpb.KeyValue{}
			}
			got += fmt.Sprintf("%d:%s<%s ", rev, e.Kv.Key, prev.Value)
		}
		return nil
	})
	if err != nil || got != "10:d< 11:c<9 12:e< " {
		t.Fatal(got, err)
	}
	err = b.Events(t.Context(), 9, 12, []byte{0}, []byte{0}, func(record.Revision, []*mvccpb.Event) error { return nil })
	if !errors.Is(err, ErrCompacted) {
		t.Fatal(err)
	}
}

// After a load, the published state is not fully readable until a newer state is published.
func TestOvertakenByALoad(t *testing.T) {
	b := beginBounded(t, noValues)
	for _, k := range []string{"a", "b", "x"} {
		b.put(t, k, "old")
	}
	if err := loadAll(t, b.Store, aSnapshot(), aSnapshotEnd, 9); err != nil {
		t.Fatal(err)
	}
	if resp, err := b.Range(t.Context(), b.Snapshot(), &everyKey); !errors.Is(err, ErrOvertaken) {
		t.Errorf("%v, %v", resp, err)
	}
	keys := proto.CloneOf(&everyKey)
	keys.KeysOnly = true
	if resp := b.rangeReq(t, keys); len(resp.Kvs) != 3 {
		t.Errorf("%v", resp)
	}
	w, err := b.NewWorkingAt(t.Context(), 12)
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Publish(w.Snapshot()); err != nil {
		t.Fatal(err)
	}
	if got := keysOf(t, b.Store, b.Snapshot()); got != "b=4 d=10 e=12 " {
		t.Errorf("%s", got)
	}
}

// The check is another one for a store that has published nothing, because that builds the state meanwhile.
func TestLoadRefusesWhatIsNoState(t *testing.T) {
	with := func(r record.Record) []record.Record { return slices.Insert(aSnapshot(), 2, r) }
	for name, c := range map[string]struct {
		recs   []record.Record
		purged record.Revision
	}{
		"a key twice":           {with(rec(2, 8, "b", "8")), 9},
		"a tombstone at purged": {aSnapshot(), 11},
		"a tombstone below":     {with(gone(2, 8, 1, "h")), 9},
	} {
		for _, s := range []*Store{begin(t).Store, openDir(t, t.TempDir())} {
			tail := s.Tail()
			if err := loadAll(t, s, c.recs, aSnapshotEnd, c.purged); !errors.As(err, new(*disklog.LoadError)) || s.Tail() != tail {
				t.Errorf("%s, into a store at %v: got %v and the tail %v, want a refusal", name, tail, err, s.Tail())
			}
		}
	}
}
