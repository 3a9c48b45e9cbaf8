//go:build linux

package faults

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

// TestOneNode kills a single node, and applies each bucket fault.
func TestOneNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Nodes(1))
	node := c.Node("node-1")
	c.startAll()
	u := c.use(t)
	u.more(50)
	node.Kill()
	node.Start()
	c.AwaitPrimary()
	u.more(50)
	for _, fault := range bucketFaults {
		t.Logf("the bucket's fault: %s", fault)
		node.SetBucketFault(fault)
		if fault == cluster.Hanging || fault == cluster.Late {
			<-time.After(3 * time.Second) // longer than a Primary keeps a term that it can't confirm
		} else {
			u.more(5)
		}
		node.SetBucketFault(cluster.NoFault)
		u.more(20)
	}
	u.conclude()
}
