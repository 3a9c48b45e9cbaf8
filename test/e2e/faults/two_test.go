//go:build linux

package faults

import (
	"slices"
	"testing"

	"github.com/netsy-io/netsy/test/internal/load"
)

// twoMachines are a node and an elector each.
var twoMachines = [][]string{{"node-1", "elector-1"}, {"node-2", "elector-2"}}

// losses are the ways in which one of them is lost. back brings it back.
var losses = []struct {
	name string
	lose func(c *cluster, machine []string) (back func())
}{
	{"killed", func(c *cluster, machine []string) func() {
		for _, id := range machine {
			c.kill(id)
		}
		return func() { c.start(machine[0]); c.start(machine[1]) }
	}},
	{"wiped", func(c *cluster, machine []string) func() {
		c.kill(machine[1])
		c.wipe(machine[0])
		return func() { c.start(machine[0]); c.start(machine[1]) }
	}},
	{"cut off", func(c *cluster, machine []string) func() {
		links := between(machine, c.others(machine...))
		c.net.split(true, links...)
		for _, id := range machine {
			c.members[id].store.is(unreachable)
		}
		return func() {
			c.net.split(false, links...)
			for _, id := range machine {
				c.members[id].store.is(well)
			}
		}
	}},
}

// TestTwo loses either of two machines in every way: writes go on by the other.
func TestTwo(t *testing.T) {
	for _, loss := range losses {
		t.Run(loss.name, func(t *testing.T) {
			c := newCluster(t, func(cfg map[string]any) { cfg["etcd_api"] = "etcd" }, slices.Concat(twoMachines...)...)
			c.work = load.Etcd
			c.startAll()
			c.awaitVoters()
			u := c.use(t)
			u.more(50)
			for range max(1, *runs) {
				for _, machine := range twoMachines {
					back := loss.lose(c, machine)
					u.more(50)
					back()
					c.awaitVoters()
				}
			}
			u.conclude()
		})
	}
}
