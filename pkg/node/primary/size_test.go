package primary

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// TestChunksFit gathers revisions of any accepted size into batches and chunks. Packed deletions take little memory, and
// much of a chunk.
func TestChunksFit(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	value := make([]byte, limit.Revision)
	p := rangedel.NewPacker(&record.Record{Revision: 1, Epoch: 1}, 0)
	for range limit.Revision / limit.TombstoneSize(5000) {
		p.Add(value[:5000], 1, 1)
	}
	packed := p.Record()
	var batches []*batch
	sizes := map[*batch]int{}
	for range 300 {
		b := &batch{}
		for b.empty() || !b.full() && rng.IntN(4) > 0 {
			size := rng.IntN(limit.Revision >> rng.IntN(12))
			ch := &keyspace.Change{Records: []record.Record{{Value: value[:size], Key: []byte("k")}}}
			if rng.IntN(2) == 0 {
				size, ch = limit.Revision, &keyspace.Change{Records: []record.Record{packed}, Large: true}
			}
			b.add(&proposal{}, outcome{}, ch)
			sizes[b] += size
		}
		batches = append(batches, b)
	}
	for len(batches) > 0 {
		n, _ := nextChunk(batches, 0)
		size := 0
		for _, b := range batches[:n] {
			size += sizes[b]
		}
		if n == 0 || size > datafile.MaxChunkSize/8*5 {
			t.Fatalf("a chunk of %d batches and %d bytes", n, size)
		}
		batches = batches[n:]
	}
}

// A node's backlog has three revisions, and the second is too large for any chunk. The node drops the last two when it
// starts, unless they may have been acknowledged.
func TestOversizedRevisionOfAnEarlierVersion(t *testing.T) {
	w := newWorld(t)
	m := w.machine("a")
	m.mustStart()
	m.term.Stop(ErrStopped)
	var recs []record.Record
	add := func(rev record.Revision, sub int, value []byte) {
		recs = append(recs, record.Record{
			Revision: rev, Sub: int32(sub), Epoch: 1, Key: fmt.Appendf(nil, "k%d.%d", rev, sub), Value: value, Created: true, CreateRevision: rev, Version: 1,
		})
	}
	add(2, 0, nil)
	value := make([]byte, 1<<20)
	for sub := range datafile.MaxChunkSize / len(value) {
		add(3, sub, value)
	}
	add(4, 0, nil)
	if err := m.st.Append(t.Context(), recs); err != nil {
		t.Fatal(err)
	}

	w.durability.Local = &registry.Local{Node: registry.NodeRef{NodeID: "a", Incarnation: m.st.Incarnation()}, Epoch: 1, Window: time.Second}
	if err := m.start(t.Context()); err == nil || !strings.Contains(err.Error(), "--accept-data-loss") || m.st.Tail().Revision != 4 {
		t.Fatalf("with a loss window: %v", err)
	}
	w.durability.Local = nil
	m.mustStart()
	m.mustCreate("next", "v")
	if sn := m.st.Snapshot(); sn.Revision() != 4 || sn.Len() != 2 {
		t.Errorf("%d keys at revision %d", sn.Len(), sn.Revision())
	}
	m.agree()
}

// atOnce queues n writes before any of them is evaluated, and returns how many succeeded.
func atOnce(t *testing.T, r *Term, n int, refusal error, write func(i int) error) int {
	t.Helper()
	held, release := make(chan struct{}), make(chan struct{})
	r.queue <- &proposal{ctx: t.Context(), done: make(chan outcome, 1), eval: func(*keyspace.Working, keyspace.Stamp) (any, *keyspace.Change, error) {
		close(held)
		<-release
		return nil, nil, nil
	}}
	<-held
	var (
		writes       sync.WaitGroup
		done, failed atomic.Int32
	)
	for i := range n {
		writes.Go(func() {
			err := write(i)
			if err == nil {
				done.Add(1)
				return
			}
			if failed.Add(1); !errors.Is(err, refusal) {
				t.Error(err)
			}
		})
	}
	for len(r.queue)+int(failed.Load()) < n {
		time.Sleep(time.Millisecond) // a channel's length can only be polled
	}
	close(release)
	writes.Wait()
	return int(done.Load())
}

