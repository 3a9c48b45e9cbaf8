//go:build linux

package process

import (
	"context"
	"fmt"
	"testing"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/load"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// TestTwoElectors kills the leading elector: the other takes over, in an elector term of
// its own, and finds the Primary at work. When that one dies too, it is replaced.
func TestTwoElectors(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	ctx := t.Context()
	c.follow()
	electors := map[string]*proc.Proc{"elector-1": c.startElector("elector-1"), "elector-2": c.startElector("elector-2")}
	node := c.startNode("node-1")
	before := c.awaitActive(ctx, node, "node-1")
	h, cl := check.NewHistory(), c.client("node-1")
	w := load.Watch(t, cl, 1)
	l := load.Start(t, h, cl, "w")
	l.More(t, ctx, 50)

	first := c.whoLeads(ctx, electors)
	electorTerm := c.awaitElectorTerm(t, ctx, 0)
	electors[first].Kill()
	other := map[string]string{"elector-1": "elector-2", "elector-2": "elector-1"}[first]
	c.awaitIsLeader(ctx, electors[other], other)
	electorTerm = c.awaitElectorTerm(t, ctx, electorTerm)
	l.More(t, ctx, 50)
	if after := c.awaitActive(ctx, node, "node-1"); after.Epoch != before.Epoch {
		t.Errorf("the Primary's epoch went from %d to %d, though only an elector was killed", before.Epoch, after.Epoch)
	}
	electors[first] = c.startElector(first)
	node.Kill()
	node = c.startNode("node-1")
	if after := c.awaitActive(ctx, node, "node-1"); after.Epoch <= before.Epoch {
		t.Errorf("the new term has epoch %d, the one before had %d", after.Epoch, before.Epoch)
	}
	if got := c.whoLeads(ctx, electors); got != other {
		t.Errorf("%s leads, but %s did and is alive", got, other)
	}
	if j, err := c.readClusterJSON(); err != nil || j.Office != electorTerm {
		t.Errorf("elector term %d, want %d still (%v)", j.Office, electorTerm, err)
	}
	l.More(t, ctx, 50)
	l.Stop()
	c.conclude(ctx, h, w, cl)
}

// whoLeads waits until exactly one elector says that it leads.
func (c *cluster) whoLeads(ctx context.Context, electors map[string]*proc.Proc) (id string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(ctx, proc.EventTimeout)
	defer cancel()
	proc.Until(c.t, ctx, "one elector leads", func(ctx context.Context) error {
		var in []string
		for e, p := range electors {
			if !p.Running() {
				continue
			}
			h, err := proc.AskHealth(ctx, c.nodes[e].health, "/healthz")
			if err != nil {
				return err
			}
			if h.IsLeader {
				in = append(in, e)
			}
		}
		if len(in) != 1 {
			return fmt.Errorf("leading: %v", in)
		}
		id = in[0]
		return nil
	})
	return id
}
