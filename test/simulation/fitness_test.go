package simulation

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// TestStaggeredBucketOutage lets an outage reach the machines one after another, as when their
// credentials expire. They must keep their votes and serve, as if it had reached them at once.
func TestStaggeredBucketOutage(t *testing.T) {
	for place := range 3 {
		play(t, fmt.Sprint("primary-in-place-", place), 3, func(g *group) {
			for _, m := range slices.Insert(g.replicas(), place, g.primary()) {
				g.excuse(greyStall)
				g.setDefect(m, defect{ofBucketWrites, isRefused})
				g.wait(sequelAfter)
				g.expectVoters(3)
			}
			g.expectUnwanted("")
			g.expectUnfit()
			g.eachMember(func(m *machine) { g.write(m) })
			g.eachMember(func(m *machine) { g.setDefect(m, defect{}) })
		})
	}
}

// TestVotersWithoutTheBucket checks that such a machine is replaced only if the others are a quorum.
func TestVotersWithoutTheBucket(t *testing.T) {
	play(t, "one-then-two", 3, func(g *group) {
		first, second := g.replicas()[0], g.replicas()[1]
		g.setDefect(first, defect{ofBucketWrites, isRefused})
		g.expectUnwanted("storage_away", first)
		g.expectVoters(3)
		g.setDefect(second, defect{ofBucketWrites, isRefused})
		g.expectUnwanted("")
		g.expectUnfit(first, second)
		g.expectVoters(3)
		g.eachMember(func(m *machine) { g.setDefect(m, defect{}) })
	})
}

// TestEquallySlowDisks gives each disk one write that takes much longer than the others.
func TestEquallySlowDisks(t *testing.T) {
	const usual, outlier = 120 * time.Millisecond, 1400 * time.Millisecond
	play(t, "one-outlier-each", 3, func(g *group) {
		g.excuse(time.Hour)
		before := g.cluster().Epoch
		g.eachMember(func(m *machine) { m.disk.setDelay(usual) })
		for _, m := range append(g.replicas(), g.primary()) {
			g.wait(greyStall)
			m.disk.setDelay(frozen)
			g.wait(outlier)
			m.disk.setDelay(usual)
			g.wait(3 * time.Second)
			g.expectUnfit()
		}
		g.expectUnwanted("")
		g.expectVoters(3)
		if now := g.cluster().Epoch; now != before {
			_ = g.fail("the epoch is %d, want %d", now, before)
		}
		g.eachMember(func(m *machine) { m.disk.setDelay(0) })
	})
}

// TestSpreadingFault checks that all verdicts end once a fault has reached the last machine.
func TestSpreadingFault(t *testing.T) {
	for _, d := range []defect{{ofDisk, isSlow}, {ofOutbound, isSlow}} {
		play(t, d.String(), 3, func(g *group) {
			g.excuse(time.Hour)
			for i, m := range append(g.replicas(), g.primary()) {
				g.setDefect(m, d)
				if g.wait(greyStall); i == 0 {
					g.expectUnfit(m)
				}
			}
			g.expectUnwanted("")
			g.expectUnfit()
			g.eachMember(func(m *machine) { g.setDefect(m, defect{}) })
		})
	}
}

// TestPrimaryStaysWhenAllAreUnfit gives each machine a fault that another machine doesn't have.
func TestPrimaryStaysWhenAllAreUnfit(t *testing.T) {
	play(t, "the-fit-machine-dies", 3, func(g *group) {
		g.excuse(time.Hour)
		slow, unreachable := g.replicas()[0], g.replicas()[1]
		g.setDefect(slow, defect{ofDisk, isSlow})
		g.setDefect(unreachable, defect{ofOutbound, isSlow})
		g.wait(sequelAfter)
		g.kill(g.primary())
		g.wait(sequelAfter)
		g.expectUnfit(slow, unreachable)
		g.expectUnwanted("", g.replicas()...)
		g.eachMember(func(m *machine) { g.setDefect(m, defect{}) })
	})
}

