//go:build linux

package upgrade

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/proc"
)

// TestLossWindowAndBack: a node acknowledges from its own disk alone, and is killed. An elector of the old version elects nobody without that
// disk, and a node of the old version finds everything on it.
func TestLossWindowAndBack(t *testing.T) {
	c := newCluster(t, nil, "elector-1", "node-1", "node-2")
	c.start("elector-1", first)
	proc.Until(t, c.ctx, "the elector is at work", func(ctx context.Context) error {
		h, err := proc.AskHealth(ctx, c.members["elector-1"].health, "/healthz")
		if err == nil && h.Status != 200 {
			err = fmt.Errorf("%+v", h)
		}
		return err
	})
	c.set("durability", map[string]any{"window": "1m"}) // the old version refuses a setting that it doesn't know
	c.start("node-1", now)
	proc.Until(t, c.ctx, "node-1 acknowledges from its own disk", func(context.Context) error {
		j, err := c.clusterJSON()
		if err == nil && (j.Durability.Mode != "quorum" || len(j.Durability.Voters) != 1) {
			err = fmt.Errorf("%+v", j.Durability)
		}
		return err
	})
	c.awaitReady()
	cl := c.client("node-1")
	const keys = 100
	for i := range keys {
		_, err := cl.PutIf(c.ctx, fmt.Sprintf("key/%d", i), "v", 0)
		c.must(err)
	}
	c.kill("node-1")

	c.start("node-2", now)
	<-time.After(5 * time.Second) // three times what an election takes
	if j, err := c.clusterJSON(); err != nil || j.Primary.NodeID != "node-1" {
		t.Fatalf("elected without the disk: %+v, %v", j, err)
	}
	c.set("durability", nil)
	c.start("node-1", first)
	c.awaitReady()
	for _, id := range c.nodes() {
		cl := c.client(id)
		for i := range keys {
			if r, err := cl.Get(c.ctx, fmt.Sprintf("key/%d", i)); err != nil || len(r.Kvs) != 1 {
				t.Fatalf("%s: key %d is lost: %v, %v", id, i, r, err)
			}
		}
	}
}

// set changes a setting for those who start from now on; nil: the default.
func (c *cluster) set(name string, value any) {
	c.t.Helper()
	b, err := os.ReadFile(c.path("cluster.jsonc"))
	c.must(err)
	var config map[string]any
	c.must(json.Unmarshal(b, &config))
	if config[name] = value; value == nil {
		delete(config, name)
	}
	b, err = json.Marshal(config)
	c.must(err)
	c.must(os.WriteFile(c.path("cluster.jsonc"), b, 0o600))
}
