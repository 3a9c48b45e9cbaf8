package primary

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/record"
)

func handOverWithin(t *testing.T, m *machine, successor string, d time.Duration) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	return m.term.HandOver(ctx, successor)
}

// After a hand-over the successor and the log have every record, the mode lets any node be elected, and the old Primary
// is still a voter.
func TestHandOver(t *testing.T) {
	for _, successor := range []string{"", ref(1).NodeID, ref(2).NodeID} {
		testutil.Bubble(t, func(t *testing.T) {
			w, m, a, b := inQuorum(t)
			rev := m.mustCreate("k", "v")
			if u := m.term.Unflushed(); u.Revisions != 1 || u.Bytes <= 0 || u.Age <= 0 {
				t.Errorf("%+v", u)
			}
			time.Sleep(3 * time.Second)
			if u := m.term.Unflushed(); u.Age < 3*time.Second || u.Age > 4*time.Second {
				t.Errorf("%+v", u)
			}
			if err := handOverWithin(t, m, successor, time.Second); err != nil {
				t.Fatal(err)
			}
			if log := w.logged(); log[len(log)-1].Revision != rev || !errors.Is(m.term.Err(), ErrStopped) {
				t.Fatalf("the log ends at %d, acknowledged is %d; %v", log[len(log)-1].Revision, rev, m.term.Err())
			}
			if successor == ref(1).NodeID && a.got != rev || successor == ref(2).NodeID && b.got != rev {
				t.Errorf("%s: they hold %d and %d, not %d", successor, a.got, b.got, rev)
			}
			if d := w.rule(); d.Mode != registry.ModeObjectStorage || !slices.Contains(d.Voters, m.term.cfg.Self) || len(d.Voters) != 3 {
				t.Error(d)
			}
			if _, err := create(t.Context(), m.term, "late", "v"); !errors.Is(err, ErrDraining) && !errors.Is(err, ErrNotPrimary) {
				t.Error(err)
			}
			if err := m.term.HandOver(t.Context(), successor); !errors.Is(err, ErrNotPrimary) {
				t.Error(err)
			}
			if u := m.term.Unflushed(); u != (Unflushed{}) {
				t.Errorf("%+v", u)
			}
		})
	}
}

// Without a quorum, any replica that has caught up may take over, even if it is not a voter.
func TestHandOverWithoutQuorum(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		m := w.machine("p")
		m.mustStart()
		if err := handOverWithin(t, m, "", time.Second); !errors.Is(err, ErrNoSuccessor) {
			t.Error(err)
		}
		a := m.follow(ref(1))
		rev := m.mustCreate("k", "v")
		synctest.Wait()
		if err := handOverWithin(t, m, a.ref.NodeID, time.Second); err != nil || a.got != rev {
			t.Error(err, a.got, rev)
		}
	})
}

// The wait for a lagging successor ends with ctx. The term continues, and acks still commit.
func TestHandOverToOneBehind(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w, m, a, _ := inQuorum(t)
		a.mute(true)
		m.mustCreate("k", "v")
		if err := handOverWithin(t, m, a.ref.NodeID, time.Second); !errors.Is(err, ErrSuccessorBehind) || !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		m.mustCreate("k2", "v")
		a.mute(false)
		w.awaitMode(registry.ModeQuorum)
		m.mustCreate("k3", "v")
		if err := handOverWithin(t, m, a.ref.NodeID, time.Second); err != nil {
			t.Fatal(err)
		}
	})
}

func TestHandOverRefused(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		_, m, a, b := inQuorum(t)
		rule := m.w.rule()
		for _, successor := range []string{"nobody", m.id} {
			if err := handOverWithin(t, m, successor, time.Second); !errors.Is(err, ErrSuccessorUnhealthy) {
				t.Errorf("%s: %v", successor, err)
			}
		}
		// A replica that isn't a voter yet may lack committed writes.
		c := m.follow(ref(3))
		synctest.Wait()
		if err := handOverWithin(t, m, c.ref.NodeID, time.Second); !errors.Is(err, ErrSuccessorUnhealthy) {
			t.Error(err)
		}
		a.gone()
		if err := handOverWithin(t, m, a.ref.NodeID, time.Second); !errors.Is(err, ErrSuccessorUnhealthy) {
			t.Error(err)
		}
		m.mustCreate("k", "v")
		c.gone() // or it would become a voter
		// Leave time for a swap, but not for dropping the silent voter. Replica b must stay
		// until then, because a Primary without a quorum drops missing voters at once.
		time.Sleep(silenceLimit - livenessCheckInterval)
		if now := m.w.rule(); !slices.Equal(rule.Voters, now.Voters) {
			t.Error(now)
		}
		b.gone()
		if err := handOverWithin(t, m, "", time.Second); !errors.Is(err, ErrNoSuccessor) {
			t.Error(err)
		}
		m.mustCreate("k2", "v")
	})
}

