package simulation

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/recovery"
	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

var allCells = flag.Bool("all-cells", os.Getenv("NETSY_TEST_ALL") == "true", "run every cell of the fault and damage matrices instead of a sample")

// cell is one case of the fault matrix: in some starting condition, a machine in some role gets a
// defect, and 30 s later something else happens.
type cell struct {
	start  start
	defect defect // zero if only the sequel happens
	role   role
	sequel sequel
}

type role string

const (
	asPrimary role = "primary"
	asReplica role = "replica"
	asElector role = "elector"
	asBoth    role = "primary-and-elector" // as on the first machine of a cluster
	asNewNode role = "new-node"
)

type sequel string

const (
	thenNothing        sequel = "nothing"
	thenDeath          sequel = "death"   // the Primary dies
	thenSIGTERM        sequel = "sigterm" // to the Primary
	thenReplicaDeath   sequel = "replica-death"
	thenReplicaSIGTERM sequel = "replica-sigterm"
	thenLoss           sequel = "loss"    // of a quorum's disks, which an operator accepts
	thenRolling        sequel = "rolling" // replacement of all machines, in any order
)

const (
	sequelAfter   = 30 * time.Second
	failoverSyncs = 20              // writes to a disk, one after another, between a fault and normal service
	dropWithin    = 5 * time.Second // how long a dead voter may stay listed
	uploadWithin  = 7 * time.Second
	keepzGrace    = 30 * time.Second // how long /keepz must fail before the scaling group acts
)

var (
	starts  = []start{caughtUp, withBacklog, farBucket, slowDisks, anotherUnfit, spreading}
	roles   = []role{asBoth, asReplica, asPrimary, asElector, asNewNode}
	sequels = []sequel{
		thenDeath, thenRolling, thenSIGTERM, thenNothing, thenReplicaDeath, thenReplicaSIGTERM, thenLoss,
	}
)

// cells returns cells in which every two values meet, and a sample with each value. The seed
// decides which pairs share a cell. The sample also changes the voters under a backlog.
func cells(seed uint64) (all, sample []cell) {
	shift := int(seed % 210)
	for i, d := range allDefects() {
		for j := range sequels { // the longest list
			c := cell{
				start:  starts[(j+shift)%len(starts)],
				defect: d,
				role:   roles[(2*i+j+shift)%len(roles)],
				sequel: sequels[(i+j)%len(sequels)],
			}
			if all = append(all, c); j == (i+shift)%len(starts) {
				sample = append(sample, c)
			}
		}
	}
	ofVotes := []sequel{thenSIGTERM, thenReplicaDeath, thenReplicaSIGTERM, thenLoss}
	for _, st := range starts {
		for _, then := range sequels {
			c := cell{start: st, role: asBoth, sequel: then}
			if all = append(all, c); st == withBacklog && slices.Contains(ofVotes, then) {
				sample = append(sample, c)
			}
		}
	}
	return all, sample
}

func (c cell) values() []string {
	return []string{string(c.start), c.defect.String(), string(c.role), string(c.sequel)}
}

func TestCellsCoverAllPairs(t *testing.T) {
	sizes := []int{len(starts), len(allDefects()), len(roles), len(sequels)}
	for seed := range uint64(210) {
		all, sample := cells(seed)
		count := func(cells []cell, a, b int) int {
			seen := map[[2]string]bool{}
			for _, c := range cells {
				if c.defect != (defect{}) {
					seen[[2]string{c.values()[a], c.values()[b]}] = true
				}
			}
			return len(seen)
		}
		for a := range sizes {
			if got := count(sample, a, a); got != sizes[a] {
				t.Fatalf("seed %d: the sample has %d values of dimension %d, want %d", seed, got, a, sizes[a])
			}
			for b := range a {
				if got, want := count(all, a, b), sizes[a]*sizes[b]; got != want {
					t.Fatalf("seed %d: dimensions %d and %d meet in %d pairs, want %d", seed, a, b, got, want)
				}
			}
		}
	}
}

// TestFaultMatrix judges every cell by one oracle: no acknowledged write is lost unless an operator
// accepts that, and soon after each event the intact machines serve at normal latency and upload.
// The defect is never repaired. Clients use leases and transactions of several keys throughout.
func TestFaultMatrix(t *testing.T) {
	all, sample := cells(*seed)
	for i, c := range all {
		if *allCells || slices.Contains(sample, c) {
			s := groupSwarm(*seed + uint64(i))
			s.Paced, s.API, s.Loses = true, etcdapi.ProfileEtcd, c.sequel == thenLoss
			c.start.configure(&s)
			playUnderLoad(t, s, strings.Join(c.values(), ","), c.size(), c.play)
		}
	}
}