func TestTenantQuotaHoldsForWritesAtOnce(t *testing.T) {
	m := newWorld(t).machine("a")
	m.mustStart()
	makeUsers(t, m)
	grant := &pb.AuthRoleGrantPermissionRequest{Name: "r", Perm: &authpb.Permission{Key: []byte("t/"), RangeEnd: []byte("t0"), PermType: authpb.Permission_WRITE}}
	if _, err := m.term.Administer(trusted(t), &pb.InternalRaftRequest{AuthRoleGrantPermission: grant}); err != nil {
		t.Fatal(err)
	}
	if err := m.term.SetQuota(t.Context(), "r", auth.Quota{Bytes: 10_500}); err != nil {
		t.Fatal(err)
	}
	joe := auth.WithCaller(t.Context(), &auth.Caller{Name: "joe"})
	if done := atOnce(t, m.term, 60, ErrTenantQuota, func(i int) error {
		_, err := m.term.Put(joe, &pb.PutRequest{Key: fmt.Appendf(nil, "t/%d", i), Value: make([]byte, 1000)})
		return err
	}); done != 10 {
		t.Errorf("%d puts were taken", done)
	}
}

// The quota also applies to concurrent small requests that keep a large value.
func TestQuotaCountsTheRevision(t *testing.T) {
	m := newWorld(t).machine("a")
	m.tune = func(c *Config) { c.Fine.QuotaBytes = 1_100_000 }
	m.mustStart()
	m.mustCreate("k", testutil.Incompressible(100_000))
	if done := atOnce(t, m.term, 60, ErrQuota, func(int) error {
		_, err := m.term.Put(t.Context(), &pb.PutRequest{Key: []byte("k"), IgnoreValue: true})
		return err
	}); done < 5 || done > 9 {
		t.Errorf("%d puts were taken", done)
	}
}

func TestCompactChecksPermission(t *testing.T) {
	m := newWorld(t).machine("a")
	m.mustStart()
	makeUsers(t, m)
	for i, c := range []struct {
		caller auth.Caller
		want   error
	}{
		{auth.Caller{Name: "joe"}, rpctypes.ErrGRPCPermissionDenied},
		{auth.Caller{}, rpctypes.ErrGRPCUserEmpty},
		{auth.Caller{Name: "root"}, nil},
		{auth.Caller{Right: auth.Keys, Name: "joe"}, rpctypes.ErrGRPCPermissionDenied},
		{auth.Caller{Right: auth.Keys, Name: "root"}, nil},
	} {
		rev := record.Revision(i + 1)
		if err := m.term.Compact(auth.WithCaller(t.Context(), &c.caller), rev); !errors.Is(err, c.want) || (m.st.CompactRevision() == rev) != (c.want == nil) {
			t.Errorf("%+v: %v", c.caller, err)
		}
	}
}

// A role that an earlier version let outgrow a record may have been committed by a quorum, so the node keeps it, and
// names the way out.
func TestOversizedRecordOfAnEarlierVersion(t *testing.T) {
	testutil.Heavy(t)
	m := newWorld(t).machine("a")
	m.mustStart()
	m.term.Stop(ErrStopped)
	large := record.Record{Revision: 2, Epoch: 1, Key: []byte("k"), Value: make([]byte, datafile.MaxRecordSize), Created: true, CreateRevision: 2, Version: 1}
	if err := m.st.Append(t.Context(), []record.Record{large}); err != nil {
		t.Fatal(err)
	}
	if err := m.start(t.Context()); err == nil || !strings.Contains(err.Error(), "--accept-data-loss") || m.st.Tail().Revision != 2 {
		t.Errorf("got %v at %v, want the way out, and the record kept", err, m.st.Tail())
	}
}
