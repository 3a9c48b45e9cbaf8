package kubernetes_test

import (
	"cmp"
	"os"
	"strconv"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/kubernetes/harness"
)

// pausedFor is longer than the store needs to choose another Primary.
const pausedFor = 10 * time.Second

// notifiedWithin is the time in which a quiet watch gets a progress notification. A watch that moves
// to another node more often falls behind the tests' compactions, which are only seconds apart.
const notifiedWithin = 6 * time.Second

// TestThreeNodes runs kube-apiserver on three nodes, first without faults and then while they fail in turn. It must
// recover unaided each time, and no watcher may have to list again.
func TestThreeNodes(t *testing.T) {
	c := startCluster(t, threeNodes, "etcd", harness.Options{EventTTL: eventTTL, CompactionInterval: compactionInterval}, explainedOutage...)
	c.checkCompression(t, "/clusterroles/system:node")
	t.Run("pages", c.testPages)
	t.Run("watch", c.testWatch)
	t.Run("events expire", c.testEventsExpire)
	t.Run("compaction", c.testCompaction)
	t.Run("consistent reads", c.testConsistentReads)

	w := newWitness(t, c.client, c.namespace(t, "witness"), 3)
	w.awaitRecovery(t, "the start")
	for range rounds(t) {
		c.keepsWatches(t, "a kill of the Primary", func() { c.killLeader(t, w) })
		c.keepsWatches(t, "a pause of the Primary", func() { c.pauseLeader(t, w) })
		c.keepsWatches(t, "a rolling restart", func() { c.restartEach(t, w) })
		c.killElector(t, w)
		c.killEverything(t, w)
	}
	w.finish(t, 0)
	c.sameEverywhere(t)
	c.checkedItself(t)
}

// rounds returns how often to repeat the faults: NETSY_TEST_ROUNDS, or 1.
func rounds(t *testing.T) int {
	n, err := strconv.Atoi(cmp.Or(os.Getenv("NETSY_TEST_ROUNDS"), "1"))
	check(t, err)
	return n
}

// recovers waits until everything works again.
func (c *controlPlane) recovers(t *testing.T, w *witness, after string) {
	t.Helper()
	w.awaitRecovery(t, after)
	c.api.AwaitReady()
}

// keepsWatches checks that kube-apiserver logs no error of a watch during a fault.
func (c *controlPlane) keepsWatches(t *testing.T, name string, fault func()) {
	t.Helper()
	errors := func() int {
		n, err := harness.Count(c.api.LogFile, "watch chan error")
		check(t, err)
		return n
	}
	before, began := errors(), time.Now()
	fault()
	if n := errors() - before; n > 0 && c.store.Netsy != nil {
		c.store.Netsy.ErrorUnlessStalled(cluster.Since(began),
			"%s: kube-apiserver logged %d watch errors, want none", name, n)
	}
}

func (c *controlPlane) leader(t *testing.T) *harness.Member {
	t.Helper()
	return c.store.Leader(c.store.Nodes)
}

func (c *controlPlane) killLeader(t *testing.T, w *witness) {
	t.Helper()
	leader := c.leader(t)
	leader.Kill()
	c.recovers(t, w, "a kill of the Primary")
	leader.Start()
	leader.AwaitReady()
	c.recovers(t, w, "its return")
}

// pauseLeader freezes the Primary. Its connections stay open but silent.
func (c *controlPlane) pauseLeader(t *testing.T, w *witness) {
	t.Helper()
	leader, began := c.leader(t), time.Now()
	leader.Pause()
	var others []*harness.Member
	for _, m := range c.store.Nodes {
		if m != leader {
			others = append(others, m)
		}
	}
	c.store.Leader(others)
	t.Logf("another Primary after %s", time.Since(began).Round(time.Millisecond))
	time.Sleep(time.Until(began.Add(pausedFor))) // the duration is part of the scenario
	leader.Resume()
	c.recovers(t, w, "a pause of the Primary")
	leader.AwaitReady()
}

// restartEach performs a rolling restart, waiting for each node to be ready.
func (c *controlPlane) restartEach(t *testing.T, w *witness) {
	t.Helper()
	for _, m := range c.store.Nodes {
		time.Sleep(notifiedWithin)
		m.Stop()
		m.Start()
		m.AwaitReady()
		c.recovers(t, w, "a restart of "+m.Name)
	}
}

// killEverything kills the whole store. Writes that haven't been uploaded survive only on the disks.
func (c *controlPlane) killEverything(t *testing.T, w *witness) {
	t.Helper()
	for _, m := range c.store.Members() {
		m.Kill()
	}
	c.store.Start()
	c.recovers(t, w, "a kill of everything")
}

// killElector kills the leading elector, which clients must not notice.
func (c *controlPlane) killElector(t *testing.T, w *witness) {
	t.Helper()
	if len(c.store.Electors) == 0 {
		return
	}
	elector := c.store.Leader(c.store.Electors)
	elector.Kill()
	c.recovers(t, w, "a kill of the leading elector")
	c.store.Leader(c.store.Electors) // the other one
	elector.Start()
	c.recovers(t, w, "the other elector's takeover")
}

// sameEverywhere compares kube-apiserver's watch cache with each node's data.
func (c *controlPlane) sameEverywhere(t *testing.T) {
	t.Helper()
	list, err := c.client.CoreV1().ConfigMaps(metav1.NamespaceAll).List(t.Context(), metav1.ListOptions{})
	check(t, err)
	at, err := strconv.ParseInt(list.ResourceVersion, 10, 64)
	check(t, err)
	want := map[string]uint64{}
	for _, o := range list.Items {
		want[c.api.Prefix+"/configmaps/"+o.Namespace+"/"+o.Name] = revisionOf(&o)
	}
	if len(want) == 0 {
		t.Error("there is nothing to compare")
	}
	for i, m := range c.store.Nodes {
		got := c.keysOf(t, c.store.Endpoints[i], at)
		for key, revision := range got {
			if want[key] != revision {
				t.Errorf("%s: %s at %d, kube-apiserver has %d", m.Name, key, revision, want[key])
			}
		}
		if len(got) != len(want) {
			t.Errorf("%s has %d objects, kube-apiserver %d", m.Name, len(got), len(want))
		}
	}
}

// keysOf reads from one node, at a revision, the keys of all config maps and when each was written.
func (c *controlPlane) keysOf(t *testing.T, endpoint string, revision int64) map[string]uint64 {
	t.Helper()
	client := c.store.Client(endpoint)
	ctx, cancel := proc.WithTimeout(t.Context(), patience)
	defer cancel()
	resp, err := client.Get(ctx, c.api.Prefix+"/configmaps/", clientv3.WithPrefix(), clientv3.WithRev(revision), clientv3.WithKeysOnly())
	check(t, err)
	keys := map[string]uint64{}
	for _, kv := range resp.Kvs {
		keys[string(kv.Key)] = uint64(kv.ModRevision)
	}
	return keys
}