func (g *group) expectVoters(n int) {
	if d := g.cluster().Durability; len(d.Voters) != n {
		_ = g.fail("the rule is %v, want %d voters", d, n)
	}
}

// expectUnfit checks that exactly the given machines know themselves to be unfit.
func (g *group) expectUnfit(unfit ...*machine) {
	for _, m := range g.present() {
		s, err := m.node.Load().PeerServer().GetNodeState(g.ctx, nil)
		got, want := s.GetVitals().GetUnfit(), slices.Contains(unfit, m)
		if err != nil || (got != nil) != want {
			_ = g.fail("the verdict on %s is %v (%v), want unfit: %t", m.name, got, err, want)
		}
	}
}

// TestVoterDiesUnderAPrimaryWithoutTheBucket checks that the cluster doesn't stay on two disks. The
// Primary can't drop the dead voter, so the last healthy node must take its place.
func TestVoterDiesUnderAPrimaryWithoutTheBucket(t *testing.T) {
	play(t, "at-once", 3, func(g *group) {
		old, dead, healthy := g.primary(), g.replicas()[0], g.replicas()[1]
		g.excuse(time.Minute)
		g.setDefect(old, defect{ofBucketWrites, isRefused})
		dead.member.Store(false)
		dead.crash()
		g.wait(30 * time.Second)
		if got := g.cluster().Primary.NodeID; got != healthy.name {
			_ = g.fail("the Primary is %s, want %s", got, healthy.name)
		}
		g.write(healthy)
		g.setDefect(old, defect{})
		dead.member.Store(true)
		dead.start()
		g.wait(sequelAfter)
		g.expectVoters(3)
	})
}

// TestUnheardPrimaryStaysWithoutSuccessor cuts a working Primary off from the only elector, before
// its replica has noticed that it can't write to the bucket.
func TestUnheardPrimaryStaysWithoutSuccessor(t *testing.T) {
	for _, f := range []failure{isRefused, isHung} {
		s := groupSwarm(*seed)
		s.Electors = 1
		s.Clients, s.Watchers = 0, 0
		t.Run(string(f), func(t *testing.T) {
			simulate(t, s, asCluster(2, func(g *group) {
				before := g.cluster().Epoch
				g.setDefect(g.replicas()[0], defect{ofBucketWrites, f})
				g.cutLink(g.primary(), g.leader(), true)
				g.wait(progressWithin)
				if now := g.cluster().Epoch; now != before {
					_ = g.fail("the epoch is %d, want %d", now, before)
				}
				g.eachMember(func(m *machine) { g.write(m) })
			}))
		})
	}
}

// TestSlowDiskBeatsLostBucket checks that no term is wasted on a node that could not start it.
func TestSlowDiskBeatsLostBucket(t *testing.T) {
	play(t, "the-fit-machine-dies", 3, func(g *group) {
		g.excuse(time.Hour)
		slow, cutOff := g.replicas()[0], g.replicas()[1]
		g.setDefect(slow, defect{ofDisk, isSlow})
		g.setDefect(cutOff, defect{ofBucketWrites, isRefused})
		g.wait(keepzWithin)
		before := g.cluster().Epoch
		g.write(g.primary())
		g.kill(g.primary())
		g.write(slow)
		if now := g.cluster().Epoch; now != before+1 || g.primary() != slow {
			_ = g.fail("%v leads epoch %d, want %v in epoch %d", g.primary(), now, slow, before+1)
		}
		g.eachMember(func(m *machine) { g.setDefect(m, defect{}) })
	})
}

// TestUnfitElectorStandsAside checks that the lock moves before an election needs it. The leader
// can still renew it, and the Primary is fine.
func TestUnfitElectorStandsAside(t *testing.T) {
	play(t, "bucket-reads-hang", 3, func(g *group) {
		m := g.machineAs(asElector)
		g.setDefect(m, defect{ofBucketReads, isHung})
		g.wait(keepzWithin)
		g.expectUnfit(m)
		if g.leader() == m {
			_ = g.fail("the unfit %s still leads the electors", m.name)
		}
		g.setDefect(m, defect{})
	})
}