// An outage of object storage fails the hand-over, but doesn't end the term.
func TestHandOverWithStorageUnavailable(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w, m, _, _ := inQuorum(t)
		m.mustCreate("k", "v")
		m.net.Inject(chunkPuts)
		if err := handOverWithin(t, m, "", time.Second); !errors.Is(err, ErrNotFlushed) {
			t.Fatal(err)
		}
		m.net.Heal()
		w.awaitMode(registry.ModeQuorum)
		m.mustCreate("k2", "v")
	})
}

// A write that is stuck in object storage blocks the hand-over. The error reports that, and the term continues.
func TestHandOverBehindAWrite(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		m := w.machine("p")
		m.mustStart()
		m.follow(ref(1))
		synctest.Wait()
		m.net.Inject(chunkPuts)
		wrote := make(chan error, 1)
		go func() { _, err := create(t.Context(), m.term, "k", "v"); wrote <- err }()
		synctest.Wait()
		err := handOverWithin(t, m, "", time.Second)
		if !errors.Is(err, ErrNotFlushed) || !errors.Is(err, context.DeadlineExceeded) || m.term.Err() != nil {
			t.Fatal(err, m.term.Err())
		}
		m.net.Heal()
		if err := <-wrote; err != nil {
			t.Error(err)
		}
		m.mustCreate("k2", "v")
	})
}

// A cluster.json that can't be written ends the attempt as well.
func TestHandOverWithoutClusterJSON(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w, m, _, _ := inQuorum(t)
		m.mustCreate("k", "v")
		w.set(func() { w.onSwap = func(registry.Durability) error { return objectstore.ErrUnavailable } })
		if err := handOverWithin(t, m, "", time.Second); !errors.Is(err, ErrNotFlushed) {
			t.Fatal(err)
		}
		w.set(func() { w.onSwap = nil })
		m.mustCreate("k2", "v")
	})
}

// A term that can't be confirmed still hands over if everything is in the object log. A deposed term does not.
func TestHandOverUnconfirmed(t *testing.T) {
	for denial, want := range map[error]error{objectstore.ErrUnavailable: nil, ErrDeposed: ErrNotPrimary} {
		testutil.Bubble(t, func(t *testing.T) {
			w := newWorld(t)
			m := w.machine("p")
			m.mustStart()
			m.follow(ref(1))
			m.mustCreate("k", "v")
			synctest.Wait()
			m.deny(denial)
			if err := handOverWithin(t, m, "", time.Second); !errors.Is(err, want) || m.term.Err() == nil {
				t.Errorf("%v: %v; %v", denial, err, m.term.Err())
			}
		})
	}
}

// After a withdrawn hand-over, acks commit and batches are pipelined as before, even while object storage is
// unavailable.
func TestAcksContinueAfterHandOver(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w, m, a, b := inQuorum(t)
		rev := m.mustCreate("k", "v")
		m.net.Inject(chunkPuts)
		if err := handOverWithin(t, m, "", time.Second); !errors.Is(err, ErrNotFlushed) {
			t.Fatal(err)
		}
		a.mute(true)
		b.mute(true)
		done := make(chan error, 6)
		for i, sent := range []record.Revision{1, 2, 2, 2, 2, 6} { // see shouldSubmit
			go func() { _, err := create(t.Context(), m.term, fmt.Sprint("k", i), "v"); done <- err }()
			synctest.Wait()
			if a.got != rev+sent {
				t.Errorf("write %d: revision %d was sent, not %d", i, a.got, rev+sent)
			}
		}
		a.mute(false)
		b.mute(false)
		for range cap(done) {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
		m.net.Heal()
		// Other reasons to fall back still take effect.
		a.gone()
		b.gone()
		w.awaitMode(registry.ModeObjectStorage)
	})
}

