package simulation

import (
	"cmp"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

var allCells = flag.Bool("all-cells", os.Getenv("NETSY_TEST_ALL") == "true", "run every cell of the fault and damage matrices instead of a sample")

// cell is one case of the fault matrix: a machine in some role gets a defect, and 30 s later something else happens.
type cell struct {
	defect defect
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
	thenNothing sequel = "nothing"
	thenDeath   sequel = "death"   // the Primary dies
	thenSIGTERM sequel = "sigterm" // to the Primary
	thenRolling sequel = "rolling" // replacement of all machines, in any order
)

const (
	sequelAfter   = 30 * time.Second
	normalLatency = 500 * time.Millisecond
	uploadWithin  = 7 * time.Second
	keepzGrace    = 30 * time.Second // how long /keepz must fail before the scaling group acts
)

// TestFaultMatrix judges every cell by one oracle: no acknowledged write is lost, and 20 s after each event the intact
// machines serve at normal latency and upload. The defect is never repaired. The sample has one cell for each defect.
func TestFaultMatrix(t *testing.T) {
	roles := []role{asBoth, asReplica, asPrimary, asElector, asNewNode}
	sequels := []sequel{thenDeath, thenRolling, thenSIGTERM, thenNothing}
	for i, d := range allDefects() {
		for j := range len(roles) * len(sequels) { // the lengths have no common divisor, so j yields every pair
			if *allCells || j == (i+i/len(roles)+int(*seed%20))%20 {
				c := cell{d, roles[j%len(roles)], sequels[j%len(sequels)]}
				s := groupSwarm(*seed + uint64(i+j))
				s.Paced = true
				playIn(t, s, fmt.Sprintf("%v,%s,%s", c.defect, c.role, c.sequel), c.size(), c.play)
			}
		}
	}
}

// size returns the number of machines before the defect.
func (c cell) size() int {
	if c.role == asNewNode {
		return 2
	}
	return 3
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
	// A node whose requests succeed every few seconds isn't unfit, because a high error rate of the bucket itself looks
	// the same. As Primary it serves at normal latency, but an upload may need several attempts.
	if c.defect.ofBucket() && c.defect.failure == isIntermittent {
		s.uploadWithin = 30 * time.Second
	}
}

func (c cell) play(g *group) {
	s := newScaler(g)
	c.makeExceptions(s)
	m := g.machineAs(c.role)
	next := time.Now().Add(sequelAfter)
	g.inject(m, c.defect)
	g.tasks.Go(func() { g.checkVerdictInStalls(m) })
	s.expectService(c.stall())
	s.run(time.Until(next))
	c.checkDiagnosis(g, m)
	switch c.sequel {
	case thenNothing:
		s.expectService(keepzGrace)
	case thenDeath:
		g.unplug(g.primary())
		s.expectService(greyStall)
	case thenSIGTERM:
		s.stop(g.primary())
		s.expectService(greyStall)
	case thenRolling:
		s.replaceAll()
	}
	g.stops.Wait()
	g.excuse(greyStall)
	g.unplug(m)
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
		return pick(g, g.replicas()...)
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
}

func newScaler(g *group) *scaler { return &scaler{g, map[*machine]time.Duration{}, uploadWithin} }

// run waits for d, and meanwhile replaces machines whose /keepz keeps failing.
func (s *scaler) run(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end) && !s.failed(); s.wait(min(time.Second, time.Until(end))) {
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

// expectService is the oracle for liveness. After the stall, each intact machine must answer every write at normal
// latency, and the first of those writes must reach the bucket in the usual time.
func (s *scaler) expectService(stall time.Duration) {
	s.excuse(stall + normalLatency)
	machines := s.healthy()
	s.run(stall)
	var first int64
	for end := time.Now().Add(s.uploadWithin); time.Now().Before(end) && !s.failed(); s.wait(time.Second) {
		for _, m := range machines {
			began := time.Now()
			first = cmp.Or(first, s.write(m))
			if took := time.Since(began); took > normalLatency {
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
