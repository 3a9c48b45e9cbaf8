package simulation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/fitness"
	votes "github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/test/internal/check"
)

const (
	progressWithin = 30 * time.Second // from the last fault until a core serves and has uploaded
	observeFor     = 30 * time.Second // how long it must then go on, without an election
	requestWithin  = 2 * time.Second  // for a write, its event and a read together
)

// TestProgress checks that a healthy core serves, whatever the other machines do. After random
// faults it chooses a core and repairs it. All other faults stay, and more are added.
func TestProgress(t *testing.T) {
	eachSeed(t, 60, func(t *testing.T, seed uint64) result {
		return simulate(t, progressSwarm(seed), asCluster(2+int(seed%4), func(g *group) {
			g.wait(g.upTo(maxStall))
			g.storm(g.ctx)
			core := g.chooseCore()
			g.repairCore(core)
			g.breakAround(core)
			if !g.expectProgress(core) {
				t.Log("a rival serves instead of the core")
			}
		}))
	})
}

// TestOneBadLink cuts each link of three nodes and their electors for good. That may cause one
// election, after which all nodes serve.
func TestOneBadLink(t *testing.T) {
	other := func(g *group) *machine {
		return slices.DeleteFunc(g.replicas(), func(m *machine) bool { return m == g.leader() })[0]
	}
	for name, c := range map[string]struct {
		electors   int
		withLeader bool // the Primary's process leads the electors
		a, b       func(*group) *machine
	}{
		"primary-leader":          {0, false, (*group).primary, (*group).leader},
		"primary-replica":         {0, false, (*group).primary, other},
		"leading-primary-replica": {0, true, (*group).primary, other},
		"leader-replica":          {0, false, (*group).leader, other},
		"primary-only-elector":    {1, false, (*group).primary, (*group).leader},
	} {
		s := groupSwarm(*seed)
		s.API = etcdapi.ProfileEtcd
		s.Electors = c.electors
		s.Clients = 0
		t.Run(name, func(t *testing.T) {
			simulate(t, s, asCluster(3, func(g *group) {
				g.placePrimary(c.withLeader)
				before := g.cluster().Epoch
				g.cutLink(c.a(g), c.b(g), true)
				g.expectProgress(g.machines())
				if !testing.Short() {
					g.wait(5 * time.Minute) // a node that the leader doesn't hear is deregistered meanwhile
					g.eachMember(func(m *machine) { g.write(m) })
				}
				if now := g.cluster().Epoch; now > before+1 {
					_ = g.fail("the epoch went from %d to %d, want at most one election", before, now)
				}
			}))
		})
	}
}

// TestFreshlyCutLink cuts an idle Primary off from the only elector, and then from the replica that started last. The
// election comes before that replica's rank falls. If it won the tie, a second election would follow.
func TestFreshlyCutLink(t *testing.T) {
	script(t, calmSwarm(3), func(d *drill) {
		d.write()
		time.Sleep(time.Minute)
		primary, before := d.primary(), d.cluster().Epoch
		replicas := slices.DeleteFunc(slices.Clone(d.nodes), func(m *machine) bool { return m == primary })
		newest := slices.MaxFunc(replicas, func(a, b *machine) int {
			return cmp.Compare(a.state().StartTimeUnixNano, b.state().StartTimeUnixNano)
		})
		d.cutLink(primary, d.electors[0], true)
		time.Sleep(2 * time.Second)
		d.cutLink(primary, newest, true)
		time.Sleep(time.Minute)
		if now := d.cluster().Epoch; now != before+1 {
			_ = d.fail("the epoch went from %d to %d, want one election", before, now)
		}
	})
}

// TestFreshOneWayLink blocks the calls of the newest replica to the second newest, shortly before the Primary dies. It
// is the second whose rank will fall, so the link must not count against the newest.
func TestFreshOneWayLink(t *testing.T) {
	script(t, calmSwarm(4), func(d *drill) {
		d.write()
		time.Sleep(20 * time.Second)
		primary := d.primary()
		replicas := slices.DeleteFunc(slices.Clone(d.nodes), func(m *machine) bool { return m == primary })
		oldest, second, newest := replicas[1], replicas[2], replicas[0]
		for _, m := range []*machine{oldest, second, newest} {
			_ = m.terminate()
			m.start()
			time.Sleep(15 * time.Second)
		}
		d.write()
		time.Sleep(time.Minute)
		before := d.cluster().Epoch
		d.net.block(newest.name, second.name, isHung)
		time.Sleep(2500 * time.Millisecond)
		primary.crash()
		time.Sleep(time.Minute)
		if now := d.cluster().Epoch; now != before+1 {
			_ = d.fail("the epoch went from %d to %d, want one election", before, now)
		}
		d.net.heal()
	})
}

