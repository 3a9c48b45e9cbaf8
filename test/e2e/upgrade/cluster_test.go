//go:build linux

package upgrade

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// patience bounds calls to a cluster that never recovers. It is several times a test's duration on a busy machine.
const patience = 5 * time.Minute

// mixed is a cluster whose members may run different versions.
type mixed struct {
	*cluster.Cluster
	t        testing.TB
	ctx      context.Context
	versions map[*cluster.Member]version // of each member's last start

	mu      sync.Mutex
	readyAt map[string]time.Time // by member id: when it was first seen ready after its last start
}

// newCluster prepares a cluster, and starts nothing.
func newCluster(t testing.TB, opts ...cluster.Option) *mixed {
	t.Helper()
	if why := skip(); why != "" {
		t.Skip(why)
	}
	c := cluster.New(t, append(opts, cluster.InDirectory(), cluster.Env("NETSY_LOG_LEVEL", "debug"))...)
	ctx, cancel := proc.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return &mixed{Cluster: c, t: t, ctx: ctx, versions: map[*cluster.Member]version{}, readyAt: map[string]time.Time{}}
}

// newClusterWithCA is newCluster for the releases that need a cluster file and certificates.
func newClusterWithCA(t testing.TB, opts ...cluster.Option) *mixed {
	t.Helper()
	return newCluster(t, append(opts, cluster.WithCA(), cluster.FastFailover())...)
}

func (c *mixed) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// as sets the version for a member's next start. A node that goes back to a release without a journal loses its
// database, as in the guide.
func (c *mixed) as(v version, m *cluster.Member) *cluster.Member {
	c.t.Helper()
	if m.Program == "netsy-node" && c.versions[m] == now && v != now && v != latest {
		m.Wipe()
	}
	m.Env["NETSY_INITIAL_CLUSTER_STATE"] = ""
	if v == latest { // the harness runs init only for this version, and earlier ones need none
		m.Env["NETSY_INITIAL_CLUSTER_STATE"] = "new"
	}
	c.versions[m], m.Binary = v, v.binary(c.t, m.Program)
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.readyAt, m.ID)
	return m
}

// startAll starts all members as the version, and returns the Primary when they are ready.
func (c *mixed) startAll(v version) *cluster.Member {
	c.t.Helper()
	for _, m := range c.Members() {
		c.as(v, m).Start()
	}
	return c.awaitReady()
}

// restart restarts a member with version v, and returns the Primary once all members are ready.
func (c *mixed) restart(m *cluster.Member, v version) *cluster.Member {
	c.t.Helper()
	m.Stop()
	c.as(v, m).Start()
	return c.awaitReady()
}

// awaitReady waits until all members that are up are ready, and all nodes among them are voters. It returns the
// Primary. A node that is off may still be a voter, too.
func (c *mixed) awaitReady() *cluster.Member {
	c.t.Helper()
	c.AwaitReady()
	c.noteReady()
	if nodes := cluster.Up(c.Nodes()); len(nodes) > 1 {
		c.AwaitState("the nodes that are up are voters", func(s cluster.State) bool {
			return s.Durability.Mode == "quorum" && !slices.ContainsFunc(nodes, func(m *cluster.Member) bool { return !s.IsVoter(m) })
		})
	}
	return c.AwaitPrimary()
}

// noteReady records that the nodes that are up have finished starting.
func (c *mixed) noteReady() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range cluster.Up(c.Nodes()) {
		if c.readyAt[m.ID].IsZero() {
			c.readyAt[m.ID] = time.Now()
		}
	}
}

// startingSince reports whether the node has been starting at any time since t.
func (c *mixed) startingSince(node string, t time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	ready := c.readyAt[node]
	return ready.IsZero() || ready.After(t)
}
