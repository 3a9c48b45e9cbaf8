//go:build linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/load"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// failover is one way of losing the Primary.
type failover struct {
	name  string
	shape []cluster.Option
	end   func(c *site, primary *cluster.Member) (back func())
}

func failovers() []failover {
	ways := []failover{
		{"kill -9 of the Primary", withCA(3, 2), func(c *site, primary *cluster.Member) func() {
			primary.Kill()
			return c.StartAll
		}},
		{"SIGTERM of the Primary", withCA(3, 2), func(c *site, primary *cluster.Member) func() {
			primary.Stop()
			return c.StartAll
		}},
		{"kill -9 of the Primary and the leading elector", withCA(3, 2), func(c *site, primary *cluster.Member) func() {
			c.AwaitLeader().Kill()
			primary.Kill()
			return c.StartAll
		}},
	}
	for _, loss := range losses {
		ways = append(ways, failover{"two machines, the Primary's is " + loss.name, withCA(2, 2), func(c *site, primary *cluster.Member) func() {
			return loss.lose(c, c.machineOf(primary))
		}})
	}
	return ways
}

// TestFailover measures the write outage after losing a machine, with default timings. It checks that no write is lost,
// but asserts nothing about durations. It is skipped unless -runs is set.
func TestFailover(t *testing.T) {
	if *runs == 0 {
		t.Skip("nothing is measured without -runs")
	}
	for _, way := range failovers() {
		t.Run(way.name, func(t *testing.T) {
			c := newCluster(t, append(way.shape, defaultTimings...)...)
			c.startAll()
			u := c.watch(t)
			m := &meter{c: c, h: u.h}
			var gaps []time.Duration
			var failures int
			for i := range *runs {
				c.AwaitVoters()
				c.awaitStandby()
				active := c.AwaitPrimary()
				var back func()
				gap, failed := m.gap(fmt.Sprintf("%s/%d", way.name, i), active, func() { back = way.end(c, active) })
				gaps, failures = append(gaps, gap), failures+failed
				t.Logf("run %d: %v, %d writes failed", i+1, gap.Round(time.Millisecond), failed)
				back()
			}
			u.conclude()
			t.Logf("no write acknowledged for, in %d runs\n%8s %8s %8s %8s %8s\n%s", *runs, "min", "median", "p90", "max", "failed", row(gaps, failures))
		})
	}
}

// awaitStandby waits until the leading elector has named another that may take over at once.
func (c *site) awaitStandby() {
	c.t.Helper()
	proc.Until(c.t, c.ctx, "the lock names a standby", func(context.Context) error {
		var lock struct {
			Standby string `json:"standby"`
		}
		err := c.Bucket.ReadJSON("leader/elector.json", &lock)
		if err == nil && lock.Standby == "" {
			err = errors.New("it names none")
		}
		return err
	})
}

func row(gaps []time.Duration, failed int) string {
	slices.Sort(gaps)
	at := func(q float64) time.Duration { return gaps[int(q*float64(len(gaps)-1)+0.5)].Round(time.Millisecond) }
	return fmt.Sprintf("%8v %8v %8v %8v %8d", at(0), at(0.5), at(0.9), at(1), failed)
}

// meter measures write outages.
type meter struct {
	c *site
	h *check.History
}

// gap calls end to stop the victim while clients write through the other nodes. It returns the longest interval without
// an acknowledged write until service resumes, and the number of failed writes.
func (m *meter) gap(name string, victim *cluster.Member, end func()) (longest time.Duration, failed int) {
	m.c.t.Helper()
	var loads []*load.Load
	for _, node := range cluster.Except(m.c.Nodes(), victim) {
		l := load.New(m.h, node.Client(), name+"/"+node.ID)
		l.Limit, l.Pace = 20*time.Second, 10*time.Millisecond
		l.Work = []load.Job{load.Create, load.Create, load.Create, load.Create}
		l.Start(m.c.t)
		loads = append(loads, l)
	}
	l := loads[0]
	l.More(m.c.t, m.c.ctx, 50)
	before := len(m.h.Ops())
	end()
	m.c.AwaitNewPrimary(victim)
	l.More(m.c.t, m.c.ctx, 100)
	for _, l := range loads {
		l.Stop()
	}
	var last time.Duration
	for _, o := range m.h.Ops()[before-10:] {
		if o.Outcome != check.Done {
			failed++
			continue
		}
		if last > 0 {
			longest = max(longest, o.Return-last)
		}
		last = o.Return
	}
	return longest, failed
}
