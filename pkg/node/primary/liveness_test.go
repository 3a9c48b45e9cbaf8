package primary

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestSilence(t *testing.T) {
	const sent = 100
	for name, c := range map[string]struct {
		state  func(second int) Replica
		silent bool
	}{
		"has everything":     {func(int) Replica { return Replica{Healthy: true, Receipt: sent} }, false},
		"behind, and moves":  {func(s int) Replica { return Replica{Healthy: true, Receipt: record.Revision(1 + s/2)} }, false},
		"heard now and then": {func(s int) Replica { return Replica{Healthy: s%3 == 0, Receipt: sent} }, false},
		"behind, and stuck":  {func(int) Replica { return Replica{Healthy: true, Receipt: 1} }, true},
		"unheard":            {func(s int) Replica { return Replica{Healthy: s == 0, Receipt: sent} }, true},
	} {
		var n nodeLiveness
		for s := range 10 {
			if got, want := n.observe(c.state(s), sent, time.Unix(int64(s), 0)), c.silent && s >= 4; got != want {
				t.Errorf("%s: silent is %t after %d s", name, got, s)
			}
		}
	}
}

func TestProbation(t *testing.T) {
	for drops, want := range map[int]time.Duration{0: 0, 1: 0, 2: 2 * time.Second, 3: 4 * time.Second, 7: time.Minute, 1000: time.Minute} {
		if got := probation(drops); got != want {
			t.Errorf("after %d drops: %v, want %v", drops, got, want)
		}
	}
}

// wantRule fails unless cluster.json has the mode, and the Primary and the others as its voters.
func (m *machine) wantRule(mode registry.Mode, others ...*fakeFollower) {
	m.w.t.Helper()
	synctest.Wait()
	want := []registry.NodeRef{m.term.cfg.Self}
	for _, p := range others {
		want = append(want, p.ref)
	}
	if d := m.w.rule(); d.Mode != mode || len(d.Voters) != len(want) || len(quorum.Missing(d, want)) > 0 {
		m.w.t.Fatalf("the rule is %+v, want mode %s with %v", d, mode, want)
	}
}

// keepWriting writes until the test ends, and fails if a write takes longer than limit.
func (m *machine) keepWriting(pause, limit time.Duration) {
	t := m.w.t
	var writer sync.WaitGroup
	t.Cleanup(writer.Wait)
	writer.Go(func() {
		for i := 0; t.Context().Err() == nil; i++ {
			ctx, cancel := context.WithTimeout(context.Background(), limit)
			_, err := create(ctx, m.term, fmt.Sprint("k", i), "v")
			if cancel(); err != nil {
				t.Errorf("write %d: %v", i, err)
				return
			}
			time.Sleep(pause)
		}
	})
}

func TestVotersAreTheNodesThatAnswer(t *testing.T) {
	for _, busy := range []bool{false, true} {
		testutil.Bubble(t, func(t *testing.T) {
			_, m, a, b := inQuorum(t)
			m.net.Inject(fault.Hook(func(*fault.Request) { time.Sleep(200 * time.Millisecond) })) // acks are always ahead of the object log
			if busy {
				m.keepWriting(50*time.Millisecond, 2*time.Second)
			}
			b.gone()
			time.Sleep(2 * time.Second)
			m.wantRule(registry.ModeQuorum, a, b)
			time.Sleep(3 * time.Second)
			m.wantRule(registry.ModeQuorum, a)
			a.mute(true)
			time.Sleep(5 * time.Second)
			m.wantRule(registry.ModeObjectStorage)
		})
	}
}

