package simulation

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"
)

var steps = flag.Int("steps", 10, "events in the life of each scaling group")

// TestScalingGroup applies random events to a group of zero to five machines. Failures are ten seconds apart, while
// stops and starts can occur at any time. No write may be lost, and no stall may exceed the guarantees. Failures that
// need cluster recover are covered by TestAcceptedLosses.
func TestScalingGroup(t *testing.T) {
	eachSeed(t, 12, func(t *testing.T, seed uint64) result {
		return simulate(t, groupSwarm(seed), asGroup(func(g *group) {
			g.launch(1 + g.rng.IntN(maxSize))
			g.settle()
			for i := 0; i < *steps && !g.failed(); i++ {
				g.step()
			}
		}))
	})
}

const maxSize = 5

// step injects at most one failure, and may resize the group in the following ten seconds.
func (g *group) step() {
	size := len(g.present())
	if size > 0 {
		g.strike()
	}
	next := time.Now().Add(apart)
	g.wait(g.upTo(pick(g, 10*time.Millisecond, 2*time.Second, apart)))
	switch x := g.rng.IntN(10); {
	case x < 3 || size == 0:
		g.resize(g.rng.IntN(maxSize + 1))
	case x < 8:
		g.resize(size)
	}
	g.wait(time.Until(next))
}

func (g *group) strike() {
	for _, m := range g.present() {
		if g.ailment(m) != "" && g.rng.IntN(3) > 0 {
			pick(g, g.repair, g.unplug, func(*machine) { g.wait(greyStall) })(m)
			return
		}
	}
	switch m, x := g.victim(), g.rng.IntN(10); {
	case x < 4:
		pick(g, g.kill, g.unplug)(m)
	case x < 5:
		g.retire(m)
	case x < 8:
		g.afflict(m, pick(g, ailments...))
	default:
		d := g.upTo(pick(g, 5*time.Second, 30*time.Second))
		g.excuse(d + greyStall)
		g.outage(pick(g, outFail, outBlack, outMute), d, func() {
			g.wait(g.upTo(d))
			pick(g, g.kill, g.retire, func(*machine) { g.resize(0) }, func(*machine) {})(m)
		})
		g.wait(startStall) // the ten seconds start once the cluster has recovered from the outage
	}
}

// victim is the Primary, the leading elector's machine, or any machine.
func (g *group) victim() *machine {
	all := g.present()
	some := pick(g, all...)
	if m := pick(g, g.primary(), g.leader(), some); slices.Contains(all, m) {
		return m
	}
	return some
}

func (g *group) resize(size int) {
	g.launch(size - len(g.present()))
	for len(g.present()) > size {
		g.retire(g.victim())
	}
}

// retire terminates m. It first unfreezes the disk, because a process can't exit while blocked on disk I/O.
func (g *group) retire(m *machine) {
	if g.ailment(m) == frozenDisk {
		g.repair(m)
	}
	g.terminate(m)
}

func pick[T any](g *group, from ...T) T { return from[g.rng.IntN(len(from))] }

// readiness returns the machine's /readyz status line.
func (m *machine) readiness() string {
	if n := m.node.Load(); n != nil {
		return n.Readiness().Line()
	}
	return fmt.Sprintf("%s has not started", m.name)
}
