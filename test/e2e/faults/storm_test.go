//go:build linux

package faults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/cluster"
)

// storm injects random, overlapping faults into a cluster.
type storm struct {
	*site
	u       *use
	rnd     *rand.Rand
	ills    []ill
	small   map[*cluster.Member]bool // nodes whose disk can be filled
	counted map[string]int           // events of each kind
}

// ill is an active fault.
type ill struct {
	what   string
	whose  []*cluster.Member // members exempt from other faults meanwhile; empty for link and bucket faults
	repair func()
}

// most limits the concurrent faults. With more, the cluster would rarely make progress.
const most = 3

// TestStorm injects random faults into nodes, electors, links, disks and the bucket. Once all are repaired, the cluster
// must serve again with a consistent history.
func TestStorm(t *testing.T) {
	t.Run("bucket", func(t *testing.T) { newCluster(t, cluster.Nodes(3)).storm(true) })
	t.Run("two machines", func(t *testing.T) { newCluster(t, cluster.Nodes(2)).storm(true) })
	t.Run("separate roles", func(t *testing.T) {
		// Nodes that lost their disk load snapshots. The log is kept, because the checks read all of it.
		often := cluster.Set("snapshot", map[string]any{"threshold_records": 100, "retention": "24h"})
		newCluster(t, withCA(3, 2, cluster.Compactors(2), often)...).storm(true)
	})
	t.Run("without a quorum", func(t *testing.T) { // so any disk can be deleted at any time
		newCluster(t, withCA(2, 2, cluster.Set("replication.quorum", 0))...).storm(false)
	})
}

func (c *site) storm(byQuorum bool) {
	t, rnd := c.t, random(c.t)
	awaitVoters := func() {
		if byQuorum {
			c.AwaitVoters()
		}
	}
	if rnd.IntN(2) == 0 || !byQuorum {
		c.useEtcdAPI()
	}
	s := &storm{site: c, rnd: rnd, small: map[*cluster.Member]bool{}, counted: map[string]int{}}
	for _, m := range c.Nodes() {
		err := m.MountDisk(512 << 20)
		if s.small[m] = err == nil; err != nil {
			t.Logf("the storm won't fill this disk: %v", err)
		}
	}
	c.startAll()
	awaitVoters()
	s.u = c.use(t)
	s.u.more(50)
	for end := time.Now().Add(*duration); time.Now().Before(end); {
		s.event()
		// Faults last from much less than a failover to more than one.
		<-time.After(time.Duration(s.rnd.Int64N(int64(2 * failoverTime))))
	}
	for len(s.ills) > 0 {
		s.repair(0)
	}
	s.survivors()
	c.AwaitPrimary()
	s.u.more(50)
	awaitVoters()
	s.u.more(50)
	t.Log("what happened:", s.counted)
	s.u.conclude()
}

// event either repairs a fault or injects a new one, with equal probability.
func (s *storm) event() {
	s.t.Helper()
	s.survivors()
	if len(s.ills) > 0 && (len(s.ills) >= most || s.rnd.IntN(2) == 0) {
		s.repair(s.rnd.IntN(len(s.ills)))
		return
	}
	kinds := []func() (ill, bool){s.kill, s.kill, s.restart, s.pause, s.wipe, s.cutOff, s.cutOff, s.split, s.badBucket, s.badBucket, s.slowLinks, s.fullDisk, s.twin, s.machine, s.crowd}
	i, ok := kinds[s.rnd.IntN(len(kinds))]()
	if !ok {
		return
	}
	kind, _, _ := strings.Cut(i.what, ":")
	s.counted[kind]++
	s.t.Logf("%s (revision %d)", i.what, s.u.h.Acked())
	if i.repair != nil {
		s.ills = append(s.ills, i)
	}
}

func (s *storm) repair(i int) {
	s.t.Helper()
	s.t.Logf("repaired: %s (revision %d)", s.ills[i].what, s.u.h.Acked())
	s.ills[i].repair()
	s.ills = slices.Delete(s.ills, i, i+1)
}

// unproved matches the error with which version 0.1.0 (see -beside) exits if it can't verify the bucket's conditional
// writes at startup. A supervisor would restart it.
var unproved = regexp.MustCompile(`probing s3:|the probe's scratch object`)

// survivors restarts processes that exited on their own. An unexplained exit fails the test.
func (s *storm) survivors() {
	s.t.Helper()
	for _, m := range s.Members() {
		if !m.Running() && m.State().Exited() && !s.busy(m) {
			if unproved.MatchString(m.Out.Tail(5)) {
				s.counted["start without a bucket"]++
			} else {
				s.t.Errorf("%s ended by itself: %v", m.Name, m.State())
			}
			m.Start()
		}
	}
}