func TestLosingReplicaAndBucketStopsNoWrite(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w, m, a, b := inQuorum(t)
		b.gone()
		m.net.Inject(fault.Fail(objectstore.ErrUnavailable))
		w.set(func() { w.onSwap = func(registry.Durability) error { return registry.ErrUnknownOutcome } })
		time.Sleep(10 * time.Second) // idle: nothing waits for the object log, so only the probe holds the swap back
		for i := range 30 {
			began := time.Now()
			if m.mustCreate(fmt.Sprint("outage", i), "v"); time.Since(began) > time.Millisecond {
				t.Errorf("write %d took %v", i, time.Since(began))
			}
			time.Sleep(time.Second)
		}
		m.wantRule(registry.ModeQuorum, a, b)
		m.keepWriting(time.Second, 2*shortestSwapWindow) // once the bucket is back, a write may wait for the swap
		w.set(func() { w.onSwap = nil })
		m.net.Heal()
		time.Sleep(6 * time.Second)
		m.wantRule(registry.ModeQuorum, a)
	})
}

// Such a store refuses to delete the probe for a second. The swap must not wait for that.
func TestDropWithOneWriteASecond(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		_, m, a, b := inQuorum(t)
		time.Sleep(10 * time.Second) // idle, so that only a probe opens the window
		m.net.Inject(fault.OneWriteASecond())
		b.gone()
		time.Sleep(silenceLimit + livenessCheckInterval + 100*time.Millisecond)
		m.wantRule(registry.ModeQuorum, a)
		time.Sleep(2 * time.Second)
		if left, err := m.net.List(t.Context(), "probe/", "", 0); err != nil || len(left.Objects) > 0 {
			t.Errorf("the probe has left %v, %v", left.Objects, err)
		}
	})
}

// The remaining voter and the uploads both take longer than the shortest window. The removal then needs the longer
// window that follows a throttled deletion of the probe.
func TestSlowRemovalWithOneWriteASecond(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		_, m, a, b := inQuorum(t)
		throttle := fault.OneWriteASecond()
		m.net.Inject(func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
			if r.Op == "put" && strings.HasPrefix(r.Key, "chunks/") {
				time.Sleep(1500 * time.Millisecond)
			}
			return throttle(ctx, r, next)
		})
		b.ackLate(t, 1300*time.Millisecond)
		m.keepWriting(130*time.Millisecond, 10*time.Second)
		time.Sleep(5 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		if err := m.term.RemoveVoter(ctx, a.ref); err != nil {
			t.Error(err)
		}
	})
}

// The bucket fails after a voter was dropped, while the probe's deletion is still throttled. The end of that deletion
// must not admit a second swap, which would go into the outage.
func TestProbeAdmitsOneSwap(t *testing.T) {
	for blip := 250 * time.Millisecond; blip < 8*time.Second; blip += time.Second {
		t.Run(blip.String(), func(t *testing.T) {
			testutil.Bubble(t, func(t *testing.T) {
				w, m, a, b := inQuorum(t)
				time.Sleep(10 * time.Second) // idle, so that only a probe opens the window
				m.net.Inject(fault.OneWriteASecond())
				dropped := make(chan struct{})
				noteDrop := sync.OnceFunc(func() { close(dropped) })
				w.set(func() { w.onSwap = func(registry.Durability) error { noteDrop(); return nil } })
				b.gone()
				<-dropped
				time.Sleep(100 * time.Millisecond)
				m.net.Heal()
				m.net.Inject(fault.Fail(objectstore.ErrUnavailable))
				defer m.net.Heal()
				w.set(func() { w.onSwap = func(registry.Durability) error { return registry.ErrUnknownOutcome } })
				defer w.set(func() { w.onSwap = nil })

				time.Sleep(blip)
				a.gone()
				time.Sleep(300 * time.Millisecond)
				m.follow(a.ref)
				time.Sleep(15 * time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if _, err := create(ctx, m.term, "k", "v"); err != nil {
					t.Errorf("a write in the outage, with two healthy voters: %v", err)
				}
			})
		})
	}
}

// ackLate makes the replica acknowledge each record only after lag, until the test ends.
func (p *fakeFollower) ackLate(t *testing.T, lag time.Duration) {
	const tick = 50 * time.Millisecond
	p.mute(true)
	go func() {
		var received []record.Revision // one for each tick of the lag
		for wait.For(t.Context(), tick) == nil {
			p.mu.Lock()
			received = append(received, p.got)
			r := &peerpb.Receipt{
				Incarnation: p.ref.Incarnation, Epoch: int64(p.epoch), Stream: p.stream, Round: p.round,
				Revision: int64(received[0]),
			}
			p.mu.Unlock()
			if len(received) > int(lag/tick) {
				received = received[1:]
			}
			select {
			case p.say <- &peerpb.FollowRequest{Message: &peerpb.FollowRequest_Receipt{Receipt: r}}:
			default:
			}
		}
	}()
}

func TestQuorumOutlastsARefusal(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		_, m, _, _ := inQuorum(t)
		for _, refused := range []time.Duration{30 * time.Second, 10 * time.Minute} {
			m.net.Inject(fault.Fail(objectstore.ErrPermanent))
			m.mustCreate(refused.String(), "v")
			time.Sleep(refused)
			m.net.Heal()
			time.Sleep(5 * time.Second)
			if m.term.Err() != nil || m.term.Unflushed().Revisions > 0 {
				t.Errorf("after a refusal of %v: %v, %+v", refused, m.term.Err(), m.term.Unflushed())
			}
		}
	})
}

