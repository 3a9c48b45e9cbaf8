//go:build linux

package process

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/load"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// TestPausedPrimary repeatedly pauses the Primary under load, and resumes it after the other node has been elected and
// has acknowledged writes. Finally it kills the Primary, and the previous one must catch up from the log.
func TestPausedPrimary(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Nodes(2))
	ctx := t.Context()
	c.follow()
	p := pauses{site: c, h: check.NewHistory(), clients: map[*cluster.Member]*load.Client{}}
	watchers := map[*cluster.Member]*load.Watcher{}
	c.StartAll()
	for _, node := range c.Nodes() { // known to the elector from the start
		awaitUp(node)
		p.clients[node] = node.Client()
		watchers[node] = load.Watch(t, p.clients[node], 1)
	}
	c.Elector("elector-1").Start()
	active := c.AwaitPrimary()
	for range rounds(t, 4) {
		active = p.pause(ctx, active)
	}

	before, seen := active.AwaitActive(), p.h.Acked()
	active.Kill()
	watchers[active].Stop()
	last := cluster.Except(c.Nodes(), active)[0]
	after := last.AwaitActive()
	if after.Epoch <= before.Epoch || after.Revision < seen {
		t.Errorf("%s became active in epoch %d at revision %d; before it was epoch %d, and revision %d was known", last, after.Epoch, after.Revision, before.Epoch, seen)
	}
	l := load.Start(t, p.h, p.clients[last], "end")
	l.More(t, ctx, 50)
	l.Stop()
	c.conclude(ctx, p.h, watchers[last], p.clients[last], watchers[active])
}

// pauses is a cluster of two nodes.
type pauses struct {
	*site
	h       *check.History
	clients map[*cluster.Member]*load.Client
	paused  int
}

// pause pauses active until it is deposed, and returns its successor.
func (p *pauses) pause(ctx context.Context, active *cluster.Member) (successor *cluster.Member) {
	p.t.Helper()
	p.paused++
	name := func(s string) string { return fmt.Sprintf("%s%d", s, p.paused) }
	successor = cluster.Except(p.Nodes(), active)[0]
	epoch := active.AwaitActive().Epoch
	under := impatientLoad(p.t, p.h, p.clients[active], name("under-way"))
	under.More(p.t, ctx, 100)
	p.awaitLease() // the paused node must not use this lease later

	active.Pause()
	began := time.Now()
	if got := successor.AwaitActive().Epoch; got <= epoch {
		p.t.Errorf("%s is Primary in epoch %d, %s was in %d", successor, got, active, epoch)
	}
	p.t.Logf("%s is active %v after %s was paused", successor, time.Since(began).Round(time.Millisecond), active)
	next := load.Start(p.t, p.h, p.clients[successor], name("next"))
	next.More(p.t, ctx, 50)
	late := impatientLoad(p.t, p.h, p.clients[active], name("late")) // these requests queue at the paused node
	next.More(p.t, ctx, 50)

	active.Resume()
	next.More(p.t, ctx, 50)
	active.AwaitHealth("/healthz", "is no longer Primary", func(h proc.Health) bool { return h.PrimaryState == "PRIMARY_STATE_REPLICA" })
	under.Abort()
	late.Abort()
	next.Stop()
	return successor
}

var leaseGranted = regexp.MustCompile(`(?m)^netsy_elector_leases_total [1-9]`)

// awaitLease waits until the elector has granted read leases.
func (p *pauses) awaitLease() {
	p.t.Helper()
	p.Await("a read lease is granted", func(context.Context) error {
		if !leaseGranted.MatchString(p.Elector("elector-1").Page("/metrics")) {
			return errors.New("none is")
		}
		return nil
	})
}

// impatientLoad starts writers with no pause and a long timeout, so that writes are always in flight.
func impatientLoad(t testing.TB, h *check.History, c *load.Client, name string) *load.Load {
	l := load.New(h, c, name)
	l.Pace, l.Limit = 0, proc.EventTimeout
	l.Work = append(l.Work, load.ReadOne, load.ReadOne, load.ReadOne, load.ReadOne)
	l.Start(t)
	return l
}
