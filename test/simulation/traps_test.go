package simulation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/test/internal/check"
)

// TestTraps runs fault sequences that the swarm rarely or never generates. Each drives three voters into a state where
// a single safety rule protects a client guarantee. Mutations that remove these rules show that the traps still work.
func TestTraps(t *testing.T) {
	for name, story := range map[string]func(*trap){
		// The old Primary has more records than the others, but none that the next Primary has committed.
		"longer-tail-of-an-older-epoch": func(x *trap) {
			x.w.bucket.setOutage(x.primary.name, outBlack)
			x.isolate(x.primary, true)
			x.writeInVain(x.primary, 20)
			next := x.awaitSuccessor(x.primary)
			x.must(x.w.awaitVoterCount(x.ctx, 2))
			x.write(next)
			x.w.electors[0].crash() // the election must find both nodes
			next.crash()
			x.isolate(x.primary, false)
			x.w.bucket.setOutage(x.primary.name, outNone)
			x.wait(apart)
			x.w.electors[0].start()
			x.allowElection()
		},
		// No node can write the object log during an election, and the old Primary regains access first.
		"late-chunk-of-a-deposed-primary": func(x *trap) {
			for _, m := range x.w.nodes {
				x.w.bucket.setOutage(m.name, outChunks)
			}
			x.w.bucket.setOutage(x.primary.name, outFail)
			x.isolate(x.primary, true)
			next := x.awaitSuccessor(x.primary)
			x.wait(4 * time.Second)
			x.writeInVain(next, 1)
			x.wait(time.Second)
			x.w.bucket.setOutage(x.primary.name, outStale)
			x.writeInVain(x.primary, 1)
			x.wait(10 * time.Second)
		},
		// The old Primary knows nothing of the next one, and commits a write through the object log.
		"write-on-a-deposed-primary": func(x *trap) {
			x.client.writable(x.ctx, x.depose().name)
			x.writeInVain(x.primary, 1)
			x.wait(5 * time.Second)
		},
		// The old Primary knows nothing of the next one, and is asked to renew a lease that the next one has revoked.
		"renewal-on-a-deposed-primary": func(x *trap) {
			held := x.ask(x.primary, check.LeaseOp{Kind: check.Grant, TTL: 20 * time.Second})
			x.ask(x.depose(), check.LeaseOp{Kind: check.Revoke, ID: held.ID})
			x.ask(x.primary, check.LeaseOp{Kind: check.Renew, ID: held.ID})
		},
		// A Primary that can commit nothing is asked to revoke a lease, and then to renew it. The lease outlives the term.
		"revocation-not-committed": func(x *trap) {
			held := x.ask(x.primary, check.LeaseOp{Kind: check.Grant, TTL: 20 * time.Second})
			x.w.bucket.setOutage(x.primary.name, outChunks)
			x.a.crash()
			x.b.crash()
			revoker, node := x.w.newClient(2), x.primary.name
			x.background.Go(func() {
				revoker.ask(x.ctx, check.LeaseOp{Kind: check.Revoke, ID: held.ID}, leaseClient{conn{revoker.party, node}})
			})
			x.wait(100 * time.Millisecond)
			x.ask(x.primary, check.LeaseOp{Kind: check.Renew, ID: held.ID})
			x.primary.crash()
			x.a.start()
			x.b.start()
			x.ask(x.awaitSuccessor(x.primary), check.LeaseOp{Kind: check.Renew, ID: held.ID})
		},
		// The old Primary knows nothing of the next one, and is asked for a key that the next one has written.
		"read-lease-of-a-deposed-primary": func(x *trap) {
			x.w.bucket.setOutage(x.primary.name, outBlack)
			x.isolate(x.primary, true)
			x.client.writable(x.ctx, x.awaitSuccessor(x.primary).name)
			x.read(x.primary)
		},
		// The same, after the Primary has lost its voters and has gone back to its read lease.
		"read-lease-without-a-quorum": func(x *trap) {
			x.a.crash()
			x.b.crash()
			x.wait(apart)
			x.w.net.sever(x.a.name, x.primary.name, true)
			x.a.start()
			x.awaitHealthy(x.a)
			x.wait(apart)
			x.w.bucket.setOutage(x.primary.name, outBlack)
			x.isolate(x.primary, true)
			x.client.writable(x.ctx, x.awaitSuccessor(x.primary).name)
			x.read(x.primary)
		},
		// Of five voters, one still follows the old Primary, and is asked for a key that the next one has written.
		"read-through-a-minority": func(x *trap) {
			for _, m := range x.w.nodes[3:] {
				m.member.Store(true)
				m.start()
			}
			x.must(x.w.awaitVoters(x.ctx))
			for _, m := range []*machine{x.primary, x.a} {
				x.w.bucket.setOutage(m.name, outBlack)
				x.isolate(m, true)
			}
			x.w.net.sever(x.primary.name, x.a.name, false)
			x.w.net.sever(x.a.name, x.primary.name, false)
			x.client.writable(x.ctx, x.awaitSuccessor(x.primary).name)
			x.read(x.a)
		},
		// A voter has promised the next epoch, never hears who has won, and reaches the old Primary again.
		"promised-voter-meets-the-old-primary": func(x *trap) {
			epoch := x.w.cluster().Epoch
			x.w.bucket.setOutage(x.primary.name, outBlack)
			x.isolate(x.primary, true)
			for end := time.Now().Add(recoverWithin); x.w.cluster().Epoch == epoch && time.Now().Before(end); {
				time.Sleep(time.Millisecond) // await is slower than the elector's announcement
			}
			loser := x.a
			if x.w.cluster().Primary.NodeID == loser.name {
				loser = x.b
			}
			x.w.bucket.setOutage(loser.name, outBlack)
			x.isolate(loser, true)
			x.w.net.sever(x.primary.name, loser.name, false)
			x.w.net.sever(loser.name, x.primary.name, false)
			x.client.writable(x.ctx, x.awaitSuccessor(x.primary).name)
			x.writeInVain(x.primary, 1)
			x.read(x.primary)
			x.wait(5 * time.Second)
		},
		// The Primary wants to leave mode quorum, and can write cluster.json but not the object log.
		"fallback-without-a-flush": func(x *trap) {
			x.isolate(x.a, true)
			x.w.bucket.setOutage(x.primary.name, outChunks)
			x.write(x.primary)
			x.primary.life.stop()
			x.wait(2 * time.Second)
			x.leaveAlone(x.a)
		},
		// The Primary must drop the only other voter that has a write, and can write cluster.json but not the object
		// log.
		"drop-without-a-flush": func(x *trap) {
			x.w.bucket.setOutage(x.primary.name, outChunks)
			x.isolate(x.a, true)
			x.write(x.primary)
			x.b.life.stop()
			x.wait(2 * time.Second)
			x.leaveAlone(x.a)
		},
		// An idle cluster loses the bucket, and then each replica in turn. Only the probe holds the swap back.
		"swap-into-an-outage": func(x *trap) {
			x.w.bucket.setOutage("", outBlack)
			x.isolate(x.a, true)
			x.wait(15 * time.Second)
			x.isolate(x.a, false)
			x.b.crash()
			x.write(x.primary)
		},
		// The voters that have a write stop when there is neither a Primary nor an elector, and all disks are deleted.
		"parting-with-the-only-copies": func(x *trap) {
			x.w.electors[0].crash()
			x.write(x.primary)
			x.primary.crash()
			x.must(errors.Join(x.a.terminate(), x.a.wipe(), x.b.terminate(), x.b.wipe(), x.primary.wipe()))
		},
		// The voter that lacks a write stops while the other two are down, and an empty node takes its place.
		"parting-without-the-write": func(x *trap) {
			x.isolate(x.a, true)
			x.write(x.primary)
			x.primary.crash()
			x.b.crash()
			x.must(errors.Join(x.a.terminate(), x.a.wipe()))
			x.a.start()
			x.leaveAlone(x.a)
		},
		// A voter leaves through the bucket, and comes back to a Primary that still counts its acks.
		"parted-voter-returns": func(x *trap) {
			x.w.bucket.setOutage(x.primary.name, outFail)
			x.w.bucket.setOutage(x.w.electors[0].name, outStale)
			x.isolate(x.a, true)
			x.must(x.a.terminate())
			x.isolate(x.a, false)
			x.a.start()
			x.awaitHealthy(x.a)
			x.w.bucket.setOutage(x.a.name, outStale)
			x.wait(5 * time.Second)
			x.isolate(x.b, true)
			x.writeInVain(x.primary, 1)
			x.wait(time.Second)
			x.w.bucket.setOutage(x.w.electors[0].name, outNone)
			x.leaveAlone(x.b)
		},
		// The Primary commits a forwarded write, and the connection breaks before the answer has arrived.
		"answer-to-a-replica-lost": func(x *trap) {
			x.write(x.a)
			x.w.net.sever(x.primary.name, x.a.name, true)
			x.background.Go(func() {
				x.wait(100 * time.Millisecond)
				x.w.net.breakSome(1, func(from, _ string) bool { return from == x.a.name })
				x.wait(100 * time.Millisecond)
				x.w.net.heal()
			})
			x.write(x.a)
		},
		// A replica is asked for a key that the other two voters have committed while it was waiting for its disk.
		"read-on-a-slow-replica": func(x *trap) {
			x.a.disk.setDelay(500 * time.Millisecond)
			x.write(x.primary)
			x.read(x.a)
			x.a.disk.setDelay(0)
		},
		// Of five voters, only the Primary and one more get a write.
		"two-of-five": func(x *trap) {
			others := x.w.nodes[3:]
			for _, m := range others {
				m.member.Store(true)
				m.start()
			}
			x.must(x.w.awaitVoters(x.ctx))
			others = append(slices.Clone(others), x.b)
			x.w.bucket.setOutage(x.primary.name, outFail)
			for _, m := range others {
				m.crash()
			}
			x.writeInVain(x.primary, 1)
			x.wait(time.Second)
			x.primary.crash()
			x.a.crash()
			for _, m := range others {
				m.start()
			}
			x.allowElection()
		},
		// The Primary wants to go back to mode quorum, and can't record that.
		"quorum-not-recorded": func(x *trap) {
			x.isolate(x.a, true)
			x.b.crash()
			x.wait(10 * time.Second)
			x.w.bucket.setOutage(x.primary.name, outFail)
			x.b.start()
			x.awaitHealthy(x.b)
			x.wait(time.Second)
			x.writeInVain(x.primary, 1)
			x.wait(3 * time.Second) // the Primary takes about a second to try the swap
			x.b.crash()
			x.primary.crash()
			x.isolate(x.a, false)
			x.allowElection()
		},
		// A voter that had the write comes back with an empty disk, and answers in the election.
		"empty-disk-votes": func(x *trap) {
			x.isolate(x.a, true)
			x.write(x.primary)
			x.primary.crash()
			x.b.crash()
			x.must(x.b.wipe())
			x.b.start()
			x.isolate(x.a, false)
			x.allowElection()
		},
		// A voter runs on a second disk for a while and acks from there. Then its first disk is back.
		"second-disk-acks": func(x *trap) {
			x.w.bucket.setOutage(x.primary.name, outFail) // so that the voters stay as they are
			x.b.crash()
			first := x.b.dir + ".first"
			x.must(os.Rename(x.b.dir, first))
			x.b.start()
			x.awaitHealthy(x.b)
			x.isolate(x.a, true)
			x.writeInVain(x.primary, 1)
			x.wait(10 * time.Second)
			x.primary.crash()
			x.b.crash()
			x.must(errors.Join(os.RemoveAll(x.b.dir), os.Rename(first, x.b.dir)))
			x.b.start()
			x.isolate(x.a, false)
			x.allowElection()
		},
		// The Primary dies when a lease has lost some of its keys, and the holder renews it at the next Primary.
		"lease-half-ended": func(x *trap) {
			held := x.ask(x.primary, check.LeaseOp{Kind: check.Grant, TTL: 10 * time.Second})
			var last check.Op
			for i := range 100 {
				key := fmt.Sprint(keyPrefix, i)
				last = x.client.do(x.ctx, check.Op{Client: x.client.name, Node: x.primary.name, Kind: check.Put, Key: key, Value: key, Lease: held.ID})
			}
			x.must(await(x.ctx, "the lease begins to end", func() bool { return x.a.state().GetCommittedRevision() > last.Rev }))
			x.primary.crash()
			next := x.awaitSuccessor(x.primary)
			x.ask(next, check.LeaseOp{Kind: check.Renew, ID: held.ID})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := threeVoters()
			s.API, s.Spare = etcdapi.ProfileEtcd, 2
			s.Lease, s.PriorTimeout = 4*time.Second, 5*time.Second // a read lease lasts longer than an election
			simulate(t, s, func(w *world, ctx context.Context) {
				x := &trap{w: w, ctx: ctx, client: w.newClient(1)}
				defer x.background.Wait()
				x.must(w.awaitVoters(ctx))
				i := slices.Index(w.nodes, w.primary())
				x.primary, x.a, x.b = w.nodes[i], w.nodes[(i+1)%3], w.nodes[(i+2)%3]
				story(x)
			})
		})
	}
}

