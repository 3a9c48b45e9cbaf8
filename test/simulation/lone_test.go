package simulation

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/test/internal/check"
)

// playAlone runs a story with one machine whose lock has gone quiet. Clients read and write throughout, and the final
// checks find any stale read.
func playAlone(t *testing.T, name string, story func(g *group, lone *machine)) {
	t.Run(name, func(t *testing.T) {
		s := groupSwarm(*seed)
		s.API = etcdapi.ProfileKubernetes
		simulate(t, s, asGroup(func(g *group) {
			lone := g.launchWith("")
			g.settle()
			g.awaitQuiet()
			if g.wait(g.upTo(leaderlock.QuietFor)); !g.failed() {
				story(g, lone)
			}
		}))
	})
}

func (g *group) lockIsQuiet() bool {
	lock, _ := leaderlock.ReadStatus(g.ctx, g.bucket.view(), elector.LockKey, clusterID)
	return lock.Quiet
}

func (g *group) awaitQuiet() {
	if err := await(g.ctx, "the lock is quiet", g.lockIsQuiet); err != nil {
		_ = g.fail("%v", err)
	}
}

// readAt makes a linearizable read, which may fail but must not be stale.
func (g *group) readAt(m *machine) {
	g.client.do(g.ctx, check.Op{Client: g.client.name, Node: m.name, Kind: check.Read, Key: keyPrefix, End: keyEnd})
}

// keepsTerm fails the world if there is an election during meanwhile.
func (g *group) keepsTerm(meanwhile func()) {
	before := g.cluster()
	meanwhile()
	if after := g.cluster(); after.Epoch != before.Epoch || after.ElectorTerm != before.ElectorTerm {
		_ = g.fail("epoch %d and elector term %d became %d and %d", before.Epoch, before.ElectorTerm, after.Epoch, after.ElectorTerm)
	}
}

func TestQuietLock(t *testing.T) {
	playAlone(t, "paused", func(g *group, lone *machine) {
		g.excuse(time.Hour)
		lone.hold(true)
		g.write(g.launchWith(""))
		g.bucket.setOutage(lone.name, outBlack) // so that it can't learn of its successor
		g.afflict(lone, cutOff)
		lone.hold(false)
		g.readAt(lone)
		g.bucket.setOutage(lone.name, outNone)
	})
	playAlone(t, "newcomer-reaches-only-the-bucket", func(g *group, lone *machine) {
		g.excuse(time.Hour)
		newcomer := g.launchWith(cutOff)
		_ = await(g.ctx, "the newcomer leads", func() bool { return g.leader() == newcomer }) // it never should
		if g.leader() != lone {
			_ = g.fail("a live holder has lost its lock")
		}
		g.bucket.setOutage(lone.name, outBlack)
		g.write(newcomer)
		g.readAt(lone)
		g.bucket.setOutage(lone.name, outNone)
	})
	for name, o := range map[string]outage{"refuses": outFail, "hangs": outBlack, "loses-answers": outMute} {
		playAlone(t, "bucket-"+name, func(g *group, lone *machine) {
			const lasts = 90 * time.Second
			g.excuse(lasts + startStall)
			g.outage(o, lasts, func() {})
			g.write(lone)
			g.awaitQuiet()
		})
	}
	playAlone(t, "second-node-joins-and-leaves", func(g *group, _ *machine) {
		g.keepsTerm(func() {
			second := g.launchWith("")
			g.settle()
			for range 3 * 60 {
				if g.wait(time.Second); g.lockIsQuiet() {
					_ = g.fail("the lock of two nodes is quiet")
				}
			}
			g.terminate(second)
			g.awaitQuiet()
		})
	})
	playAlone(t, "node-without-an-elector-joins", func(g *group, _ *machine) {
		g.keepsTerm(func() {
			m := g.addMachine()
			m.run = func(ctx context.Context, p *party) error { return m.runNodeOf(ctx, p, false) }
			m.start()
			began := time.Now()
			if g.wait(leaderlock.QuietFor); g.untilWritable(m) > maxStall {
				_ = g.fail("it took a write after %v", time.Since(began))
			}
		})
	})
}