// size returns the number of machines before the defect.
func (c cell) size() int {
	size := 3
	if c.role == asNewNode {
		size--
	}
	if c.start == anotherUnfit {
		size++
	}
	return size
}

// stall returns how long the defect may disturb the intact machines.
func (c cell) stall() time.Duration {
	if c.defect == (defect{ofDisk, isSlow}) || c.defect == (defect{ofDisk, isHung}) {
		return maxStall
	}
	return greyStall
}

// makeExceptions relaxes the oracle for some cells.
func (c cell) makeExceptions(s *scaler) {
	attempts := time.Duration(1)
	// A node whose requests succeed every few seconds isn't unfit, because a high error rate of the bucket itself looks
	// the same. As Primary it serves at normal latency, but an upload may need several attempts. If all of them happen to fail
	// for 5 s, the node is rightly replaced, which may be at any time.
	if c.defect.ofBucket() && c.defect.failure == isIntermittent {
		s.uploadWithin, attempts = 30*time.Second, 6
		s.noticedLate = true
	}
	// A Primary whose uploads succeed makes no probes, and serves at normal latency. It notices refused reads with its
	// next routine one, up to 25 s later.
	if c.defect == (defect{ofBucketReads, isRefused}) {
		s.noticedLate = true
	}
	if c.start == withBacklog {
		s.uploadWithin += attempts * backlogUpload
	}
}

func (c cell) play(g *group) {
	s := newScaler(g)
	c.makeExceptions(s)
	if c.start == anotherUnfit {
		g.excuse(greyStall)
		g.inject(pick(g, g.replicas()...), defect{ofDisk, isSlow})
		g.wait(greyStall)
	}
	m := g.machineAs(c.role)
	if c.start == withBacklog {
		g.buildBacklog()
	}
	switch {
	case c.defect != (defect{}):
		c.playDefect(s, m)
	case c.start == spreading: // as when the machines' credentials expire
		g.inject(m, defect{ofBucketWrites, isRefused})
		s.spread(m, defect{ofBucketWrites, isRefused})
		g.cure(m)
		s.expectService(greyStall)
	}
	if !g.failed() {
		c.playSequel(s)
	}
	g.stops.Wait()
	g.excuse(greyStall)
	for _, m := range g.nodes {
		if m.defective.Load() {
			g.unplug(m)
		}
	}
}

func (c cell) playDefect(s *scaler, m *machine) {
	next := time.Now().Add(sequelAfter)
	s.inject(m, c.defect)
	if c.start == spreading {
		s.spread(m, c.defect)
	}
	s.tasks.Go(func() { s.checkVerdictInStalls(m) })
	s.expectService(c.stall())
	s.run(time.Until(next))
	c.checkDiagnosis(s.group, m)
}

func (c cell) playSequel(s *scaler) {
	primary := s.primary()
	switch c.sequel {
	case thenNothing:
		s.expectService(keepzGrace)
	case thenDeath:
		s.unplug(primary)
		s.expectService(greyStall)
	case thenSIGTERM:
		stall := maxStall
		if primary.defective.Load() {
			stall = greyStall
		}
		s.stop(primary)
		s.expectService(stall)
	case thenReplicaDeath:
		m := s.intactReplica()
		s.unplug(m)
		s.tasks.Go(func() { s.expectDropped(m) })
		s.expectService(maxStall)
	case thenReplicaSIGTERM:
		s.stop(s.intactReplica())
		s.expectService(0)
	case thenLoss:
		s.loseQuorum(primary)
		s.expectService(greyStall)
	case thenRolling:
		s.replaceAll()
	}
}

func (g *group) intactReplica() *machine {
	return pick(g, slices.DeleteFunc(g.replicas(), func(m *machine) bool { return m.defective.Load() })...)
}

// expectDropped checks that the cluster soon stops depending on a machine that has just died.
func (g *group) expectDropped(m *machine) {
	g.wait(dropWithin)
	d := g.cluster().Durability
	listed := func(v registry.NodeRef) bool { return v.NodeID == m.name }
	if d.Mode == registry.ModeQuorum && slices.ContainsFunc(d.Voters, listed) {
		_ = g.fail("%s is still a voter %v after its death: %v", m.name, dropWithin, d)
	}
}

