package elector

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// Standing is what the elector knows of a registered node.
type Standing struct {
	Node registry.Node

	// Heard is when the last heartbeat came in this office, or when this registration
	// was first seen in it, whichever is later, by the elector's monotonic clock.
	Heard   time.Time
	Answers registry.NodeRef // who sends heartbeats from its address now; zero: nobody
	Leaving bool             // its last heartbeat under this registration said that it stops on purpose
}

// gone says whether a node is to be deregistered: it left, or was not heard for so
// long.
func (s *Standing) gone(now time.Time, timeout time.Duration) bool {
	return s.Answers.IsZero() && (s.Leaving || now.Sub(s.Heard) >= timeout)
}

// Deregistration says what is due under a Primary at work. voters are those that
// it is to be asked to remove, over the bridge: of nodes that are gone, and those that are no
// registered node in that incarnation (a disk was lost) and aren't heard either: a second process
// under a node's id takes its registration, not its vote. nodes are to be deregistered: those that
// are gone and, in no incarnation, voters any more, the one gone longest first.
//
// before is cluster.json as it was read before the registrations were, c as it was
// read after them. A voter without registration must be in both, for one that
// registered and became a voter meanwhile is not missed. The Primary that c names is
// left alone, and so is the last registration.
func Deregistration(before, c *registry.Cluster, standings []Standing, now time.Time, timeout time.Duration) (voters []registry.NodeRef, nodes []registry.Node) {
	if c.Primary.IsZero() {
		return nil, nil
	}
	there, gone := map[registry.NodeRef]bool{}, map[string]Standing{}
	for _, s := range standings {
		there[s.Node.Ref()], there[s.Answers] = true, true
		if s.Node.NodeID != c.Primary.NodeID && s.gone(now, timeout) {
			gone[s.Node.NodeID] = s
		}
	}
	for _, v := range c.Durability.Voters {
		_, left := gone[v.NodeID]
		missing := !there[v] && slices.Contains(before.Durability.Voters, v)
		if v != c.Primary && (left || missing) {
			voters = append(voters, v)
		}
	}
	nodes = withoutVoters(gone, c.Durability.Voters)
	return voters, nodes[:min(len(nodes), max(len(standings)-1, 0))]
}

// withoutVoters returns those of the nodes of which no life is a voter, the one
// heard longest ago first.
func withoutVoters(gone map[string]Standing, voters []registry.NodeRef) []registry.Node {
	var out []Standing
	for id, s := range gone {
		if !slices.ContainsFunc(voters, func(v registry.NodeRef) bool { return v.NodeID == id }) {
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b Standing) int {
		return cmp.Or(a.Heard.Compare(b.Heard), cmp.Compare(a.Node.NodeID, b.Node.NodeID))
	})
	nodes := make([]registry.Node, len(out))
	for i, s := range out {
		nodes[i] = s.Node
	}
	return nodes
}

// Forgettable returns the documents, of nodes that were deregistered, that have told long enough
// what start they were at. now is by the wall clock: one that is wrong makes a node that comes back
// load its copy of the history as a new incarnation, no more.
func Forgettable(gone []registry.Node, c *registry.Cluster, now time.Time) (out []registry.Node) {
	for _, n := range gone {
		voter := slices.ContainsFunc(c.Durability.Voters, func(v registry.NodeRef) bool { return v.NodeID == n.NodeID })
		if !voter && n.NodeID != c.Primary.NodeID && now.Sub(n.Modified) >= registry.RememberGone {
			out = append(out, n)
		}
	}
	return out
}

// removalTimeout bounds one request to remove a voter: the Primary flushes what only
// receipts have acknowledged, up to a chunk of some megabytes, and swaps cluster.json
// up to three times.
const removalTimeout = 30 * time.Second

// deregister does what Deregistration says, right after a look; before is
// cluster.json as of the look before. Requests to the Primary run beside the loop,
// one at a time, and the next look sees what came of them.
func (o *office) deregister(ctx context.Context, before *registry.Cluster) error {
	o.mu.Lock()
	p := o.nodes[o.cluster.Primary.NodeID]
	if p == nil || !activePrimary(p.state, &o.cluster) {
		o.mu.Unlock()
		return nil
	}
	c, standings := o.cluster, o.standings()
	o.mu.Unlock()
	voters, nodes := Deregistration(before, &c, standings, time.Now(), o.e.opt.DeregistrationTimeout)
	if len(voters) > 0 {
		o.askRemoval(ctx, p, voters[0])
	}
	for _, n := range nodes {
		if err := o.takeOff(ctx, n); err != nil {
			return err
		}
	}
	for _, n := range Forgettable(o.list.Gone(), &c, time.Now()) {
		if err := o.e.reg.DeleteNode(ctx, n); err != nil && !errors.Is(err, registry.ErrConflict) {
			return fmt.Errorf("elector: forgetting %s: %w", n.Ref(), err)
		}
	}
	return nil
}

// activePrimary: the Primary that c names, at work.
func activePrimary(s *peerpb.NodeState, c *registry.Cluster) bool {
	return reigns(s, c) && s.PrimaryState == peerpb.PrimaryState_PRIMARY_STATE_ACTIVE
}

// standings lists the registered nodes. mu is held.
func (o *office) standings() []Standing {
	var out []Standing
	for _, n := range o.nodes {
		s := Standing{Node: n.reg, Heard: n.heard, Leaving: n.leaves}
		if n.state != nil {
			s.Answers = refOf(n.state)
		}
		out = append(out, s)
	}
	return out
}

// takeOff deregisters a node that is gone, if its registration is still the one that was read, and
// this elector still in office.
func (o *office) takeOff(ctx context.Context, n registry.Node) error {
	if !o.e.lock.MayAct() {
		return nil
	}
	switch err := o.e.reg.Deregister(ctx, n); {
	case err == nil:
	case errors.Is(err, registry.ErrConflict):
		o.e.opt.Logger.Info("node has registered again", "event", logevent.NodeBack, "node", n.Ref())
		return nil
	default:
		return fmt.Errorf("elector: deregistering %s: %w", n.Ref(), err)
	}
	o.e.opt.Metrics.deregistrations.Inc()
	o.e.opt.Logger.Info("node deregistered", "event", logevent.NodeDeregistered, "node", n.Ref())
	o.mu.Lock()
	o.lookNow = true // and nobody need wait for it any more
	o.mu.Unlock()
	o.nudge()
	return nil
}

// askRemoval asks the active Primary to remove a voter, unless it is being asked already.
func (o *office) askRemoval(ctx context.Context, p *conn, voter registry.NodeRef) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.asking || p.client == nil {
		return
	}
	o.asking = true
	client, primary := p.client, p.id
	o.e.opt.Logger.Info("asking the Primary to remove a voter", "event", logevent.VoterRemovalAsked, "voter", voter, "primary", primary)
	o.wg.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, removalTimeout)
		defer cancel()
		_, err := client.RemoveVoter(ctx, &peerpb.RemoveVoterRequest{Node: &peerpb.NodeRef{NodeId: voter.NodeID, Incarnation: voter.Incarnation}})
		if err != nil {
			o.e.opt.Logger.Warn("voter not removed, asking again at the next look", "event", logevent.VoterRemovalFailed, "voter", voter, "primary", primary, "error", err)
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		o.asking, o.lookNow = false, o.lookNow || err == nil // cluster.json has changed
		o.nudge()
	})
}