// threeVoters is a calm world without clients, in which acknowledged writes stay out of the object log for minutes.
func threeVoters() swarm {
	s := newSwarm(*seed, 0)
	s.Nodes, s.Spare, s.Electors, s.Quorum, s.Window, s.Clients, s.Watchers = 3, 0, 1, -1, 0, 0, 0
	s.Rates, s.Snapshots, s.Compaction, s.OneWriteASecond, s.Think = storeRates{}, compaction{}, 0, false, time.Hour
	s.Network, s.Store = delays{Usual: 2 * time.Millisecond}, delays{Usual: 50 * time.Millisecond}
	s.QuorumTimeout, s.FlushAge, s.FlushBytes, s.Deregistration = time.Second, 2*time.Minute, 4<<20, time.Hour
	return s
}

// awaitVoters waits until writes commit by quorum, and every node is a voter with its current disk.
func (w *world) awaitVoters(ctx context.Context) error {
	return w.awaitVoterCount(ctx, len(w.present()))
}

func (w *world) awaitVoterCount(ctx context.Context, n int) error {
	return await(ctx, fmt.Sprint(n, " nodes are the voters"), func() bool {
		c := w.cluster()
		voters := c.Durability.Voters
		return c.Durability.Mode == registry.ModeQuorum && len(voters) == n &&
			!slices.ContainsFunc(voters, func(v registry.NodeRef) bool { return !w.intact(v) }) &&
			sleep(ctx, time.Second) // until the Primary knows, too
	})
}