// loseQuorum crashes the Primary with writes that no other machine has. Its successor acknowledges
// other writes, and is lost with all the rest. The old Primary returns, and the loss is accepted.
func (g *group) loseQuorum(old *machine) {
	allIntact := len(g.healthy()) == len(g.nodes)
	g.excuse(2 * time.Minute)
	g.setAilment(old, mute)
	for i := range 20 {
		c := g.newClient(200 + i)
		o := c.write(keyPrefix + c.name)
		o.Client, o.Node = c.name, old.name
		g.tasks.Go(func() { c.do(g.ctx, o) })
	}
	g.wait(500 * time.Millisecond)
	old.crash()
	successor := g.intactReplica()
	g.write(successor)
	g.wait(3 * time.Second) // until a quorum commits, so that the log lacks the next writes
	for range 5 {
		g.write(successor)
	}
	for _, m := range g.present() {
		if m != old {
			g.kill(m)
		}
	}
	g.repair(old)
	old.start()
	g.launch(2)
	g.wait(apart)
	// With a defective machine, there may have been no quorum to lose.
	err := cmp.Or(g.shortenJump(), g.acceptLoss(g.ctx))
	if err != nil && (allIntact || !errors.Is(err, recovery.ErrNotNeeded)) {
		_ = g.fail("accepting the loss: %v", err)
	}
}

// shortenJump withdraws the reservation, which no cell uses. Skipping it would take minutes.
func (g *group) shortenJump() error {
	reg := registry.New(g.bucket.of(g.client.party), clusterID)
	_, err := reg.UpdateCluster(g.ctx, func(c *registry.Cluster) error {
		c.Reserved = 1 // 0 would leave the stored field as it is
		return nil
	})
	return err
}

// machineAs returns a machine that has the given role, and no other.
func (g *group) machineAs(r role) *machine {
	if r == asPrimary || r == asElector {
		request := &peerpb.StepDownRequest{Epoch: int64(g.cluster().Epoch)}
		if _, err := g.primary().node.Load().PeerServer().StepDown(g.ctx, request); err != nil {
			_ = g.fail("separating the Primary from the leading elector: %v", err)
		}
		g.wait(maxStall)
	}
	g.wait(g.upTo(maxStall)) // the defect may begin at any point of the processes' periods
	switch r {
	case asNewNode:
		return g.launchWith("")
	case asReplica:
		return g.intactReplica()
	case asElector:
		return g.leader()
	}
	return g.primary()
}

// scaler is the controller of a scaling group. It deletes a disk if /keepz keeps failing, or after exit status 0.
type scaler struct {
	*group
	unwanted     map[*machine]time.Duration // how long /keepz has been failing
	uploadWithin time.Duration
	noticedLate  bool // the defect disturbs no write, so its Primary may be replaced at any time
}

func newScaler(g *group) *scaler {
	return &scaler{group: g, unwanted: map[*machine]time.Duration{}, uploadWithin: uploadWithin}
}

// run waits for d, and meanwhile replaces machines whose /keepz keeps failing.
func (s *scaler) run(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end) && !s.failed(); s.wait(min(time.Second, time.Until(end))) {
		s.checkSomeAreKept()
		for _, m := range s.present() {
			keep, why := m.keepz()
			switch s.unwanted[m] += time.Second; {
			case keep:
				delete(s.unwanted, m)
			case s.unwanted[m] < keepzGrace:
			case !m.defective.Load():
				_ = s.fail("the intact %s asks to be replaced: %s", m.name, why)
			default:
				s.unplug(m)
				s.launch(1)
			}
		}
	}
}

func (g *group) checkSomeAreKept() {
	kept := func(m *machine) bool {
		keep, _ := m.keepz()
		return keep
	}
	if !slices.ContainsFunc(g.present(), kept) {
		_ = g.fail("/keepz asks for all machines at once")
	}
}

// keepz asks /keepz. A node that has not started has no health port in the simulation, and is kept.
func (m *machine) keepz() (keep bool, body string) {
	answer := httptest.NewRecorder()
	if n := m.node.Load(); n != nil {
		n.HealthHandler(nil).ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/keepz", nil))
	}
	return answer.Code == http.StatusOK, answer.Body.String()
}

