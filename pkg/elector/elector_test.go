package elector

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
)

func TestFirstElection(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bed) {
		n := b.add("node-1")
		e := b.elector("e1")
		if got := b.awaitPrimary(n); got != 1 {
			t.Errorf("active in epoch %d, expected 1", got)
		}
		c := b.cluster()
		if c.Epoch != 1 || c.Primary.NodeID != "node-1" || c.ElectorTerm != 1 || c.Durability.Quorum != -1 {
			t.Errorf("cluster.json: %+v", c)
		}
		b.await("a lease", func() bool { return time.Now().Before(n.leaseEnd) })
		r, err := (&electionService{e: e.Elector}).ListMembers(context.Background(), &peerpb.ListMembersRequest{})
		if err != nil || len(r.Members) != 1 || r.Members[0].MemberId == 0 || r.Members[0].ClientUrls[0] != "https://node-1:2378" {
			t.Errorf("members: %v, %v", r, err)
		}
		time.Sleep(time.Hour)
		if c := b.cluster(); c.Epoch != 1 {
			t.Errorf("an hour later the epoch is %d", c.Epoch)
		}
		e.stop(t)
	})
}

// refusing returns a store that counts requests, and fails them with a permanent error while refuse is set.
func refusing(s objectstore.Store) (f *fault.Store, refuse *atomic.Bool, requests *atomic.Int64) {
	refuse, requests = &atomic.Bool{}, &atomic.Int64{}
	return fault.New(s, fault.If(func(*fault.Request) bool {
		requests.Add(1)
		return refuse.Load()
	}, fault.Fail(objectstore.ErrPermanent))), refuse, requests
}

// An elector that is denied access at startup exits with an error.
func TestRefusedAtTheStart(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bed) {
		b.add("node-1")
		f, refuse, _ := refusing(b.store)
		refuse.Store(true)
		e := b.elector("e1", func(o *Options) { o.Store = f })
		if err := <-e.done; !errors.Is(err, objectstore.ErrPermanent) {
			t.Errorf("ended with %v", err)
		}
	})
}

// A running elector, leader or standby, survives being denied access. It reports the error, retries slowly, and
// recovers when access returns.
func TestRefusedAtWork(t *testing.T) {
	for _, isLeader := range []bool{true, false} {
		inBubble(t, func(t *testing.T, b *bed) {
			n := b.add("node-1")
			f, refuse, requests := refusing(b.store)
			mine := func(o *Options) { o.Store = f }
			var e, other *process
			if isLeader {
				e = b.elector("e1", mine)
				b.awaitPrimary(n)
			} else {
				other = b.elector("e2")
				b.awaitPrimary(n)
				e = b.elector("e1", mine)
			}
			time.Sleep(time.Minute)
			if err := e.Blocked(); err != nil {
				t.Errorf("held before: %v", err)
			}
			refuse.Store(true)
			time.Sleep(3 * time.Minute) // it polls rarely in a stable cluster
			if err := e.Blocked(); !errors.Is(err, objectstore.ErrPermanent) || e.IsLeader() {
				t.Errorf("leading: %t, held: %v", e.IsLeader(), err)
			}
			before := requests.Load()
			time.Sleep(time.Minute)
			if n := requests.Load() - before; n > 2*int64(time.Minute/refusedPause) {
				t.Errorf("%d requests in a minute of refusals", n)
			}
			refuse.Store(false)
			time.Sleep(time.Minute)
			if err := e.Blocked(); err != nil || e.IsLeader() != isLeader {
				t.Errorf("afterwards: leading: %t, held: %v", e.IsLeader(), err)
			}
			e.stop(t)
			if other != nil {
				other.stop(t)
			}
		})
	}
}

// A node that stops with the leading elector is deregistered before the elector ends.
func TestSeeOut(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bed) {
		n1, n2, n3 := b.three()
		e := b.elector("e1")
		b.awaitPrimary(n1)
		time.Sleep(time.Minute)
		n2.set(func() { n2.leaving = true })
		synctest.Wait()
		time.Sleep(time.Second) // a heartbeat
		begun := time.Now()
		n2.stop()
		e.AwaitDeregistration(t.Context(), n2.id)
		if took := time.Since(begun); took >= deregistrationWait {
			t.Errorf("it took %v", took)
		}
		if b.registered(n2.id) {
			t.Error("still registered")
		}
		if c := b.cluster(); len(c.Durability.Voters) != 2 {
			t.Errorf("voters: %v", c.Durability.Voters)
		}

		n3.stop() // no graceful shutdown, so it may come back
		begun = time.Now()
		e.AwaitDeregistration(t.Context(), n3.id)
		if took := time.Since(begun); took != deregistrationWait {
			t.Errorf("waited %v for one who may come back", took)
		}
		begun = time.Now()
		e.AwaitDeregistration(t.Context(), "nobody")
		if took := time.Since(begun); took != 0 {
			t.Errorf("waited %v for nobody", took)
		}
		e.stop(t)
		e.AwaitDeregistration(t.Context(), n1.id) // not leading
		if took := time.Since(begun); took > time.Second {
			t.Errorf("waited %v without leading", took)
		}
	})
}
