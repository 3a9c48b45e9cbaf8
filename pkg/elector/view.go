package elector

import (
	"maps"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/fitness"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// contact is what the leader knows of one node.
type contact struct {
	reg         registry.Node
	state       *peerpb.NodeState // from the last heartbeat; nil while the stream is down
	lastState   *peerpb.NodeState // the same, but kept after the stream ends
	missing     bool              // a session has failed, and no heartbeat has come since
	unreachable bool              // the node has fallen silent, or a new connection to it has failed too
	expired     bool              // the last session failed because a certificate has expired
	lastContact time.Time         // when the last heartbeat arrived, or when the registration was first seen
	reconnected time.Time         // when a heartbeat last ended a silence; see endsSilence
	leaves      bool              // the last heartbeat under this registration announced a graceful shutdown
}

// endsSilence reports whether s comes from a missing node that has not restarted meanwhile.
func (c contact) endsSilence(s *peerpb.NodeState) bool {
	return c.missing && c.lastState != nil && c.lastState.StartTimeUnixNano == s.StartTimeUnixNano
}

// knowledge is what the leader knows of the cluster as a whole.
type knowledge struct {
	cluster      registry.Cluster
	members      registry.Members
	leases       leaseBook
	announced    announcement
	replacements replacements
	hasty        time.Time // when a Primary that had refused connections came back deposed
	oldNodeLeft  bool      // a node that refuses a quiet lock has deregistered lately
}

// announcement remembers which Primary was told of its election, and when.
type announcement struct {
	seq int64 // seq of the cluster.json that names the Primary, or 0
	at  time.Time
}

// conditions holds the nodes' conditions, by node id. A missing node is fit. See pkg/cluster/fitness.
type conditions = map[string]fitness.Condition

// view is an immutable copy of what the leader knows at one moment. Its methods are pure.
type view struct {
	knowledge
	opt   *Options
	now   time.Time
	nodes map[string]contact  // by node id
	heard []*peerpb.NodeState // the last heartbeats of the nodes that are sending them, sorted by node id
	conds conditions
}

func (l *leader) view() *view {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.viewLocked()
}

func (l *leader) viewLocked() *view {
	nodes := make(map[string]contact, len(l.nodes))
	for id, n := range l.nodes {
		nodes[id] = n.contact
	}
	return newView(&l.e.opt, time.Now(), l.knowledge, nodes)
}

func newView(opt *Options, now time.Time, k knowledge, nodes map[string]contact) *view {
	v := &view{knowledge: k, opt: opt, now: now, nodes: nodes}
	silent := map[string]time.Duration{}
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		if n := nodes[id]; n.state != nil {
			v.heard = append(v.heard, n.state)
		} else {
			silent[id] = now.Sub(n.lastContact)
		}
	}
	v.conds = fitness.Judge(v.heard, silent)
	for _, s := range v.heard {
		c := v.conds[s.NodeId]
		c.Strands, _ = fitness.Stranded(s, v.heard)
		v.conds[s.NodeId] = c
	}
	return v
}

// with returns a view in which answers stand in for the heartbeats that have yet to arrive. A new
// leader may elect before it has any, and would otherwise take every node for fit.
func (v *view) with(answers []*peerpb.NodeState) *view {
	nodes := maps.Clone(v.nodes)
	for _, s := range answers {
		if n := nodes[s.NodeId]; n.state == nil && !v.conds[s.NodeId].Grade.Unfit() {
			n.state = s
			nodes[s.NodeId] = n
		}
	}
	return newView(v.opt, v.now, v.knowledge, nodes)
}

// primary returns the zero value if cluster.json names no registered node.
func (v *view) primary() contact { return v.nodes[v.cluster.Primary.NodeID] }

// anyNode reports whether f is true of a registered node.
func (v *view) anyNode(f func(contact) bool) bool {
	for _, n := range v.nodes {
		if f(n) {
			return true
		}
	}
	return false
}

// allHeard reports whether every registered node, and every voter, answers.
func (v *view) allHeard() bool {
	absent := func(n contact) bool { return n.state == nil || n.leaves }
	return !v.anyNode(absent) && len(quorum.Missing(v.cluster.Durability, refsOf(v.heard))) == 0
}

// isOnlyNode reports whether the given node is the only one that is registered, and is the active Primary. A node of
// 0.11.0 that has only just left still counts: if it came back to a dead node's quiet lock, it could never take over.
func (v *view) isOnlyNode(nodeID string) bool {
	return len(v.nodes) == 1 && !v.oldNodeLeft && activePrimary(v.nodes[nodeID].state, &v.cluster)
}

// stopped reports whether all nodes have shut down gracefully, in which case the lack of a Primary is expected.
func (v *view) stopped() bool {
	return len(v.nodes) > 0 && !v.anyNode(func(n contact) bool { return !n.leaves })
}