// TestSpreadingPartition cuts the Primary off from the only elector, and then from a replica. That replica must survive
// the loss of the other, ten seconds after the first cut.
func TestSpreadingPartition(t *testing.T) {
	const spreadsAfter = 4500 * time.Millisecond
	s := groupSwarm(*seed)
	s.API = etcdapi.ProfileEtcd
	s.Electors = 1
	s.Clients = 0
	simulate(t, s, asCluster(3, func(g *group) {
		primary, replicas := g.primary(), g.replicas()
		g.cutLink(primary, g.leader(), true)
		g.wait(spreadsAfter)
		g.cutLink(primary, replicas[0], true)
		g.wait(apart - spreadsAfter)
		g.unplug(replicas[1])
		g.write(replicas[0])
	}))
}

// TestUnheardNodeFindsThePrimary cuts the Primary off from the only elector. It must follow its successor.
func TestUnheardNodeFindsThePrimary(t *testing.T) {
	for name, also := range map[string]func(*group, *machine){
		"without-the-bucket": func(g *group, m *machine) { g.bucket.setOutage(m.name, outBlack) },
		"after-a-restart": func(_ *group, m *machine) {
			m.crash()
			m.start()
		},
	} {
		s := groupSwarm(*seed)
		s.API = etcdapi.ProfileEtcd
		s.Electors = 1
		t.Run(name, func(t *testing.T) {
			simulate(t, s, asCluster(3, func(g *group) {
				g.cutLink(g.primary(), g.leader(), true)
				also(g, g.primary())
				g.expectProgress(g.machines())
			}))
		})
	}
}

// TestLeaderThatCannotRead has a separate elector that renews its lock, but could hold no election.
func TestLeaderThatCannotRead(t *testing.T) {
	s := groupSwarm(*seed)
	s.API = etcdapi.ProfileEtcd
	s.Electors = 2
	simulate(t, s, asCluster(2, func(g *group) {
		g.inject(g.leader(), defect{ofBucketReads, isHung})
		g.kill(g.primary())
		g.expectProgress(g.present())
	}))
}

func progressSwarm(seed uint64) swarm {
	s, storm, rng := groupSwarm(seed), newSwarm(seed, 0), newRand(seed, "progress")
	s.API = etcdapi.ProfileEtcd
	s.Paced = true
	s.Clients = 1
	s.Electors = []int{0, 0, 0, 1, 2, 2}[rng.IntN(6)]
	s.Quorum = []int{registry.QuorumMajority, registry.QuorumMajority, registry.QuorumMajority, 0, 1, 2}[rng.IntN(6)]
	s.RoundTrip = []time.Duration{0, 2, 20, 50}[rng.IntN(4)] * time.Millisecond
	s.Duration = []time.Duration{0, 5, 15}[rng.IntN(3)] * time.Second
	s.Kinds = storm.Kinds
	s.Calm = storm.Calm
	s.AtOnce = storm.AtOnce
	return s
}

// asCluster runs a story once the given number of machines serve. Unlike asGroup, it has no probes.
func asCluster(size int, story func(*group)) func(*world, context.Context) {
	return func(w *world, ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		g := newGroup(ctx, w)
		for range size {
			g.addMachine().start()
		}
		g.eachMember(func(m *machine) { g.write(m) })
		g.wait(maxStall)
		story(g)
		cancel()
		g.tasks.Wait()
		for _, m := range g.machines() {
			g.setDefect(m, defect{})
		}
	}
}

// chooseCore returns random machines that suffice for an election under the recorded rule, with an
// elector. It tends to leave out the Primary and the leading elector.
func (g *group) chooseCore() (core []*machine) {
	all := slices.Concat(g.present(), g.electors)
	g.rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	for _, m := range []*machine{g.leader(), g.primary()} {
		if i := slices.Index(all, m); i >= 0 && g.rng.IntN(4) > 0 {
			all = append(slices.Delete(all, i, i+1), m)
		}
	}
	isElector := func(m *machine) bool { return slices.Contains(g.electors, m) }
	for _, m := range slices.DeleteFunc(slices.Clone(all), isElector) {
		if !g.canElect(core) || g.rng.IntN(8) == 0 {
			core = append(core, m)
		}
	}
	if i := slices.IndexFunc(all, isElector); i >= 0 {
		core = append(core, all[i])
	}
	g.note("the core is %v; the Primary is %v, the leader %v, and the rule %v", core, g.primary(), g.leader(), g.cluster().Durability)
	return core
}

