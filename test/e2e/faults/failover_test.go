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
	"github.com/netsy-io/netsy/test/internal/load"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// failover is a way in which the Primary goes.
type failover struct {
	name    string
	members []string
	end     func(c *cluster, primary string) (back func()) // nil: who has ended is started again
}

func failovers() []failover {
	ended := func(end func(c *cluster, primary string)) func(*cluster, string) func() {
		return func(c *cluster, primary string) func() { end(c, primary); return nil }
	}
	ways := []failover{
		{"kill -9 of the Primary", usual, ended((*cluster).kill)},
		{"SIGTERM of the Primary", usual, ended((*cluster).stop)},
		{"kill -9 of the Primary and the leading elector", usual, ended(func(c *cluster, primary string) {
			c.kill(c.leadingElector())
			c.kill(primary)
		})},
	}
	for _, loss := range losses {
		ways = append(ways, failover{"two machines, the Primary's is " + loss.name, slices.Concat(twoMachines...), func(c *cluster, primary string) func() {
			i := slices.IndexFunc(twoMachines, func(m []string) bool { return m[0] == primary })
			return loss.lose(c, twoMachines[i])
		}})
	}
	return ways
}

// TestFailover measures how long no write is acknowledged when a machine goes, with
// the timings that clusters have by default, and sees that none is lost. It asserts nothing about the times. -runs
// says how often; it is skipped by default.
func TestFailover(t *testing.T) {
	if *runs == 0 {
		t.Skip("nothing is measured without -runs")
	}
	for _, way := range failovers() {
		t.Run(way.name, func(t *testing.T) {
			c := newCluster(t, func(cfg map[string]any) {
				delete(cfg, "heartbeat_interval")
				delete(cfg, "elector")
			}, way.members...)
			c.startAll()
			u := c.watch(t)
			m := &meter{c: c, h: u.h}
			var gaps []time.Duration
			var failures int
			for i := range *runs {
				c.awaitVoters()
				c.awaitStandby()
				active := c.awaitActive()
				var back func()
				gap, failed := m.gap(fmt.Sprintf("%s/%d", way.name, i), active, func() { back = way.end(c, active) })
				gaps, failures = append(gaps, gap), failures+failed
				t.Logf("run %d: %v, %d writes failed", i+1, gap.Round(time.Millisecond), failed)
				if back != nil {
					back()
				}
				for _, id := range c.names(nil) {
					if !c.members[id].Running() {
						c.start(id)
					}
				}
			}
			u.conclude()
			t.Logf("no write acknowledged for, in %d runs\n%8s %8s %8s %8s %8s\n%s", *runs, "min", "median", "p90", "max", "failed", row(gaps, failures))
		})
	}
}

// awaitStandby waits until the leading elector has named another that may take over at once.
func (c *cluster) awaitStandby() {
	c.t.Helper()
	proc.Until(c.t, c.ctx, "the lock names a standby", func(context.Context) error {
		var lock struct {
			Standby string `json:"standby"`
		}
		err := c.document("leader/elector.json", &lock)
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

// meter has clients write through every node and finds the time without an answer.
type meter struct {
	c *cluster
	h *check.History
}

// gap ends the victim while clients write through the other nodes, and returns the
// longest time from just before that until they are served again in which no write was
// acknowledged, and how many failed.
func (m *meter) gap(name, victim string, end func()) (longest time.Duration, failed int) {
	m.c.t.Helper()
	var loads []*load.Load
	for _, id := range m.c.nodes() {
		if id == victim {
			continue
		}
		l := load.New(m.h, m.c.client(id), name+"/"+id)
		l.Limit, l.Pace = 20*time.Second, 10*time.Millisecond
		l.Work = []load.Job{load.Create, load.Create, load.Create, load.Create}
		l.Start(m.c.t)
		loads = append(loads, l)
	}
	l := loads[0]
	l.More(m.c.t, m.c.ctx, 50)
	before := len(m.h.Ops())
	end()
	m.c.deposed(victim)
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