func (s *storm) busy(m *cluster.Member) bool {
	return slices.ContainsFunc(s.ills, func(i ill) bool { return slices.Contains(i.whose, m) })
}

// member picks a member without an active fault, preferring the Primary half of the time.
func (s *storm) member(among []*cluster.Member) (*cluster.Member, bool) {
	among = slices.DeleteFunc(slices.Clone(among), s.busy)
	if p := s.Primary(); slices.Contains(among, p) && s.rnd.IntN(2) == 0 {
		return p, true
	}
	if len(among) == 0 {
		return nil, false
	}
	return among[s.rnd.IntN(len(among))], true
}

func (s *storm) kill() (ill, bool) {
	m, ok := s.member(s.Members())
	if !ok {
		return ill{}, false
	}
	m.Kill()
	if s.rnd.IntN(2) == 0 {
		m.Start()
		return ill{what: "kill and start: " + m.ID}, true
	}
	return ill{what: "kill: " + m.ID, whose: []*cluster.Member{m}, repair: func() { m.Start() }}, true
}

// machine kills the Primary together with an elector, as when a host is lost that had both.
func (s *storm) machine() (ill, bool) {
	m := s.Primary()
	electors := slices.DeleteFunc(s.Electors(), s.busy)
	if m == nil || s.busy(m) || len(electors) == 0 {
		return ill{}, false
	}
	both := []*cluster.Member{m, electors[s.rnd.IntN(len(electors))]}
	for _, m := range both {
		m.Kill()
	}
	return ill{what: fmt.Sprintf("machine: %v", both), whose: both, repair: func() {
		for _, m := range both {
			m.Start()
		}
	}}, true
}

// restart sends SIGTERM, and kills the process if it is slow to exit, because a partition may be blocking its shutdown.
func (s *storm) restart() (ill, bool) {
	m, ok := s.member(s.Members())
	if !ok {
		return ill{}, false
	}
	m.Signal(syscall.SIGTERM)
	return ill{what: "stop: " + m.ID, whose: []*cluster.Member{m}, repair: func() {
		select {
		case <-m.Done:
			if status := m.State().ExitCode(); status > 1 && status != 75 { // 1 is a reported failure, and 75 means that its disk is still needed
				s.t.Errorf("%s: exit status %d", m.Name, status)
			}
		case <-time.After(cluster.FastPriorTimeout):
			m.Signal(syscall.SIGKILL)
			<-m.Done
		}
		m.Start()
	}}, true
}

func (s *storm) pause() (ill, bool) {
	m, ok := s.member(s.Members())
	if !ok {
		return ill{}, false
	}
	m.Pause()
	return ill{what: "pause: " + m.ID, whose: []*cluster.Member{m}, repair: func() { m.Resume() }}, true
}

// twin suspends a node, starts a clone of it and wakes it up again: for some seconds two processes
// run under one id.
func (s *storm) twin() (ill, bool) {
	m, ok := s.member(s.Nodes())
	if !ok || released(m) { // 0.1.0 leaves such a node unreachable
		return ill{}, false
	}
	m.Pause()
	clone := m.StartTwin()
	return ill{what: "twin: " + m.ID, whose: []*cluster.Member{m}, repair: func() {
		m.Resume()
		<-time.After(time.Duration(s.rnd.Int64N(int64(5 * time.Second))))
		if clone.Running() { // it may have detected the duplicate and exited
			clone.Kill()
		}
		// Without a CA, the twin may have replaced the node's certificate in the bucket. The node then exits at some time
		// in the next half minute, and needs a supervisor to start it again.
		if usesCA := m.PlainAddr == ""; !usesCA {
			if m.Running() {
				m.Kill()
			}
			m.Start()
		}
	}}, true
}

// wipe deletes a disk if the other voters still have theirs. Writes commit on a majority, so Netsy doesn't promise to
// survive more.
func (s *storm) wipe() (ill, bool) {
	m, ok := s.member(s.Nodes())
	if !ok || !s.spare(m) {
		return ill{}, false
	}
	m.Wipe()
	return ill{what: "wipe: " + m.ID, whose: []*cluster.Member{m}, repair: func() { m.Start() }}, true
}

