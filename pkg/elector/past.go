package elector

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/registry"
)

// Limits on what a cluster remembers of past machines. In a scaling group no machine ever comes back, so limits of time
// alone would let the bucket's documents grow with the rate at which machines are replaced.
const (
	// silentAfter is how long this leader must have missed a node before it counts as silent.
	silentAfter = 3 * time.Second
	// mostSilent nodes stay registered until their timeout, and the older ones for leastSilent.
	mostSilent  = 4
	leastSilent = 20 * time.Second // a leader that is itself cut off has handed over by then
	// mostGone documents of deregistered nodes stay for registry.RememberGone, and the older ones for leastGone.
	mostGone  = 8
	leastGone = 5 * time.Minute // a start recognises a node that has just lost its disk by its document
	// mostFormer member ids are kept for nodes that have no document any more.
	mostFormer = 16
)

// silentSince returns since when a node has been silent, according to this leader and to the record of earlier leaders.
// That record is by their wall clocks. A wrong clock at worst deregisters a silent node early, which then registers again.
// mu is held.
func (c *conn) silentSince() time.Time {
	s, ok := c.o.members.Silent[c.id]
	if ok && c.word == nil && s.StartID == c.reg.StartID && time.Since(c.lastContact) >= silentAfter && s.Since.Before(c.lastContact) {
		return s.Since
	}
	return c.lastContact
}

// silences returns what members.json should record of the silent nodes. mu is held.
func (l *leader) silences() map[string]registry.Silence {
	silent := map[string]registry.Silence{}
	for id, n := range l.nodes {
		switch was, ok := l.members.Silent[id]; {
		case n.state != nil:
		case time.Since(n.lastContact) >= silentAfter:
			silent[id] = registry.Silence{StartID: n.reg.StartID, Since: n.silentSince().UTC().Round(0)}
		case ok: // this leader has yet to find out
			silent[id] = was
		}
	}
	return silent
}

// formerMembers returns the node ids to drop from m: none until there are more than mostFormer, and then all, because m
// doesn't tell their ages. present are the nodes that have a document. Ids that etcd's member calls refer to stay.
func formerMembers(m *registry.Members, c *registry.Cluster, present []string) (former []string) {
	for node, id := range m.IDs {
		expected := slices.ContainsFunc(m.Expected, func(e registry.Expected) bool { return e.ID == id })
		if !slices.Contains(present, node) && !named(c, node) && !expected && !slices.Contains(m.Removed, id) {
			former = append(former, node)
		}
	}
	if len(former) <= mostFormer {
		return nil
	}
	return former
}

// named reports whether c names any incarnation of a node, as Primary or as voter.
func named(c *registry.Cluster, nodeID string) bool {
	return c.Primary.NodeID == nodeID || slices.ContainsFunc(c.Durability.Voters, func(v registry.NodeRef) bool { return v.NodeID == nodeID })
}

// tidyMembers records the silent nodes in members.json, and drops former members. It makes no request if neither has changed.
func (l *leader) tidyMembers(ctx context.Context) error {
	l.mu.Lock()
	c, have, silent, present := l.cluster, l.members, l.silences(), slices.Collect(maps.Keys(l.nodes))
	l.mu.Unlock()
	for _, n := range l.list.Gone() {
		present = append(present, n.NodeID)
	}
	if maps.EqualFunc(silent, have.Silent, registry.Silence.Equal) && formerMembers(&have, &c, present) == nil || !l.e.lock.MayAct() {
		return nil
	}
	m, err := l.e.reg.UpdateMembers(ctx, func(m *registry.Members) error {
		m.Silent = silent
		for _, node := range formerMembers(m, &c, present) {
			delete(m.IDs, node)
		}
		return nil
	})
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.members = m
	return nil
}
