//go:build linux

package faults

import (
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// TestFullDisks fills a replica's disk, which must not stop writes, and then the Primary's, which must cause a
// failover.
func TestFullDisks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, threeNodes)
	for _, m := range c.Nodes() {
		if err := m.MountDisk(64 << 20); err != nil {
			tools.Unable(t, "%v", err)
		}
	}
	c.startAll()
	c.AwaitVoters()
	u := c.use(t)
	u.more(50)
	for _, replica := range []bool{true, false} {
		victim := c.AwaitPrimary()
		if replica {
			victim = c.otherNode(victim)
		}
		ballast, err := victim.FillDisk()
		c.must(err)
		victim.AwaitHealth("/readyz", "says that its disk is full", func(h proc.Health) bool {
			return h.Status == 503 && strings.Contains(h.Reason, "full")
		})
		if !replica {
			c.AwaitNewPrimary(victim)
		}
		u.more(50)
		c.must(ballast())
		c.AwaitVoters()
		u.more(50)
	}
	u.conclude()
}