// spare reports whether a node's disk can be deleted without losing a majority's.
func (s *storm) spare(m *cluster.Member) bool {
	s.t.Helper()
	j, err := s.State()
	testutil.Must(s.t, err)
	gone := 0
	for _, v := range j.Durability.Voters {
		if v.NodeID == m.ID || s.Lost(v) {
			gone++
		}
	}
	_, err = m.Disk()
	if len(j.Durability.Voters) == 0 {
		return true
	}
	return err == nil && gone <= len(j.Durability.Voters)/2 && (gone > 0 || j.Durability.Mode != "quorum")
}

// cutOff cuts one member off from some others, in one direction or both, and perhaps
// from the bucket.
func (s *storm) cutOff() (ill, bool) {
	m, ok := s.member(s.Members())
	if !ok {
		return ill{}, false
	}
	from, what := s.Members(), "all"
	switch s.rnd.IntN(3) {
	case 0:
		if len(s.Electors()) > 0 {
			from, what = s.Electors(), "electors"
		}
	case 1:
		from, what = s.Nodes(), "nodes"
	}
	one := []*cluster.Member{m}
	links, way := cluster.Between(one, from), ""
	switch s.rnd.IntN(4) {
	case 0:
		links, way = cluster.Links(one, from), ", sending"
	case 1:
		links, way = cluster.Links(from, one), ", receiving"
	}
	i := s.cutting(fmt.Sprintf("cut off: %s from %s%s", m, what, way), links)
	if s.rnd.IntN(3) == 0 {
		undo := i.repair
		m.SetBucketFault(cluster.Hanging)
		i.what += " and the bucket"
		i.repair = func() { undo(); m.SetBucketFault(cluster.NoFault) }
	}
	return i, true
}

// crowd isolates the Primary while many clients send requests that only a Primary can answer. Its term must end despite
// the load.
func (s *storm) crowd() (ill, bool) {
	m := s.Primary()
	if m == nil || s.busy(m) {
		return ill{}, false
	}
	links := s.isolating(m)
	s.Network.Cut(links...)
	m.SetBucketFault(cluster.Hanging)
	ctx, cancel := context.WithCancel(s.ctx)
	client := m.Client()
	var asking sync.WaitGroup
	for range 50 {
		asking.Go(func() {
			for ctx.Err() == nil { // a failed compare makes a batch without writes, for which the Primary must confirm its term
				_, _ = client.PutIf(ctx, "crowd", "", -1)
				<-time.After(10 * time.Millisecond)
			}
		})
	}
	return ill{what: "crowd: at " + m.ID, repair: func() {
		cancel()
		asking.Wait()
		s.Network.Heal(links...)
		m.SetBucketFault(cluster.NoFault)
	}}, true
}

// split partitions the members into two groups.
func (s *storm) split() (ill, bool) {
	var a, b []*cluster.Member
	for _, m := range s.Members() {
		if s.rnd.IntN(2) == 0 {
			a = append(a, m)
		} else {
			b = append(b, m)
		}
	}
	return s.cutting(fmt.Sprintf("split: %v from %v", a, b), cluster.Between(a, b)), len(a) > 0 && len(b) > 0
}

func (s *storm) cutting(what string, links []cluster.Link) ill {
	s.Network.Cut(links...)
	return ill{what: what, repair: func() { s.Network.Heal(links...) }}
}

// badBucket injects a bucket fault for one member or for all.
func (s *storm) badBucket() (ill, bool) {
	fault := bucketFaults[s.rnd.IntN(len(bucketFaults))]
	members := s.Members()
	if m, ok := s.member(members); ok && s.rnd.IntN(3) > 0 {
		members = []*cluster.Member{m}
	}
	for _, m := range members {
		m.SetBucketFault(fault)
	}
	return ill{what: fmt.Sprintf("bucket: %s for %v", fault, members), repair: func() {
		for _, m := range members {
			m.SetBucketFault(cluster.NoFault)
		}
	}}, true
}

func (s *storm) slowLinks() (ill, bool) {
	links := cluster.Links(s.Members(), s.Members())
	for _, l := range links {
		s.Network.Delay(time.Duration(s.rnd.Int64N(int64(cluster.FastHeartbeat/2))), l)
	}
	return ill{what: "slow links: all", repair: func() { s.Network.Delay(0, links...) }}, true
}

// fullDisk fills a node's disk, which may make the node exit.
func (s *storm) fullDisk() (ill, bool) {
	m, ok := s.member(s.Nodes())
	if !ok || !s.small[m] {
		return ill{}, false
	}
	ballast, err := m.FillDisk()
	testutil.Must(s.t, err)
	return ill{what: "full disk: " + m.ID, whose: []*cluster.Member{m}, repair: func() {
		testutil.Must(s.t, ballast())
		if !m.Running() {
			m.Start()
		}
	}}, true
}
