package watch_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/kv/watch"
	"github.com/netsy-io/netsy/pkg/record"
)

// held is a store that blocks reads of events until the test releases them.
type held struct {
	*mvcc.Store
	asked chan struct{} // closed by the first read
	open  chan struct{}
	first bool
}

func (h *held) wait(ctx context.Context) error {
	if !h.first {
		h.first = true
		close(h.asked)
	}
	select {
	case <-h.open:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (h *held) Events(ctx context.Context, from, to record.Revision, key, end []byte, fn func(record.Revision, []*mvccpb.Event) error) error {
	if err := h.wait(ctx); err != nil {
		return err
	}
	return h.Store.Events(ctx, from, to, key, end, fn)
}

func (h *held) BareEvents(ctx context.Context, from, to record.Revision, key, end []byte, fn func(record.Revision, []*mvccpb.Event) error) error {
	if err := h.wait(ctx); err != nil {
		return err
	}
	return h.Store.BareEvents(ctx, from, to, key, end, fn)
}

// TestReserveIsExact compacts a real store at every revision while a watch catches up. The watch must get all events
// and previous values exactly when Reserve accepted that revision.
func TestReserveIsExact(t *testing.T) {
	testutil.Heavy(t)
	const last = 8
	for _, prevKV := range []bool{false, true} {
		for start := record.Revision(1); start <= last; start++ {
			whole, _ := replay(t, last, start, prevKV, 0, false)
			for at := record.Revision(1); at <= last; at++ {
				got, agreed := replay(t, last, start, prevKV, at, true)
				if same := slices.Equal(got, whole); agreed && !same {
					t.Errorf("from %d on, previous values %v, compacted at %d: got %v, want %v", start, prevKV, at, got, whole)
				} else if !agreed && same && at != start { // compacting at start is harmless if that event has no previous value
					t.Errorf("from %d on, previous values %v: compaction at %d is refused, and would do no harm", start, prevKV, at)
				}
			}
		}
	}
}

// replay returns the responses of a watch that begins at start, on a store with revisions up to last that is compacted
// during the read. agreed is the result of Reserve.
func replay(t *testing.T, last, start record.Revision, prevKV bool, at record.Revision, compact bool) (got []string, agreed bool) {
	t.Helper()
	ctx := t.Context()
	st, err := mvcc.Open(ctx, mvcc.Options{Dir: t.TempDir(), ClusterID: "c", NodeID: "n"})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	write(t, st, last)
	h := &held{Store: st, asked: make(chan struct{}), open: make(chan struct{})}
	hub := watch.NewHub(h, last, watch.Options{})
	defer hub.Close(nil)
	s := hub.NewStream()
	defer s.Close()
	req := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: int64(start), PrevKv: prevKV}
	if err := s.Create(ctx, req); err != nil {
		t.Fatal(err)
	}
	<-h.asked
	if compact {
		_, agreed = hub.Reserve(at, false)
		if err := st.Compact(ctx, at); err != nil {
			t.Fatal(err)
		}
		hub.Compacted(at)
	}
	close(h.open)
	for {
		resp, err := s.Recv(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range resp.Events {
			got = append(got, fmt.Sprint(e.Type, string(e.Kv.Key), e.Kv.ModRevision, e.PrevKv))
		}
		if n := len(resp.Events); resp.Canceled || n > 0 && resp.Events[n-1].Kv.ModRevision == int64(last) {
			return got, agreed
		}
	}
}

// BenchmarkResume resumes 3,000 watches that are 30,000 revisions behind, and have missed no event.
func BenchmarkResume(b *testing.B) {
	const watches, last = 3000, 30_500
	st, err := mvcc.Open(b.Context(), mvcc.Options{Dir: b.TempDir(), ClusterID: "c", NodeID: "n"})
	if err != nil {
		b.Fatal(err)
	}
	defer st.Close()
	write(b, st, last)
	for b.Loop() {
		hub := watch.NewHub(st, last, watch.Options{ControlQueue: watches})
		s := hub.NewStream()
		for i := range watches {
			req := &pb.WatchCreateRequest{Key: fmt.Append(nil, "quiet-", i), StartRevision: 2}
			if err := s.Create(b.Context(), req); err != nil {
				b.Fatal(err)
			}
		}
		for _, lagging := hub.MinNeeded(); lagging; _, lagging = hub.MinNeeded() {
			time.Sleep(10 * time.Millisecond)
		}
		s.Close()
		hub.Close(nil)
	}
}

// changes lists the keys written from revision 2 onwards; upper case means a delete. It covers each kind of event, with
// and without a previous value.
const changes = "aabAaBb"

// write makes revisions 2 to last; 1 is internal.
func write(t testing.TB, st *mvcc.Store, last record.Revision) {
	t.Helper()
	w, err := st.NewWorking(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	stamp := keyspace.Stamp{Epoch: 1, LeaderID: "n"}
	if _, err := st.Serve(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	seal := record.EpochStart(1, 1, "n", record.KeyState{}, stamp.Now)
	if _, err := w.Apply(&seal); err != nil {
		t.Fatal(err)
	}
	recs := []record.Record{seal}
	for w.Revision() < last {
		var ch *keyspace.Change
		c := changes[int(w.Revision()-1)%len(changes)]
		if key := []byte{c | 0x20}; c == key[0] {
			_, ch, err = w.Put(&pb.PutRequest{Key: key, Value: fmt.Append(nil, w.Revision())}, stamp)
		} else {
			_, ch, err = w.DeleteRange(&pb.DeleteRangeRequest{Key: key}, stamp)
		}
		if err != nil || ch == nil {
			t.Fatalf("the write returned %v (error: %v), want a change", ch, err)
		}
		recs = append(recs, ch.Records[0])
	}
	if err := st.Append(t.Context(), recs); err != nil {
		t.Fatal(err)
	}
	if err := st.Publish(w.Snapshot()); err != nil {
		t.Fatal(err)
	}
}