func (g *group) canElect(nodes []*machine) bool {
	rule := g.cluster().Durability
	if rule.Mode != registry.ModeQuorum {
		return len(nodes) > 0
	}
	absent := func(v registry.NodeRef) bool {
		return !g.intact(v) || !slices.ContainsFunc(nodes, func(m *machine) bool { return m.name == v.NodeID })
	}
	return votes.EnoughPromises(rule, slices.DeleteFunc(slices.Clone(rule.Voters), absent))
}

func (g *group) repairCore(core []*machine) {
	g.bucket.setRates(storeRates{})
	g.bucket.setOutage("", outNone)
	for _, m := range core {
		g.bucket.setOutage(m.name, outNone)
		for _, other := range core {
			g.net.sever(m.name, other.name, false)
		}
		m.hold(false)
		m.start()
	}
}

// breakAround gives the machines outside the core permanent faults.
func (g *group) breakAround(core []*machine) {
	for _, m := range g.machines() {
		if slices.Contains(core, m) {
			continue
		}
		m.defective.Store(true)
		g.breakMachine(m)
		share := pick(g, 0.2, 0.3, 0.4, 0.6)
		for _, other := range g.machines() {
			if other != m && g.rng.Float64() < share {
				g.breakLink(m, other)
			}
		}
	}
}

func (g *group) breakMachine(m *machine) {
	switch x := g.rng.IntN(12); {
	case x < 1:
		g.note("%s goes down", m)
		m.crash()
	case x < 2:
		g.note("%s is paused", m)
		m.hold(true)
	case x < 5:
		o := pick(g, outFail, outBlack, outMute)
		g.note("no object store for %s (%d)", m, o)
		g.bucket.setOutage(m.name, o)
	case x < 7:
		g.inject(m, defect{ofDisk, pick(g, isHung, isHung, isSlow, isRefused, isFull)})
	case x < 9:
		g.inject(m, defect{pick(g, ofBucketReads, ofBucketWrites), pick(g, isHung, isSlow, isRefused)})
	}
}

func (g *group) breakLink(a, b *machine) {
	if g.rng.IntN(2) == 0 {
		a, b = b, a
	}
	switch g.rng.IntN(4) {
	case 0:
		g.note("no packet gets from %s to %s", a, b)
		g.net.sever(a.name, b.name, true)
	case 1:
		f := pick(g, isHung, isRefused)
		g.note("connections from %s to %s are %s", a, b, f)
		g.net.block(a.name, b.name, f)
	default:
		g.note("the link between %s and %s is cut", a, b)
		g.cutLink(a, b, true)
	}
}

// expectProgress is the oracle. There is only one Primary, so the core may lose against a rival:
// as many other nodes that serve and upload, under a Primary that a part of the core can't reach.
// It reports whether the core itself serves.
func (g *group) expectProgress(core []*machine) bool {
	delayed := slices.DeleteFunc(g.present(), func(m *machine) bool { return !g.startsSlowly(m) })
	g.wait(progressWithin - uploadWithin)
	g.expectUpload()
	epoch, primary := g.cluster().Epoch, g.primary()
	nodes := g.present()
	slow := g.slowPrimaryOutranks(core)
	results := make([]error, len(nodes))
	var clients sync.WaitGroup
	for i, m := range nodes {
		c := g.newClient(300 + 10*len(delayed) + i) // a repeated observation needs other names
		clients.Go(func() {
			if slices.Contains(core, m) && !slow {
				results[i] = c.exercise(g.ctx, m.name)
			} else {
				results[i] = c.eventuallyWrites(g.ctx, m.name)
			}
		})
	}
	g.wait(observeFor - uploadWithin)
	g.expectUpload()
	clients.Wait()
	// A node that arrives late can give another side the majority, so the time counts again from its arrival.
	if slices.ContainsFunc(delayed, func(m *machine) bool { return !g.startsSlowly(m) }) {
		return g.expectProgress(core)
	}
	// A Primary whose uploads succeed makes no probes, so it may notice only now that its reads are refused.
	// The clients have been checked throughout its replacement.
	replacedLate := g.readsAreRefused(primary) && g.primary() != primary && g.cluster().Epoch == epoch+1
	if now := g.cluster().Epoch; now != epoch && !replacedLate {
		_ = g.fail("the epoch went from %d to %d, want no election", epoch, now)
	}

	var stranded []error
	coreNodes, serving, reachable := 0, 0, false
	for i, m := range nodes {
		if results[i] == nil {
			serving++
		}
		if !slices.Contains(core, m) {
			continue
		}
		coreNodes++
		if results[i] != nil {
			stranded = append(stranded, fmt.Errorf("%s: %w (%s)", m, results[i], m.readiness()))
			joined := m.state().GetPromisedEpoch() > 0
			reachable = reachable || joined && g.net.connects(m.name, g.cluster().Primary.NodeID)
		}
	}
	if serving < coreNodes || reachable {
		_ = g.fail("%d nodes serve under %v, want the core %v: %v", serving, g.primary(), core, errors.Join(stranded...))
	}
	return len(stranded) == 0
}

