//go:build linux

package faults

import (
	"net/http"
	"time"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// groupEvents lists the scaling group's scenarios, in two halves of similar duration.
var groupEvents = [2][]func(*group){
	{(*group).replaceInTurn, (*group).freezeDisk, (*group).cutOneWay, (*group).stopAllWithoutBucket, (*group).scaleOutAndIn},
	{(*group).dwindle, (*group).slowDisk, (*group).cutBothWays, (*group).loseReplicaAndBucket, (*group).stopAllWithoutPrimary},
}

func (g *group) replica() *cluster.Member {
	replicas := cluster.Except(g.Nodes(), g.Primary())
	return replicas[g.rnd.IntN(len(replicas))]
}

// replaceInTurn kills and replaces two replicas, and then the Primary. If the dead stayed voters, they would block that
// election.
func (g *group) replaceInTurn() {
	size := len(g.Nodes())
	for _, choose := range []func() *cluster.Member{g.replica, g.replica, g.AwaitPrimary} {
		g.awaitTurn()
		g.kill(choose())
		g.grow(size)
	}
}

// dwindle kills one machine after the other, and launches new machines only when none is left.
func (g *group) dwindle() {
	for len(g.Nodes()) > 0 {
		g.awaitTurn()
		g.kill(g.victim())
		g.serves(g.Nodes())
	}
	g.grow(1 + g.rnd.IntN(3))
}

// scaleOutAndIn grows the group to its largest size, and then stops most machines at once.
func (g *group) scaleOutAndIn() {
	g.grow(largestGroup)
	g.AwaitVoters()
	nodes := g.Nodes()
	g.rnd.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	g.stop(nodes[1+g.rnd.IntN(2):], func() {})
	g.serves(g.Nodes())
}

// stopAllWithoutBucket stops all machines during an outage of the bucket, with writes that are only on their disks.
func (g *group) stopAllWithoutBucket() {
	g.loseBucket()
	g.serves(g.Nodes())
	g.stop(g.Nodes(), func() { g.restoreBucketAfter(8 * time.Second) })
	g.grow(1 + g.rnd.IntN(largestGroup))
}

// stopAllWithoutPrimary kills the Primary, and stops the other machines before they can elect another.
func (g *group) stopAllWithoutPrimary() {
	g.AwaitVoters()
	g.serves(g.Nodes())
	g.kill(g.AwaitPrimary())
	g.stop(g.Nodes(), func() {})
	g.grow(1 + g.rnd.IntN(3))
}

// stop sends SIGTERM to the machines at once. Each must end with status 0, and then loses its disk.
func (g *group) stop(machines []*cluster.Member, meanwhile func()) {
	g.logf("%v get SIGTERM", machines)
	for _, m := range machines {
		m.BeginStop()
	}
	meanwhile()
	for _, m := range machines {
		m.AwaitStop()
		g.discard(m)
	}
}

// loseReplicaAndBucket checks that quorum commits continue, even after the Primary has had time to give up on the
// replica.
func (g *group) loseReplicaAndBucket() {
	g.loseBucket()
	g.kill(g.replica())
	proc.Rest(g.ctx, 5*time.Second)
	g.serves(g.Nodes())
	g.restoreBucketAfter(0)
}

// loseBucket begins an outage. It waits for the voters first, because writes need the bucket while the voters change.
func (g *group) loseBucket() {
	g.AwaitVoters()
	g.serves(g.Nodes())
	fault := []cluster.Fault{cluster.Down, cluster.Hanging, cluster.Late}[g.rnd.IntN(3)]
	g.logf("the bucket is %s", fault)
	g.Bucket.SetFault(fault)
}

func (g *group) restoreBucketAfter(d time.Duration) {
	proc.Rest(g.ctx, d)
	g.logf("the bucket is back")
	g.Bucket.SetFault(cluster.NoFault)
	g.failed = time.Now()
}

func (g *group) freezeDisk() {
	m := g.victim()
	g.announce(m, "has a frozen disk")
	repair := m.FailDisk(cluster.FrozenDisk)
	g.serves(cluster.Except(g.Nodes(), m))
	m.AwaitHealth("/keepz", "asks to be replaced", func(h proc.Health) bool { return h.Status == http.StatusServiceUnavailable })
	g.killOrRepair(m, repair)
}

func (g *group) slowDisk() {
	m := g.victim()
	g.announce(m, "has a slow disk")
	g.doWithout(m, m.FailDisk(cluster.SlowDisk))
}

func (g *group) cutBothWays() {
	m := g.victim()
	g.cut(m, "is cut off from its peers", g.isolating(m))
}

func (g *group) cutOneWay() {
	m := g.victim()
	if g.rnd.IntN(2) == 0 {
		g.cut(m, "can't send to its peers", cluster.Links([]*cluster.Member{m}, g.Nodes()))
	} else {
		g.cut(m, "can't hear its peers", cluster.Links(g.Nodes(), []*cluster.Member{m}))
	}
}

func (g *group) cut(m *cluster.Member, what string, links []cluster.Link) {
	g.announce(m, what)
	g.Network.Cut(links...)
	g.doWithout(m, func() { g.Network.Heal(links...) })
}

// doWithout checks that the other machines keep serving while one is faulty.
func (g *group) doWithout(sick *cluster.Member, repair func()) {
	g.failed = time.Now()
	g.serves(cluster.Except(g.Nodes(), sick))
	g.awaitTurn()
	g.killOrRepair(sick, repair)
}

func (g *group) killOrRepair(sick *cluster.Member, repair func()) {
	if g.rnd.IntN(2) == 0 {
		g.kill(sick)
	} else {
		g.announce(sick, "recovers")
	}
	repair()
	g.serves(g.Nodes())
}