// As in a rolling restart: the only other voter goes just before the next node would have become one.
func TestVoterLeavesWhileAnotherJoins(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		_, m, a, b := inQuorum(t)
		b.gone()
		time.Sleep(10 * time.Second)
		m.keepWriting(100*time.Millisecond, 100*time.Millisecond)
		b = m.follow(b.ref)
		time.Sleep(voterDebounce / 2)
		a.gone()
		time.Sleep(5 * time.Second)
		m.wantRule(registry.ModeQuorum, b)
	})
}

func TestFlappingCausesFewSwaps(t *testing.T) {
	for _, others := range []bool{true, false} {
		testutil.Bubble(t, func(t *testing.T) {
			w, m, a, b := inQuorum(t)
			if !others {
				a.gone()
			}
			for range 60 { // ten minutes
				b.gone()
				time.Sleep(5 * time.Second)
				b = m.follow(b.ref)
				time.Sleep(5 * time.Second)
			}
			w.set(func() {
				if len(w.history) > 24 {
					t.Errorf("%d swaps for 60 flaps", len(w.history))
				}
			})
			time.Sleep(longestProbation)
			if !votes(w.rule(), b.ref) {
				t.Error("the node has stopped flapping, and has no vote")
			}
		})
	}
}

// The three nodes on the other side of a partition can elect a Primary only in mode object-storage.
func TestMinorityWaitsBeforeItBecomesAQuorum(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		_, m, a, b := inQuorum(t)
		cut := []*fakeFollower{b, m.follow(ref(3)), m.follow(ref(4))}
		time.Sleep(3 * time.Second)
		for _, p := range cut {
			p.mute(true)
		}
		time.Sleep(25 * time.Second)
		m.wantRule(registry.ModeObjectStorage, a)
		time.Sleep(15 * time.Second)
		m.wantRule(registry.ModeQuorum, a)
	})
}

func TestPastMachinesAreForgotten(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		_, m, _, b := inQuorum(t)
		a := replicaLiveness{nodes: map[registry.NodeRef]*nodeLiveness{}}
		for i := range 50 {
			b.gone()
			a.dropped(b.ref, time.Now())
			b = m.follow(ref(3 + i))
			time.Sleep(10 * time.Second)
			a.observe(m.term.Feed().Replicas(), nil, 1, time.Now())
		}
		if n := len(m.term.Feed().Replicas()); n > 10 || len(a.nodes) > 22 {
			t.Errorf("the feed knows %d nodes, and followerLiveness %d", n, len(a.nodes))
		}
	})
}