// startsSlowly reports whether m has not opened its ports yet, and its slow bucket may let it do so at any time.
func (g *group) startsSlowly(m *machine) bool {
	g.net.mu.Lock()
	defer g.net.mu.Unlock()
	d := g.net.defects[m.name]
	return d.ofBucket() && d.failure == isSlow && m.up() && m.node.Load() == nil
}

func (g *group) readsAreRefused(m *machine) bool {
	g.net.mu.Lock()
	defer g.net.mu.Unlock()
	return m != nil && g.net.defects[m.name] == defect{ofBucketReads, isRefused}
}

// slowPrimaryOutranks reports whether the Primary has a slow disk, and leads because each of the
// core's nodes is cut off from most others.
func (g *group) slowPrimaryOutranks(core []*machine) bool {
	wellConnected := func(m *machine) bool {
		return m.dir != "" && m.state().GetVitals().GetUnfit().GetResource() != string(fitness.Network)
	}
	primary := g.primary()
	return primary != nil && primary.state().GetVitals().GetDisk().GetBad() && !slices.ContainsFunc(core, wellConnected)
}

// expectUpload checks that the writes acknowledged so far reach the log in the usual time.
func (g *group) expectUpload() {
	var acknowledged int64
	for _, o := range g.history.Ops() {
		if o.Write() && o.Outcome == check.Done {
			acknowledged = max(acknowledged, o.Rev)
		}
	}
	ctx, cancel := context.WithTimeout(g.ctx, uploadWithin+time.Millisecond)
	defer cancel()
	g.wait(uploadWithin - time.Second)
	if err := g.logged(ctx, acknowledged); err != nil {
		_ = g.fail("the object log lacks acknowledged writes: %v", err)
	}
	<-ctx.Done()
}

// exercise writes, watches, reads and renews leases through node for observeFor. It returns the
// first failure.
func (c *client) exercise(ctx context.Context, node string) error {
	end := time.Now().Add(observeFor)
	k := newKeeper(c)
	err := c.writeWatchRead(ctx, node)
	if err == nil {
		err = cmp.Or(k.acquire(ctx, node, longTTL), k.acquire(ctx, node, 4*time.Second))
	}
	renewing, stop := context.WithCancel(ctx)
	var renewer sync.WaitGroup
	renewer.Go(func() { k.run(renewing, node) })
	for err == nil && time.Now().Before(end) && sleep(ctx, 3*time.Second) {
		err = c.writeWatchRead(ctx, node)
	}
	stop()
	renewer.Wait()
	k.release(node)
	if err == nil && k.lost > 0 {
		return fmt.Errorf("%d renewed leases were lost", k.lost)
	}
	return err
}

func (c *client) eventuallyWrites(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, observeFor/2)
	defer cancel()
	_, err := c.until(ctx, node, keyPrefix+c.name)
	return err
}

func (c *client) writeWatchRead(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, requestWithin)
	defer cancel()
	o := c.write(keyPrefix + c.name)
	o.Client, o.Node = c.name, node
	o = c.do(ctx, o)
	if o.Outcome != check.Done {
		return fmt.Errorf("writing at %v: %v, %w", o.Call, o.Outcome, o.Err)
	}
	if err := c.awaitEvent(ctx, o); err != nil {
		return fmt.Errorf("watching at %v: %w", o.Return, err)
	}
	o = c.do(ctx, check.Op{Client: c.name, Node: node, Kind: check.Read, Key: o.Key})
	if o.Err != nil {
		return fmt.Errorf("reading at %v: %w", o.Call, o.Err)
	}
	return nil
}

// awaitEvent waits until a watch delivers the event of a write. The watch ends with ctx.
func (c *client) awaitEvent(ctx context.Context, write check.Op) error {
	stream, err := conn{c.party, write.Node}.watch(ctx)
	if err != nil {
		return err
	}
	create := &pb.WatchCreateRequest{Key: []byte(write.Key), StartRevision: write.Rev}
	err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	var answer *pb.WatchResponse
	for err == nil && len(answer.GetEvents()) == 0 {
		answer, err = stream.Recv()
	}
	return err
}