func await(ctx context.Context, what string, done func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, recoverWithin)
	defer cancel()
	for !done() {
		if !sleep(ctx, 20*time.Millisecond) {
			return fmt.Errorf("%s: not within %v", what, recoverWithin)
		}
	}
	return nil
}

// trap is a world of three voters, and the steps that the stories are made of.
type trap struct {
	w             *world
	ctx           context.Context
	client        *client
	writers       int // clients that writeInVain has made
	background    sync.WaitGroup
	primary, a, b *machine // the first Primary, and the other two
}

func (x *trap) must(err error) {
	if err != nil {
		_ = x.w.fail("the trap was not set: %v", err)
	}
}

func (x *trap) wait(d time.Duration) { sleep(x.ctx, d) }

// allowElection waits for longer than an election takes, if one is possible.
func (x *trap) allowElection() { x.wait(20 * time.Second) }

// depose has another Primary elected, and returns it. The first one can't find that out, but can write the object log.
func (x *trap) depose() *machine {
	x.w.bucket.setOutage(x.primary.name, outStale)
	x.isolate(x.primary, true)
	return x.awaitSuccessor(x.primary)
}

func (x *trap) ask(m *machine, o check.LeaseOp) check.LeaseOp {
	o.Client, o.Node = x.client.name, m.name
	return x.client.ask(x.ctx, o, leaseClient{conn{x.client.party, m.name}})
}

