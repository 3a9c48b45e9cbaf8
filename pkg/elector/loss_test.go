package elector

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestMayAcceptLoss(t *testing.T) {
	x, other := registry.NodeRef{NodeID: "x", Incarnation: "1"}, registry.NodeRef{NodeID: "x", Incarnation: "2"}
	t0 := time.Unix(1000, 0)
	for _, wait := range []time.Duration{0, time.Minute} {
		for _, missing := range []registry.NodeRef{{}, x, other} {
			for _, gone := range []time.Duration{0, time.Minute - 1, time.Minute, time.Hour} {
				l := &registry.Local{Node: x, AcceptLossAfter: wait}
				got := mayAcceptLoss(l, absence{node: missing, since: t0}, t0.Add(gone))
				if want := wait > 0 && missing == x && gone >= wait; got != want {
					t.Errorf("after %v, missing %v for %v: %t", wait, missing, gone, got)
				}
			}
		}
	}
	if mayAcceptLoss(nil, absence{}, t0) {
		t.Error("no window, and a loss")
	}
}

// lostAlone is a Primary that acknowledges from its own disk, with another node that follows it. The Primary is killed.
func (b *bed) lostAlone(wait time.Duration, change ...func(*Options)) (gone, other *modelNode, e *process) {
	b.t.Helper()
	gone = b.add("node-1")
	b.quorum(gone)
	if _, err := b.reg.UpdateCluster(b.t.Context(), func(c *registry.Cluster) error {
		c.Durability.Quorum = 0
		c.Durability.Local = &registry.Local{Node: gone.ref(), Epoch: 1, Window: 5 * time.Second, AcceptLossAfter: wait}
		return nil
	}); err != nil {
		b.t.Fatal(err)
	}
	e = b.elector("e1", change...)
	b.awaitPrimary(gone)
	other = b.add("node-2")
	time.Sleep(time.Minute)
	gone.kill()
	return gone, other, e
}

// TestNobodyAcceptsALossAlone: without the operator's word no other node is elected, nor this one with a new disk.
func TestNobodyAcceptsALossAlone(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bed) {
		var l logs
		gone, _, e := b.lostAlone(0, l.logger)
		before := b.cluster()
		time.Sleep(10 * time.Minute)
		gone.wipe()
		gone.start()
		time.Sleep(10 * time.Minute)
		if c := b.cluster(); c.Epoch != before.Epoch {
			t.Errorf("epoch %d, %+v", c.Epoch, c.Durability)
		}
		if !strings.Contains(l.String(), "bring it back with that disk") || !strings.Contains(l.String(), "netsyctl cluster recover") {
			t.Errorf("the log doesn't say what to do:\n%s", l.String())
		}
		e.stop(t)
	})
}

// TestElectorAcceptsTheLoss: after the time that the operator set, not before, any node may be elected. cluster.json still
// tells the next Primary that writes may be missing.
func TestElectorAcceptsTheLoss(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bed) {
		gone, other, e := b.lostAlone(time.Minute)
		at := time.Now()
		b.awaitActiveAbove(b.termOf(gone))
		if d := time.Since(at); d < time.Minute || d > 70*time.Second {
			t.Errorf("elected after %v", d)
		}
		c := b.cluster()
		if c.Primary != other.ref() || c.Durability.Mode != registry.ModeObjectStorage {
			t.Errorf("%s, %+v", c.Primary, c.Durability)
		}
		if l, ok := c.Durability.Missing(c.Primary, record.Pos{Epoch: 1, Revision: 3}); !ok || l.Node != gone.ref() {
			t.Errorf("the next Primary isn't told: %+v", c.Durability)
		}
		e.stop(t)
	})
}

// TestNodeThatStillUploadsIsNotGivenUp: it is cut off from the elector, and works.
func TestNodeThatStillUploadsIsNotGivenUp(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bed) {
		gone, _, e := b.lostAlone(time.Minute)
		before := b.cluster().Epoch
		log := objectlog.New(b.store, objectlog.Options{}).NewWriter(1, gone.id, 1)
		for rev := record.Revision(1); rev < 10; rev++ {
			r := record.EpochStart(rev, 1, gone.id, record.KeyState{}, time.Now())
			if rev > 1 {
				r.Key = []byte("k")
			}
			if _, err := log.Append(t.Context(), []record.Record{r}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(40 * time.Second)
		}
		if c := b.cluster(); c.Epoch != before {
			t.Errorf("epoch %d began while the node was at work", c.Epoch)
		}
		b.awaitActiveAbove(int64(before))
		e.stop(t)
	})
}

func (b *bed) termOf(n *modelNode) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return n.served
}

// expiring is a Dialer whose handshakes with node-1 fail once expired is set.
type expiring struct {
	*dialer
	expired atomic.Bool
}

func (d *expiring) Dial(ctx context.Context, n registry.NodeRef, address string) (peerpb.PeerClient, io.Closer, error) {
	if n.NodeID == "node-1" && d.expired.Load() {
		return nil, nil, identity.Expiry{}.Check(time.Now())
	}
	return d.dialer.Dial(ctx, n, address)
}

// TestExpiredCertificateIsNoLoss: a lone node whose certificate has expired still has its disk, so nobody gives that up or
// advises to.
func TestExpiredCertificateIsNoLoss(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bed) {
		var l logs
		d := &expiring{dialer: &dialer{b: b}}
		_, _, e := b.lostAlone(time.Minute, l.logger, func(o *Options) { o.Dialer = d })
		d.expired.Store(true)
		before := b.cluster()
		time.Sleep(10 * time.Minute)
		if c := b.cluster(); c.Epoch != before.Epoch || !strings.Contains(l.String(), "a certificate has expired") || strings.Contains(l.String(), "cluster recover") {
			t.Errorf("epoch %d after %d:\n%s", c.Epoch, before.Epoch, l.String())
		}
		e.stop(t)
	})
}
