package elector

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// stepDown simulates a requested step-down of n, with all nodes caught up.
func (n *modelNode) stepDown(to string) {
	n.set(func() {
		n.steppedDown = &peerpb.Resignation{Epoch: n.served, Successor: to}
		n.primary, n.leaseEnd = replica, time.Time{}
		for _, other := range n.b.nodes {
			other.tail = n.tail
		}
	})
}

// The hinted node is elected. Without a name, any node but the old Primary is, although that would otherwise win the
// tie. The election doesn't wait for a lease.
func TestSteppedDownPrimary(t *testing.T) {
	for _, to := range []string{"", "node-2", "node-3"} {
		inBubble(t, func(t *testing.T, b *bed) {
			n1, _, _ := b.three()
			e := b.elector("e1")
			b.awaitPrimary(n1)
			time.Sleep(time.Minute)
			n1.set(func() { n1.startTime = time.Now().UnixNano() }) // the latest
			began := time.Now()
			n1.stepDown(to)
			got := b.awaitActiveAbove(2)
			if got == n1 || to != "" && got.id != to {
				t.Errorf("wished for %q: chose %s", to, got.id)
			}
			if d := time.Since(began); d > time.Second {
				t.Errorf("it took %v", d)
			}
			time.Sleep(time.Minute)
			if c := b.cluster(); c.Primary.NodeID != got.id {
				t.Errorf("then chose %v", c.Primary)
			}
			// A hint expires with the next term. That term's Primary now dies, with all nodes caught up.
			b.mu.Lock()
			for _, n := range b.nodes {
				n.tail = got.tail
			}
			b.mu.Unlock()
			got.kill()
			if next := b.awaitActiveAbove(3); next != n1 {
				t.Errorf("chose %s, not the one that started last", next.id)
			}
			e.stop(t)
		})
	}
}

// inStorageMode is a cluster without voters, as after a hand-over: any promise is enough.
func (b *bed) inStorageMode() (n1, n2, n3 *modelNode, e *process) {
	n1 = b.add("node-1")
	e = b.elector("e1")
	b.awaitPrimary(n1)
	n2, n3 = b.add("node-2"), b.add("node-3")
	time.Sleep(time.Minute)
	return n1, n2, n3, e
}

// The election waits for slow successors, although the old Primary's quick answer would be enough.
func TestHintedIsSlow(t *testing.T) {
	for _, to := range []string{"", "node-2"} {
		for _, call := range []string{"state", "promise"} {
			inBubble(t, func(t *testing.T, b *bed) {
				n1 := b.add("node-1")
				e := b.elector("e1", func(o *Options) {
					o.Dialer = &dialer{b: b, fault: func(c string) error {
						if c == call+" node-2" || c == call+" node-3" && to == "" {
							time.Sleep(3 * lateGrace)
						}
						return nil
					}}
				})
				b.awaitPrimary(n1)
				b.add("node-2")
				b.add("node-3")
				time.Sleep(time.Minute)
				n1.stepDown(to)
				if got := b.awaitActiveAbove(1); got == n1 || to != "" && got.id != to {
					t.Errorf("wished for %q, slow to %s: chose %s", to, call, got.id)
				}
				e.stop(t)
			})
		}
	}
}

// A hint for a lagging node is ignored.
func TestHintForOneBehind(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bed) {
		n1, n2, n3, e := b.inStorageMode()
		n1.stepDown("node-2")
		n2.set(func() { n2.tail.Revision-- })
		if got := b.awaitActiveAbove(1); got != n3 {
			t.Errorf("chose %s", got.id)
		}
		e.stop(t)
	})
}

// A lone node is re-elected immediately, whatever its hint was.
func TestSteppedDownAndAlone(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bed) {
		n1, n2, n3, e := b.inStorageMode()
		n2.kill()
		n3.kill()
		time.Sleep(5 * time.Second)
		n1.stepDown("node-2")
		began := time.Now()
		if got := b.awaitActiveAbove(1); got != n1 {
			t.Errorf("chose %s", got.id)
		}
		if d := time.Since(began); d > time.Second {
			t.Errorf("nobody was Primary for %v", d)
		}
		e.stop(t)
	})
}

// A hinted node that promises but never starts its term is elected at most hintEpochs times.
func TestHintedNeverBegins(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bed) {
		n1, n2, n3, e := b.inStorageMode()
		n2.set(func() { n2.deaf = true })
		n1.set(func() { n1.startTime = time.Now().UnixNano() })
		epoch := int64(b.cluster().Epoch)
		n1.stepDown("node-2")
		if got := b.awaitActiveAbove(epoch); got == n2 || int64(b.cluster().Epoch) > epoch+hintEpochs+1 {
			t.Errorf("chose %s in epoch %d, resigned in %d", got.id, b.cluster().Epoch, epoch)
		}
		_ = n3
		e.stop(t)
	})
}