// stop sends SIGTERM. Only a defective machine may refuse to release its disk, and is then started again.
func (s *scaler) stop(m *machine) {
	if !m.defective.Load() {
		s.terminate(m)
		return
	}
	s.note("%s gets SIGTERM", m.name)
	s.remove(m)
	s.stops.Go(func() {
		if err := m.terminate(); err != nil {
			s.note("%s keeps its disk: %v", m.name, err)
			m.start()
			return
		}
		s.discard(m)
	})
}

// replaceAll replaces the machines one after the other. Each new machine starts before the old one stops.
func (s *scaler) replaceAll() {
	old := s.present()
	for _, i := range s.rng.Perm(len(old)) {
		if m := old[i]; m.member.Load() && !s.failed() {
			s.excuse(greyStall)
			s.write(s.launchWith(""))
			s.excuse(greyStall)
			s.stop(m)
			s.run(apart)
		}
	}
	s.expectService(greyStall - apart)
}

// replacedLate reports whether an election has just replaced a Primary whose defect is noticed late. It is true only once.
func (s *scaler) replacedLate(primary *machine) bool {
	replaced := s.noticedLate && primary != nil && primary.defective.Load() && s.primary() != primary
	if replaced {
		s.noticedLate = false
	}
	return replaced
}

// expectService is the oracle for liveness. After the stall, each intact machine must answer every write at normal
// latency, and the first of those writes must reach the bucket in the usual time.
func (s *scaler) expectService(stall time.Duration) {
	pause := time.Second
	if stall == 0 {
		pause = 100 * time.Millisecond // so that no stall fits between two writes
	} else {
		stall += failoverSyncs * s.swarm.Fsync
	}
	s.excuse(stall + s.normalLatency())
	machines := s.healthy()
	s.run(stall)
	primary := s.primary()
	var first int64
	for end := time.Now().Add(s.uploadWithin); time.Now().Before(end) && !s.failed(); s.wait(pause) {
		for _, m := range machines {
			began := time.Now()
			first = cmp.Or(first, s.write(m))
			took := time.Since(began)
			switch {
			case took <= s.normalLatency():
			case took <= maxStall && s.replacedLate(primary):
				s.expectService(maxStall)
				return
			default:
				_ = s.fail("a write on %s took %v: %s", m.name, took, m.readiness())
			}
		}
	}
	if end, err := s.logEnd(); !s.failed() && int64(end) < first {
		_ = s.fail("revision %d is not in the object log after %v, which ends at %d: %v", first, s.uploadWithin, end, err)
	}
}

// TestSharedFaults checks that a fault common to all machines causes no election or loss of quorum, even when it ends.
func TestSharedFaults(t *testing.T) {
	stories := map[string]func(*group){
		"a-third-of-requests-fail": func(g *group) { g.bucket.setRates(storeRates{Refused: 0.3}) },
		"chunks-refused":           func(g *group) { g.bucket.setOutage("", outChunks) },
	}
	for _, d := range allDefects() {
		if d.ofBucket() && d.failure != isIntermittent || d == (defect{ofDisk, isSlow}) {
			stories[d.String()] = func(g *group) {
				if !d.ofBucket() {
					g.excuse(2 * time.Minute)
				}
				g.eachMember(func(m *machine) { g.setDefect(m, d) })
			}
		}
	}
	for name, begin := range stories {
		play(t, name, 3, func(g *group) {
			before := g.cluster()
			begin(g)
			newScaler(g).run(70 * time.Second)
			g.expectSharedDiagnosis(name)
			g.bucket.repair()
			g.eachMember(func(m *machine) { g.setDefect(m, defect{}) })
			g.wait(greyStall)
			if c := g.cluster(); c.Epoch != before.Epoch || len(c.Durability.Voters) != 3 {
				_ = g.fail("epoch %d became epoch %d, with the rule %v", before.Epoch, c.Epoch, c.Durability)
			}
		})
	}
}

// TestPrimaryStaysWithoutSuccessor interrupts the network while no Primary can be elected.
func TestPrimaryStaysWithoutSuccessor(t *testing.T) {
	for _, f := range []failure{isRefused, isHung} {
		play(t, "bucket-"+string(f), 3, func(g *group) {
			p := g.primary()
			g.eachMember(func(m *machine) { g.setDefect(m, defect{ofBucketWrites, f}) })
			g.wait(apart)
			g.excuse(90*time.Second + maxStall)
			g.setAilment(p, cutOff)
			g.wait(90 * time.Second)
			g.repair(p)
			g.wait(greyStall)
			g.eachMember(func(m *machine) { g.write(m) })
			g.eachMember(func(m *machine) { g.setDefect(m, defect{}) })
		})
	}
}

