//go:build linux

package faults

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

// three starts three voters and a workload.
func three(t *testing.T, opts ...cluster.Option) (*site, *use) {
	t.Helper()
	c := newCluster(t, append(opts, cluster.Nodes(3))...)
	return c, c.serve()
}

// TestKills kills the Primary, a replica, and both at once.
func TestKills(t *testing.T) {
	t.Parallel()
	c, u := three(t)
	first := c.AwaitPrimary()
	first.Kill()
	second := c.AwaitNewPrimary(first)
	u.more(50)
	first.Start()
	c.AwaitVoters()
	u.more(50)
	replica := c.otherNode(second)
	replica.Kill()
	u.more(50)
	replica.Start()
	c.AwaitVoters()
	c.AwaitPrimary().Kill()
	cluster.Up(c.Nodes())[0].Kill() // one more, so that no majority is left
	c.startAll()
	u.more(50)
	u.conclude()
}

// TestAllKilled kills all processes at once during quorum commits.
func TestAllKilled(t *testing.T) {
	t.Parallel()
	c, u := three(t)
	for range 2 {
		u.more(50)
		c.KillAll()
		c.startAll()
	}
	u.more(50)
	u.conclude()
}

// TestWiped deletes the disk of a replica and then of the Primary.
func TestWiped(t *testing.T) {
	t.Parallel()
	c, u := three(t)
	for _, replica := range []bool{true, false} {
		victim := c.AwaitPrimary()
		if replica {
			victim = c.otherNode(victim)
		}
		victim.Wipe()
		victim.Start()
		u.more(50)
		c.AwaitVoters()
		u.more(50)
	}
	u.conclude()
}

// TestPartitions cuts members off from each other in every way that matters.
func TestPartitions(t *testing.T) {
	t.Parallel()
	type members = []*cluster.Member
	type links = []cluster.Link
	isolated := func(c *site, p members) links { return c.isolating(p...) }
	for name, s := range map[string]struct {
		links    func(c *site, primary members) links
		fault    cluster.Fault // applies to the Primary's bucket requests
		electors bool          // they are processes of their own
		deposes  bool          // a failover is certain
	}{
		"the Primary from all":          {links: isolated, fault: cluster.Hanging, deposes: true},
		"the Primary from members":      {links: isolated, deposes: true},
		"the Primary from electors":     {links: func(c *site, p members) links { return cluster.Between(p, c.Electors()) }, electors: true},
		"the Primary from replicas":     {links: func(c *site, p members) links { return cluster.Between(p, c.Nodes()) }, electors: true},
		"the Primary from the bucket":   {fault: cluster.Late},
		"what the Primary sends":        {links: func(c *site, p members) links { return cluster.Links(p, c.Members()) }, deposes: true},
		"what is sent to the Primary":   {links: func(c *site, p members) links { return cluster.Links(c.Members(), p) }, deposes: true},
		"a replica from all":            {links: func(c *site, p members) links { return c.isolating(c.otherNode(p[0])) }},
		"an elector from all":           {links: func(c *site, _ members) links { return c.isolating(c.AwaitLeader()) }, electors: true},
		"the electors from the members": {links: func(c *site, _ members) links { return cluster.Between(c.Electors(), c.Nodes()) }, electors: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var opts []cluster.Option
			if s.electors {
				opts = withCA(3, 2)
			}
			c, u := three(t, opts...)
			p := c.AwaitPrimary()
			var cut links
			if s.links != nil {
				cut = s.links(c, members{p})
			}
			c.Network.Cut(cut...)
			if s.fault != "" {
				p.SetBucketFault(s.fault)
			}
			if s.deposes {
				c.AwaitNewPrimary(p)
				u.more(50)
			}
			<-time.After(3 * failoverTime) // run the workload during the partition
			c.Network.Heal(cut...)
			p.SetBucketFault(cluster.NoFault)
			c.AwaitPrimary()
			u.more(50)
			c.AwaitVoters()
			u.more(50)
			u.conclude()
		})
	}
}

// TestBucketFaults applies each bucket fault to all members in turn. Quorum commits continue as long as they don't need
// the bucket.
func TestBucketFaults(t *testing.T) {
	t.Parallel()
	c, u := three(t)
	for _, fault := range bucketFaults {
		t.Logf("the bucket's fault: %s", fault)
		c.Bucket.SetFault(fault)
		u.more(50)
		<-time.After(2 * failoverTime) // longer than a Primary keeps a term that it can't confirm
		c.Bucket.SetFault(cluster.NoFault)
		c.AwaitPrimary()
		u.more(50)
	}
	u.conclude()
}

// TestSlowLinks adds asymmetric latency to the links.
func TestSlowLinks(t *testing.T) {
	t.Parallel()
	c, u := three(t)
	for i, l := range cluster.Links(c.Members(), c.Members()) {
		c.Network.Delay(time.Duration(5+10*(i%2))*time.Millisecond, l)
	}
	u.more(200)
	u.conclude()
}
