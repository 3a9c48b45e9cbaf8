package kubernetes_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/kubernetes/harness"
)

var (
	machines = flag.Int("machines", 4, "how many machines TestMachinesInARow kills")
	maxStall = flag.Duration("max-stall", time.Minute, "the longest time without an acknowledged write that TestMachinesInARow accepts")
)

// TestMachinesInARow runs kube-apiserver on three netsy-node --bucket nodes. Every ten seconds, one node and its disk
// are replaced by a node with a new name and new peer addresses. No operator intervenes, and no write may be lost.
func TestMachinesInARow(t *testing.T) {
	onlyOnNetsy(t)
	last := harness.CleanUpLast(t)
	netsy := cluster.Start(last, cluster.Nodes(3), cluster.Store(cluster.S3(last)))
	store := harness.On(last, netsy)
	store.Certs = identity.Files{} // plain text
	c := prepare(t, store, harness.Options{EventTTL: time.Hour, CompactionInterval: harness.DefaultInterval}, explainedOutage...)
	c.startAPI(t)
	w := newWitness(t, c.client, c.namespace(t, "witness"), 1)
	w.awaitRecovery(t, "the start")

	rnd := rand.New(rand.NewPCG(1, 0))
	var stalls []time.Duration
	var primaries, electors int
	for i := range *machines {
		primary, elector, anyNode := netsy.Primary(), netsy.LeadingNode(), netsy.Nodes()[rnd.IntN(3)]
		replica := cluster.Except(netsy.Nodes(), primary)[rnd.IntN(2)]
		victim := cmp.Or([]*cluster.Member{replica, replica, primary, elector, primary, anyNode}[i%6], anyNode)
		what := fmt.Sprintf("kill %d, of %s", i+1, victim)
		if victim == primary {
			primaries, what = primaries+1, what+", the Primary"
		}
		if victim == elector {
			electors, what = electors+1, what+", the leading elector"
		}

		killed := time.Now()
		turn, cancel := proc.WithTimeout(t.Context(), 10*time.Second)
		replace(netsy, victim, fmt.Sprintf("vm-%03x-%d", rnd.IntN(1<<12), i+1))
		stall := w.awaitRecovery(t, what)
		<-turn.Done()
		cancel()
		stall = max(stall, w.takePause())
		if stalls = append(stalls, stall); stall > *maxStall {
			netsy.ErrorUnlessStalled(cluster.Since(killed), "%s: no write was acknowledged for %v", what, stall)
		}
	}

	netsy.AwaitVoters()
	lost := w.finish(t, 0)
	c.store = harness.On(last, netsy) // with the present nodes
	c.sameEverywhere(t)
	c.checkedItself(t)
	slices.Sort(stalls)
	t.Logf("%d machines killed, %d of them Primary and %d leading elector: %d writes acknowledged, %d lost; median stall %v, longest %v",
		len(stalls), primaries, electors, w.writes(), lost, stalls[len(stalls)/2], slices.Max(stalls))
}

// TestReplacementWithATypo sets up a cluster as the README does. A replacement with a mistyped prefix must serve nothing
// at the address that kube-apiserver knows, and one with the right prefix must need no further step.
func TestReplacementWithATypo(t *testing.T) {
	onlyOnNetsy(t)
	last := harness.CleanUpLast(t)
	netsy := cluster.New(last, cluster.Nodes(3), cluster.WithoutInit())
	netsy.Ctl("init")
	netsy.StartAll()
	netsy.AwaitVoters()
	store := harness.On(last, netsy)
	store.Certs = identity.Files{} // plain text
	c := prepare(t, store, harness.Options{EventTTL: time.Hour, CompactionInterval: harness.DefaultInterval}, explainedOutage...)
	c.startAPI(t)
	w := newWitness(t, c.client, c.namespace(t, "witness"), 1)
	w.awaitRecovery(t, "the start")

	old := netsy.Primary()
	old.Wipe()
	netsy.Remove(old)
	next := netsy.Node("replacement")
	next.PlainAddr = old.PlainAddr
	next.Start("--bucket", strings.Replace(netsy.Bucket.URL(), "?", "/typo?", 1))
	next.AwaitHealth("/readyz", "waits for a cluster", func(h proc.Health) bool { return !h.OK && strings.Contains(h.Reason, "netsyctl init") })
	w.awaitRecovery(t, "a replacement with a mistyped prefix")
	next.Stop()
	if page, err := netsy.Bucket.Open().List(t.Context(), "typo/", "", 10); err != nil || len(page.Objects) > 0 {
		t.Errorf("the mistyped prefix has %v (%v), want nothing", page.Objects, err)
	}

	next.Start()
	netsy.AwaitVoters()
	w.awaitRecovery(t, "a replacement with the right prefix")
	w.finish(t, 0)
	c.store = harness.On(last, netsy)
	c.sameEverywhere(t)
}

// replace kills a node, deletes its disk, and starts a new node. The new node takes over the address for clients, as
// behind a load balancer, because kube-apiserver's list of endpoints is fixed.
func replace(c *cluster.Cluster, old *cluster.Member, name string) {
	old.Kill()
	old.Wipe()
	c.Remove(old)
	m := c.Node(name)
	m.PlainAddr = old.PlainAddr
	m.Start()
}