// TestPrimaryLosesAThrottledBucket uses a store on which the peers' probes take over a second.
func TestPrimaryLosesAThrottledBucket(t *testing.T) {
	s := groupSwarm(*seed)
	s.OneWriteASecond = true
	playIn(t, s, "writes-hang", 3, func(g *group) {
		m := g.primary()
		g.inject(m, defect{ofBucketWrites, isHung})
		newScaler(g).expectService(greyStall)
		g.excuse(greyStall)
		g.unplug(m)
	})
}

// TestKeyringRefused checks that a term outlasts an upload that must first read the keyring again.
func TestKeyringRefused(t *testing.T) {
	s := groupSwarm(*seed)
	s.Encrypted = true
	playIn(t, s, "for-twenty-minutes", 3, func(g *group) {
		g.eachMember(func(m *machine) { g.setDefect(m, defect{ofBucketReads, isRefused}) })
		g.wait(20 * time.Minute)
		g.eachMember(func(m *machine) { g.setDefect(m, defect{}) })
	})
}

// TestUnfitVoterInAnElection kills the Primary before the cluster has detected that a voter can't write to the bucket.
func TestUnfitVoterInAnElection(t *testing.T) {
	for i := range 2 { // one of the two wins a tie
		play(t, fmt.Sprint("its-promise-counts-", i), 3, func(g *group) {
			m := g.replicas()[i]
			g.inject(m, defect{ofBucketWrites, isRefused})
			g.net.sever(g.primary().name, m.name, true) // so that its history is not the longest
			g.wait(10 * time.Millisecond)
			g.kill(g.primary())
			newScaler(g).expectService(greyStall)
			g.kill(m)
		})
	}
	play(t, "its-longer-history-is-adopted", 3, func(g *group) {
		p, unfit, behind := g.primary(), g.replicas()[0], g.replicas()[1]
		g.excuse(greyStall)
		g.setDefect(unfit, defect{ofBucketWrites, isRefused})
		g.net.sever(p.name, behind.name, true)
		g.write(p)
		g.kill(p)
		if g.wait(greyStall); g.primary() != behind {
			_ = g.fail("%s has the bucket, and is not the Primary", behind.name)
		}
		g.setDefect(unfit, defect{})
	})
}

// TestNodeWithDataOutlastsADamagedLock restarts a node whose elector can't work. The process must not exit.
func TestNodeWithDataOutlastsADamagedLock(t *testing.T) {
	play(t, "restart", 1, func(g *group) {
		m := g.primary()
		g.excuse(2 * greyStall)
		m.crash()
		_, damaged := g.bucket.mem.Put(g.ctx, elector.LockKey, []byte("{"), objectstore.Always())
		m.start()
		g.wait(greyStall)
		if err := cmp.Or(damaged, g.bucket.mem.Delete(g.ctx, elector.LockKey, objectstore.Always())); err != nil {
			_ = g.fail("%v", err)
		}
	})
}

// TestKeepzAfterSIGTERM checks that a machine that can't exit is released by /keepz.
func TestKeepzAfterSIGTERM(t *testing.T) {
	play(t, "hung-disk", 3, func(g *group) {
		m := g.primary()
		g.afflict(m, frozenDisk)
		g.wait(maxStall)
		m.life.stop()
		g.wait(keepzGrace)
		if keep, body := m.keepz(); keep {
			_ = g.fail("/keepz keeps the machine: %s", body)
		}
		g.unplug(m)
	})
}

// TestUnfitReplicaLosesItsVote uses defects under which the replica still acknowledges every write.
func TestUnfitReplicaLosesItsVote(t *testing.T) {
	for _, d := range []defect{{ofDisk, isSlow}, {ofAddress, isHung}} {
		play(t, d.String(), 3, func(g *group) {
			m := g.replicas()[0]
			g.inject(m, d)
			g.wait(sequelAfter)
			if voters := g.cluster().Durability.Voters; len(voters) != 2 || voters[0].NodeID == m.name || voters[1].NodeID == m.name {
				_ = g.fail("the voters are %v", voters)
			}
			g.setDefect(m, defect{}) // the story's end checks that it votes again
		})
	}
}
