//go:build linux

package faults

import (
	"testing"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/s3server"
)

// TestSeaweedFS kills the Primary, and then everything, over a SeaweedFS bucket with versioning.
func TestSeaweedFS(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Store(cluster.BucketOn(t, s3server.SeaweedFS(t, true))), cluster.Nodes(3))
	u := c.serve()
	first := c.AwaitPrimary()
	first.Kill()
	c.AwaitNewPrimary(first)
	u.more(50)
	first.Start()
	c.AwaitVoters()
	c.KillAll()
	c.startAll()
	u.more(50)
	u.conclude()
}
