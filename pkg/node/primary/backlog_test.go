package primary

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/record"
)

// putMany makes n small writes to 5,000 keys below many/, and returns the first error.
func (m *machine) putMany(n int) error {
	const writers = 1000
	var g errgroup.Group
	for first := range writers {
		g.Go(func() (err error) {
			for i := first; i < n && err == nil; i += writers {
				_, err = m.term.Put(m.w.t.Context(), &pb.PutRequest{Key: fmt.Append(nil, "many/", i%5000)})
			}
			return err
		})
	}
	return g.Wait()
}

// inOutage returns a quorum that has reserved revisions, and then lost its bucket.
func inOutage(t *testing.T) (w *world, m *machine, replica *fakeFollower) {
	w, m, _, replica = inQuorum(t)
	time.Sleep(2 * swapSpacing)
	m.net.Inject(fault.Fail(objectstore.ErrUnavailable))
	return w, m, replica
}

// A replica dies during the outage, so a change of voters is due while the backlog is uploaded.
func TestLongBacklogUploadsWhileClientsWrite(t *testing.T) {
	testutil.Heavy(t)
	testutil.Bubble(t, func(t *testing.T) {
		w, m, replica := inOutage(t)
		replica.gone()
		for i := range 70 {
			m.mustCreate(fmt.Sprint("big", i), strings.Repeat(fmt.Sprint(i%10), 1<<20))
		}
		if err := m.putMany(rangedel.Large); err != nil {
			t.Fatal(err)
		}
		if _, err := m.term.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("many/"), RangeEnd: []byte("many0")}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		m.net.Heal()
		m.net.Inject(func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
			time.Sleep(200 * time.Millisecond)
			return next(ctx, r)
		})
		for i := range 100 {
			began := time.Now()
			m.mustCreate(fmt.Sprint("meanwhile", i), "v")
			if waited := time.Since(began); waited > 2*time.Second {
				t.Errorf("a write waited for %v", waited)
			}
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(2 * defaultFlushAge)
		m.agree()
		checkConsistent(t, w.logged())
		if _, voters, _ := m.term.Status(); len(voters) != 2 {
			t.Errorf("the voters are %v", voters)
		}
	})
}

// Six hours of 100 writes a second of 2 KB, each in a batch of its own.
func TestBacklogTakesLittleMemory(t *testing.T) {
	const writes, size = 6 * 3600 * 100, 2000
	c, recs := committer{term: &Term{}}, make([]record.Record, 1)
	c.term.cfg.complete()
	for c.ledger.assigned < writes {
		c.ledger.assigned++
		b := &batch{records: recs, last: c.ledger.assigned, bytes: size, encoded: size, count: 1}
		c.unlogged, c.unloggedB = append(c.unlogged, b), c.unloggedB+size
		c.evict(b)
	}
	held, count := 0, 0
	for _, b := range c.unlogged {
		held, count = held+size*len(b.records), count+b.count
	}
	if held > 20<<20 || len(c.unlogged) > 12_000 || count != writes {
		t.Errorf("%d batches hold %d bytes, and stand for %d records", len(c.unlogged), held, count)
	}
}

func TestReservationExtendsAnOutage(t *testing.T) {
	if testing.Short() {
		t.Skip("stores 100,000 records")
	}
	testutil.Bubble(t, func(t *testing.T) {
		_, m, _ := inOutage(t)
		if err := m.putMany(registry.MostAheadByQuorum + 1); err != nil {
			t.Fatal(err)
		}
	})
}

func TestRequestsDuringAnOutage(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		_, m, _ := inOutage(t)
		if _, err := m.term.GrantLease(within(t), &pb.LeaseGrantRequest{TTL: 600}); err != nil {
			t.Errorf("the cluster's first lease: %v", err)
		}
		rev := m.mustCreate("k", "v")
		if left := m.term.cfg.Metrics.secondsLeft(); !math.IsInf(left, 1) {
			t.Errorf("%v s are left before an upload is due", left)
		}
		time.Sleep(time.Minute)
		if left, b := m.term.cfg.Metrics.secondsLeft(), m.term.cfg.Metrics.backlog(); left < 3600 || math.IsInf(left, 1) || b.Age != time.Minute {
			t.Errorf("%v s are left with %+v", left, b)
		}
		if err := m.term.Compact(t.Context(), rev); !errors.Is(err, errBacklog) {
			t.Errorf("a compaction: %v", err)
		}
		if err := m.term.HandOver(within(t), ""); !errors.Is(err, errBacklog) {
			t.Errorf("a hand-over: %v", err)
		}
		m.mustCreate("afterwards", "v")
		makeUsers(t, m)
	})
}

func TestTimeLeft(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		revisions, room int64
		want            time.Duration
	}{
		{500, math.MaxInt64, 5 * time.Hour}, {500, 20_000, 2 * time.Hour}, {-1, 20_000, 0}, {500, -1, 0},
		{math.MaxInt64, math.MaxInt64, 365 * 24 * time.Hour},
	} {
		b := backlogState{revisions: 100, bytes: 8000, since: now.Add(-time.Hour), revisionsLeft: c.revisions}
		if got := b.timeLeft(now, c.room); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
