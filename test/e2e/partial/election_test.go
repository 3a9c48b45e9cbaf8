//go:build linux

package partial

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

// TestSlowDiskBeatsLostBucket kills the only fit machine together with the leading elector. The new
// leader must not waste a term on the node that can't start one.
func TestSlowDiskBeatsLostBucket(t *testing.T) {
	c := cluster.New(t, cluster.Proxies())
	fit, slow, cutOff := c.Node("fit"), c.Node("slow"), c.Node("cut-off")
	fit.Start().AwaitActive()
	slow.AllowDiskFaults()
	slow.Start().AwaitReady()
	cutOff.Start()
	c.AwaitVoters()

	defer slow.FailDisk(cluster.SlowDisk)()
	cutOff.SetBucketFault(cluster.Down)
	client := fit.Etcd()
	c.Await("both replicas are unfit", func(ctx context.Context) error {
		_, err := client.Put(ctx, "key", "value") // an idle replica doesn't probe the bucket
		for _, m := range []*cluster.Member{slow, cutOff} {
			if !strings.Contains(m.Out.String(), "node_unfit") {
				return fmt.Errorf("%s is still fit", m)
			}
		}
		return err
	})
	before := c.AwaitState("the slow node has lost its vote", func(s cluster.State) bool { return !s.IsVoter(slow) })

	fit.Kill()
	after := c.AwaitState("the next election", func(s cluster.State) bool { return s.Epoch > before.Epoch })
	if after.Primary.NodeID != slow.ID {
		t.Fatalf("epoch %d went to %v, want %s", after.Epoch, after.Primary, slow)
	}
	slow.AwaitActive()
}