// A term that ends for another reason doesn't count as handed over.
func TestHandOverOfDeposed(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		_, m, _, _ := inQuorum(t)
		m.mustCreate("k", "v")
		release := make(chan struct{})
		m.net.Inject(fault.Once(fault.Puts("chunks/"), fault.Hold(release)))
		done := make(chan error, 1)
		go func() { done <- m.term.HandOver(within(t), "") }()
		synctest.Wait()
		if err := m.term.HandOver(t.Context(), ""); !errors.Is(err, ErrBusy) {
			t.Error(err)
		}
		if _, err := create(t.Context(), m.term, "late", "v"); !errors.Is(err, ErrDraining) {
			t.Error(err)
		}
		m.term.End(ErrDeposed)
		close(release)
		if err := <-done; !errors.Is(err, ErrNotPrimary) || !errors.Is(err, ErrDeposed) {
			t.Error(err)
		}
	})
}

// A stopping node withdraws a stuck hand-over, and drains.
func TestDrainAfterHandOver(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w, m, a, b := inQuorum(t)
		a.mute(true)
		b.mute(true)
		synctest.Wait()
		ctx, stop := context.WithCancel(t.Context())
		handed, drained := make(chan error, 1), make(chan error, 1)
		m.net.Inject(chunkPuts)
		go func() { _, _ = create(t.Context(), m.term, "k", "v") }()
		synctest.Wait()
		go func() { handed <- m.term.HandOver(ctx, "") }()
		synctest.Wait()
		go func() { drained <- m.term.Drain(within(t)) }()
		synctest.Wait()
		stop()
		m.net.Heal()
		if err := <-handed; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		if err := <-drained; err != nil || !errors.Is(m.term.Err(), ErrStopped) {
			t.Error(err, m.term.Err())
		}
		if d := w.rule(); d.Mode != registry.ModeObjectStorage {
			t.Error(d)
		}
	})
}

// The test covers every combination of replica state, mode and voter status.
func TestMayInheritExhaustively(t *testing.T) {
	bools := []bool{false, true}
	for _, mode := range []registry.Mode{registry.ModeQuorum, registry.ModeObjectStorage} {
		for _, voter := range bools {
			for _, caught := range bools {
				for _, connected := range bools {
					for _, healthy := range bools {
						f := Replica{Ref: ref(1), Connected: connected, Healthy: healthy}
						s := ruleInputs{self: ref(0), caught: map[registry.NodeRef]bool{ref(1): caught}}
						d := registry.Durability{Mode: mode, Voters: []registry.NodeRef{ref(0)}}
						if voter {
							d.Voters = append(d.Voters, ref(1))
						}
						want := caught && connected && healthy && (voter || mode == registry.ModeObjectStorage)
						if got := s.mayInherit(f, d); got != want {
							t.Errorf("mode %s, voter %t, caught up %t, connected %t, healthy %t: %t", mode, voter, caught, connected, healthy, got)
						}
					}
				}
			}
		}
	}
}

// A hand-over with a long backlog probes the bucket. If the probe's deletion hangs, reads are served meanwhile, and the
// hand-over doesn't also wait for the probe of an earlier swap.
func TestHandOverWithSlowDeletions(t *testing.T) {
	for _, afterDrop := range []bool{false, true} {
		t.Run(fmt.Sprint("afterDrop=", afterDrop), func(t *testing.T) {
			testutil.Bubble(t, func(t *testing.T) {
				w, m, _, b := inQuorum(t)
				time.Sleep(10 * time.Second)
				m.net.Inject(fault.If(fault.Ops("probe/", "delete"), fault.Hold(nil)))
				m.net.Inject(fault.If(fault.Ops("chunks/", "put"), fault.Hold(nil)))
				for i := range 6 {
					m.mustCreate(fmt.Sprint("big", i), strings.Repeat("x", 1<<20))
				}
				if afterDrop {
					b.gone()
					for len(w.rule().Voters) > 2 {
						time.Sleep(10 * time.Millisecond)
					}
				}
				done := make(chan error, 1)
				began := time.Now()
				go func() { done <- m.term.HandOver(within(t), "") }()
				time.Sleep(time.Second)
				if _, _, _, err := m.read(t.Context(), "k"); err != nil {
					t.Errorf("a read during the deletion: %v", err)
				}
				if err := <-done; err != nil || time.Since(began) > 3*time.Second {
					t.Errorf("the hand-over took %v, want one deletion's timeout: %v", time.Since(began), err)
				}
			})
		})
	}
}