func TestQuietNodeIsReplacedAsFast(t *testing.T) {
	const latency = 25 * time.Millisecond
	replace := func(after time.Duration, quiet bool) (took time.Duration) {
		s := layout{}.swarm()
		simulate(t, s, asGroup(func(g *group) {
			g.bucket.client = answersAfter(latency)
			lone := g.launchWith("")
			if g.wait(after); g.lockIsQuiet() != quiet {
				_ = g.fail("after %v, the lock is quiet: %t", after, !quiet)
			}
			g.kill(lone)
			took = g.untilWritable(g.launchWith(""))
		}))
		return took
	}
	ordinary, quiet := replace(leaderlock.QuietFor-apart, false), replace(leaderlock.QuietFor+apart, true)
	if t.Logf("ordinary: %v; quiet: %v", ordinary, quiet); quiet > ordinary+2*latency {
		t.Errorf("a quiet node was replaced after %v, and another after %v; want only the knock's time more", quiet, ordinary)
	}
}

// TestPriceOfAnIdleNode counts for longer than the rarest periodic task takes to recur.
func TestPriceOfAnIdleNode(t *testing.T) {
	const (
		span, month       = 2 * time.Hour, 730 * time.Hour
		perWrite, perRead = 5e-6, 4e-7 // in USD, on S3; a listing costs as much as a write
	)
	for _, encrypted := range []bool{false, true} {
		s, usd := layout{}.swarm(), 0.0
		s.Encrypted = encrypted
		simulate(t, s, asCluster(1, func(g *group) {
			counted := g.measure(15*time.Minute, span, false).requests
			t.Logf("requests in %v: %v", span, counted)
			for kind, n := range counted {
				price := perRead
				if strings.HasPrefix(kind, "put") || strings.HasPrefix(kind, "list") {
					price = perWrite
				}
				usd += n * price * float64(month/span)
			}
		}))
		if t.Logf("encrypted: %t: %.2f USD a month", encrypted, usd); usd > 1.5 {
			t.Errorf("encrypted: %t: %.2f USD a month, want at most 1.50", encrypted, usd)
		}
	}
}

func TestDrainedLock(t *testing.T) {
	playAlone(t, "wakes-without-waiting-for-leases", func(g *group, lone *machine) {
		g.terminate(lone)
		g.stops.Wait()
		g.wait(apart)
		next := g.launchWith("")
		_ = await(g.ctx, "the next node leads", func() bool { return g.leader() == next }) // a later check fails otherwise
		began, lease := time.Now(), g.cluster().LeaseTimeout
		_ = await(g.ctx, "it is elected", func() bool { return g.primary() == next })
		if took := time.Since(began); took >= lease {
			_ = g.fail("from the lock to the election took %v, want less than a lease's %v", took, lease)
		}
	})
	// The leading elector stops while its Primary has a lease, and the next elector can't reach that Primary.
	t.Run("not-while-the-primary-serves", func(t *testing.T) {
		s := groupSwarm(*seed)
		s.API, s.Electors, s.Quorum = etcdapi.ProfileKubernetes, 2, 0
		s.Store, s.OneWriteASecond = delays{}, false
		simulate(t, s, asCluster(2, func(g *group) {
			old, next := g.primary(), g.replicas()[0]
			g.wait(apart)
			g.bucket.setOutage(old.name, outBlack)
			g.afflict(old, cutOff)
			g.net.breakCalls(func(k *call) bool { return k.server.name == old.name }, func(k *call) { k.fail(errRefused) })
			g.net.change(func() { g.net.firewalled[old.name] = true })
			g.leader().halt()
			_ = await(g.ctx, "the other node is elected", func() bool { return g.primary() == next }) // the write fails otherwise
			g.write(next)
			g.readAt(old)
			g.repair(old)
		}))
	})
}
