package mvcc

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestPublishRefusesWhatIsNotStoredOrOlder(t *testing.T) {
	b := begin(t)
	old := b.Snapshot()
	b.put(t, "a", "1")
	if err := b.Publish(old); !errors.Is(err, disklog.ErrRevisionBack) {
		t.Fatal(err)
	}
	if _, _, err := b.w.Put(&etcdserverpb.PutRequest{Key: []byte("a")}, b.stamp); err != nil {
		t.Fatal(err)
	}
	if err := b.Publish(b.w.Snapshot()); !errors.Is(err, disklog.ErrNotStored) {
		t.Fatal(err)
	}
	var te *disklog.TruncateError
	if err := b.TruncateAfter(t.Context(), 1); !errors.As(err, &te) || te.What != "published" {
		t.Fatal(err)
	}
}

// Each waiter wakes when its revision is published or its context is done.
func TestAwaitPublished(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		s := copyOf(t, term(1, 1, 9))
		if err := s.AwaitPublished(t.Context(), 0, nil); err != nil {
			t.Fatal(err)
		}
		woken := make([]chan error, 10)
		for rev := range woken {
			woken[rev] = make(chan error, 1)
			go func() { woken[rev] <- s.AwaitPublished(t.Context(), record.Revision(rev), nil) }()
		}
		for _, published := range []record.Revision{3, 4, 9} {
			publishAt(t, s, published)
			synctest.Wait()
			for rev := range woken {
				if got := len(woken[rev]) == 1; got != (record.Revision(rev) <= published) {
					t.Errorf("published %d: revision %d is awaited: %v", published, rev, !got)
				}
			}
		}
		for rev := range woken {
			if err := <-woken[rev]; err != nil {
				t.Error(err)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := s.AwaitPublished(ctx, 10, nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		if err := s.AwaitPublished(t.Context(), 10, ctx.Done()); !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
}

func TestAwaitCompacted(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		s := copyOf(t, term(1, 1, 9))
		publishAt(t, s, 9)
		woken := make([]chan error, 8)
		for rev := range woken {
			woken[rev] = make(chan error, 1)
			go func() { woken[rev] <- s.AwaitCompacted(t.Context(), record.Revision(rev), nil) }()
		}
		for _, compacted := range []record.Revision{3, 4, 7} {
			if err := s.Compact(t.Context(), compacted); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			for rev := range woken {
				if got := len(woken[rev]) == 1; got != (record.Revision(rev) <= compacted) {
					t.Errorf("compacted to %d: revision %d is awaited: %v", compacted, rev, !got)
				}
			}
		}
		for rev := range woken {
			if err := <-woken[rev]; err != nil {
				t.Error(err)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := s.AwaitCompacted(ctx, 8, nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
}

func TestStoreKeepsWhatWasAppended(t *testing.T) {
	b := begin(t)
	b.put(t, "/a", "1")
	b.put(t, "/b", "2")
	b.put(t, "/a", "3")
	b.del(t, "/b")
	all := &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	resp := b.rangeReq(t, all)
	if resp.Header.Revision != 5 || resp.Count != 1 || string(resp.Kvs[0].Value) != "3" || resp.Kvs[0].Version != 2 {
		t.Fatalf("now: %v", resp)
	}
	all.Revision = 3
	resp = b.rangeReq(t, all)
	if resp.Header.Revision != 5 || resp.Count != 2 || string(resp.Kvs[0].Value) != "1" {
		t.Fatalf("at 3: %v", resp)
	}
	var revs []record.Revision
	err := b.Events(t.Context(), 1, 5, []byte("/"), []byte("0"), func(rev record.Revision, evs []*mvccpb.Event) error {
		revs = append(revs, rev)
		return nil
	})
	if err != nil || len(revs) != 4 {
		t.Fatalf("events at %v, %v", revs, err)
	}
	w, err := b.NewWorking(t.Context())
	if err != nil || w.Revision() != 5 {
		t.Fatal(w, err)
	}
}

// A list that reads values from disk allocates little more than their size.
func TestListsAllocateLittleMoreThanTheirValues(t *testing.T) {
	const keys, size = 1000, 2048
	p := beginBounded(t, noValues)
	p.putMany(t, keys, size)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	listed := stateOf(t, p.Store, p.Snapshot())
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / keys; len(listed) != keys || each < size || each > size*3/2 {
		t.Errorf("%d values, and %d bytes allocated for each", len(listed), each)
	}
}

// The state of a paginated list stays in memory until clients may no longer read it.
func TestCompactedStatesAreFreed(t *testing.T) {
	for name, compact := range map[string]func(*begun) error{
		"a compaction": func(b *begun) error { return b.Compact(ctx, b.Tail().Revision) },
		"a load":       func(b *begun) error { return loadAll(t, b.Store, aSnapshot(), aSnapshotEnd, 9) },
	} {
		b := begin(t)
		b.put(t, "a", "old")
		b.put(t, "b", "old")
		pinned := weak.Make(b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Limit: 1}).Kvs[0])
		b.put(t, "a", "new")
		runtime.GC()
		testutil.Equal(t, "whether the old value is kept before "+name, pinned.Value() != nil, true)
		testutil.Must(t, compact(b))
		runtime.GC()
		testutil.Equal(t, "whether it is kept after "+name, pinned.Value() != nil, false)
		runtime.KeepAlive(b)
	}
}

func TestPublishedRevisionIsKnownAfterARestart(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		s := copyOf(t, term(1, 1, 9))
		go s.NoteCommitted(t.Context())
		publishAt(t, s, 6)
		time.Sleep(time.Second)
		testutil.Equal(t, "the committed revision", reopen(t, s, s.Dir()).KnownCommitted(), 6)
	})
}