// leaveAlone crashes all other nodes, and gives the elector the chance to choose m.
func (x *trap) leaveAlone(m *machine) {
	for _, other := range x.w.nodes {
		if other != m {
			other.crash()
		}
	}
	x.isolate(m, false)
	x.allowElection()
}

// isolate cuts m off from all other machines, or connects it again. Clients and the bucket still reach it.
func (x *trap) isolate(m *machine, cut bool) {
	if !cut {
		x.wait(2 * time.Second) // let m's streams time out, or their buffered records would still arrive
	}
	for _, other := range x.w.machines() {
		if other != m {
			x.w.net.sever(m.name, other.name, cut)
			x.w.net.sever(other.name, m.name, cut)
		}
	}
}

func (x *trap) awaitHealthy(m *machine) {
	x.must(await(x.ctx, m.name+" is healthy", func() bool { return m.state().GetHealth() == peerpb.Health_HEALTH_HEALTHY }))
}

func (x *trap) awaitSuccessor(of *machine) *machine {
	next := of
	x.must(await(x.ctx, of.name+" has a successor", func() bool {
		next = cmp.Or(x.w.primary(), of)
		return next != of
	}))
	return next
}

// write commits a write that is on the disks but not yet in the bucket.
func (x *trap) write(m *machine) {
	ctx, cancel := context.WithTimeout(x.ctx, recoverWithin)
	defer cancel()
	rev, err := x.client.until(ctx, m.name, keyPrefix+"acknowledged")
	x.must(err)
	if end, err := x.w.logEnd(); err != nil || int64(end) >= rev {
		x.must(fmt.Errorf("the object log ends at %d, and the write is at %d: %v", end, rev, err))
	}
}

func (x *trap) read(m *machine) {
	x.client.do(x.ctx, check.Op{Client: x.client.name, Node: m.name, Kind: check.Read, Key: keyPrefix, End: keyEnd})
}

// writeInVain starts n writes at once that m should be unable to commit.
func (x *trap) writeInVain(m *machine, n int) {
	for range n {
		x.writers++
		c := x.w.newClient(10 + x.writers)
		x.background.Go(func() {
			c.do(x.ctx, check.Op{Client: c.name, Node: m.name, Kind: check.Put, Key: keyPrefix + c.name, Value: c.name})
		})
	}
}
