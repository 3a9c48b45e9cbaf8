package simulation

import (
	"context"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/check"
)

// TestOneWriteASecond uses a store that allows one write per object per second. Three new nodes must be ready within 8
// s, and a failed Primary must be replaced within 4 s.
func TestOneWriteASecond(t *testing.T) {
	if testing.Short() {
		t.Skip("takes a while")
	}
	for seed := range uint64(5) {
		s := newSwarm(seed, 0)
		s.Nodes, s.Spare, s.Electors, s.Quorum, s.OneWriteASecond, s.Rates = 3, 0, 3, -1, true, storeRates{}
		s.Network, s.Store = delays{Usual: 2 * time.Millisecond}, delays{Usual: 100 * time.Millisecond}
		s.Lease, s.QuorumTimeout, s.FlushAge, s.FlushBytes, s.Deregistration = 1500*time.Millisecond, time.Second, time.Minute, 4<<20, 3*time.Minute
		simulate(t, s, func(w *world, ctx context.Context) {
			c := w.newClient(len(w.clients) + 1)
			for _, m := range w.nodes {
				c.writable(ctx, m.name)
			}
			if d := time.Since(w.began); d > 8*time.Second {
				_ = w.fail("three nodes took %v to be ready", d)
			}
			for i := range 6 {
				sleep(ctx, time.Minute+time.Duration(i)*777*time.Millisecond)
				p, began := w.primary(), time.Now()
				p.crash()
				for _, m := range w.nodes {
					if m != p {
						c.writable(ctx, m.name)
						break
					}
				}
				if d := time.Since(began); d > 4*time.Second {
					_ = w.fail("a lost Primary was replaced after %v", d)
				}
				for _, m := range w.machines() {
					m.start()
				}
			}
		})
	}
}

// writable retries a write on node at short intervals until it is acknowledged.
func (c *client) writable(ctx context.Context, node string) {
	for ctx.Err() == nil {
		o := c.write(keyPrefix + "writable")
		o.Client, o.Node = c.name, node
		asked, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		o = c.do(asked, o)
		cancel()
		if o.Outcome == check.Done {
			return
		}
	}
}
