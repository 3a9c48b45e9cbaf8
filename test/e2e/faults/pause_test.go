//go:build linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/load"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// TestPausedPrimary repeatedly pauses the Primary under load, and resumes it after another node has
// been elected and has acknowledged writes. Finally it kills the Primary, whose successor must catch up.
func TestPausedPrimary(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string][]cluster.Option{
		"three":         {cluster.Nodes(3)},
		"two with a CA": withCA(2, 1),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, opts...)
			u := c.serve()
			for round := range rounds(4) {
				u.pausePrimary(round)
				c.AwaitVoters()
			}
			active := c.AwaitPrimary()
			before, seen := active.AwaitActive(), u.h.Acked()
			active.Kill()
			last := c.AwaitNewPrimary(active)
			if after := last.AwaitActive(); after.Epoch <= before.Epoch || after.Revision < seen {
				t.Errorf("%s is active in epoch %d at revision %d, want an epoch after %d and at least revision %d",
					last, after.Epoch, after.Revision, before.Epoch, seen)
			}
			u.more(50)
			active.Start()
			u.conclude()
		})
	}
}

// pausePrimary pauses the Primary until it is deposed.
func (u *use) pausePrimary(round int) {
	c, t := u.c, u.c.t
	t.Helper()
	active := c.AwaitPrimary()
	epoch := active.AwaitActive().Epoch
	under := impatientLoad(t, u.h, u.clients[active], fmt.Sprint("under-way", round))
	under.More(t, c.ctx, 100)

	active.Pause()
	began := time.Now()
	successor := c.AwaitNewPrimary(active)
	if got := successor.AwaitActive().Epoch; got <= epoch {
		t.Errorf("%s is Primary in epoch %d, want one after %d", successor, got, epoch)
	}
	t.Logf("%s is active %v after %s was paused", successor, time.Since(began).Round(time.Millisecond), active)
	u.more(50)
	late := impatientLoad(t, u.h, u.clients[active], fmt.Sprint("late", round)) // these requests queue at the paused node
	u.more(50)

	active.Resume()
	u.more(50)
	active.AwaitHealth("/healthz", "is no longer Primary", func(h proc.Health) bool { return h.PrimaryState == "PRIMARY_STATE_REPLICA" })
	under.Abort()
	late.Abort()
}

// Without a quorum the Primary reads under a lease, which it must not use after a pause.
func TestPausedLeaseHolder(t *testing.T) {
	t.Parallel()
	c := newCluster(t, withCA(2, 1, cluster.Set("replication.quorum", 0))...)
	c.useEtcdAPI()
	c.startAll()
	c.AwaitReady()
	u, primary := c.use(t), c.AwaitPrimary()
	c.Await("the Primary holds a read lease", func(context.Context) error {
		if page := primary.Page("/healthz"); !strings.Contains(page, `"read_lease":true`) {
			return errors.New(page)
		}
		return nil
	})
	u.pausePrimary(0)
	u.conclude()
}

// impatientLoad starts writers with no pause and a long timeout, so that writes are always in flight.
func impatientLoad(t testing.TB, h *check.History, c *load.Client, name string) *load.Load {
	l := load.New(h, c, name)
	l.Pace, l.Limit = 0, proc.EventTimeout
	l.Work = append(l.Work, load.ReadOne, load.ReadOne, load.ReadOne, load.ReadOne)
	l.Start(t)
	return l
}
