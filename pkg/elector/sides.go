package elector

import (
	"slices"

	"github.com/netsy-io/netsy/internal/bucket/leaderlock"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/quorum"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// The rules by which the larger side of a partition comes to lead. They affect only liveness.

// reachOf returns the reach of an elector to which nodes answer with these states.
func reachOf(c *registry.Cluster, states []*peerpb.NodeState) leaderlock.Reach {
	fit := electable(states)
	r := leaderlock.Reach{CanElect: quorum.EnoughPromises(c.Durability, refsOf(fit))}
	for _, s := range fit {
		r.Nodes = append(r.Nodes, s.NodeId)
		r.Serving = r.Serving || activePrimary(s, c)
	}
	slices.Sort(r.Nodes)
	return r
}

// electable returns the states of the nodes that could be elected.
func electable(states []*peerpb.NodeState) []*peerpb.NodeState {
	return slices.DeleteFunc(slices.Clone(states), func(s *peerpb.NodeState) bool { return unfit(s) != nil })
}

// outreaches reports whether a waiting elector should take the leader's place. A side that has a Primary, or can elect
// one, beats a side that can't. Otherwise the nodes that only the waiting elector reaches must outnumber the leader's.
// Nodes that both reach count for the leader, so a laptop that calls out but can't be called never wins.
func outreaches(waiting, leading leaderlock.Reach) bool {
	stranded := 0
	for _, id := range waiting.Nodes {
		if !slices.Contains(leading.Nodes, id) {
			stranded++
		}
	}
	if works := waiting.Serving || waiting.CanElect; works != (leading.Serving || leading.CanElect) {
		return works && stranded > 0
	}
	return stranded > len(leading.Nodes)
}

// connecting reports whether a node knows who the Primary is, but has no stream to it.
func connecting(s *peerpb.NodeState) bool { return s.GetReadiness().GetCode() == "connecting" }

// outOfReach reports whether the Primary should be replaced because most nodes can't connect to it, and the other nodes
// are enough for an election. A node that was itself replaced for this reason doesn't count against its successor:
// otherwise nodes that all fail to reach each other would take turns for ever.
func outOfReach(c *registry.Cluster, states []*peerpb.NodeState, replaced func(nodeID string) bool) bool {
	others := slices.DeleteFunc(electable(states), func(s *peerpb.NodeState) bool { return s.NodeId == c.Primary.NodeID })
	stranded := 0
	for _, s := range others {
		if connecting(s) && !replaced(s.NodeId) {
			stranded++
		}
	}
	return 2*stranded > len(others)+1 && quorum.EnoughPromises(c.Durability, refsOf(others))
}
