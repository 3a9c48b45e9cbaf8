package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

// Two processes can have one node id or one address, for example after a machine was cloned. This file decides which stays.

// resolveDuplicateID decides whether this process keeps running when another process is registered under the same node
// id.
func (g *Registrar) resolveDuplicateID(ctx context.Context, self registry.Node, d *registry.DisplacedError) error {
	g.cfg.Displaced.Inc()
	c, _ := g.cfg.Registry.Cluster(ctx) // without the document, neither disk outranks the other
	_, inContact := g.cfg.Node.Contact()
	at := nobody
	switch {
	case c.Outranks(d.By.Ref(), self.Ref()):
		at = another
	case inContact: // electors dial the node's address, and have reached this process
		at = this
	case !d.Copy:
		at = g.whoIsAt(ctx, d.By)
	}
	say := func(level hclog.Level, what string) {
		g.cfg.Logger.Log(level, what, "event", logevent.NodeDisplaced, "registered", d.By.Ref(), "address", d.By.PeerURLs[0])
	}
	switch classifyDuplicate(d.Copy, at) {
	case takeBack:
		say(hclog.Warn, "another process has registered under this node's id; this one answers at the node's address, and registers again")
		return g.cfg.Registry.ReclaimNode(ctx, self, d.By)
	case giveWay:
		say(hclog.Error, "another process has taken over this node's id; exiting")
		g.cfg.Node.Fail(fmt.Errorf("node: %w; two processes can't be one node: stop one, or give it an id and a data directory of its own, and keep its old directory", d))
	case recheck:
		say(hclog.Warn, "another process has registered under this node's id, and no process answers at the node's address")
	}
	return nil
}

// occupant identifies the process that answers at a node's address.
type occupant string

const (
	nobody  occupant = "nobody"
	this    occupant = "this process"
	another occupant = "another process"
)

// verdict is a process's reaction to finding another process registered under its id.
type verdict string

const (
	takeBack verdict = "it registers again"
	giveWay  verdict = "it exits"
	recheck  verdict = "it checks again later"
)

// classifyDuplicate decides which of two processes with the same id stays: the one that answers at the node's address.
// But a process whose data directory was copied and started elsewhere always exits, because the copy may have sent
// promises and acks in its name. Its next start makes it a new incarnation.
func classifyDuplicate(copied bool, at occupant) verdict {
	switch {
	case copied || at == another:
		return giveWay
	case at == this:
		return takeBack
	}
	return recheck
}

// whoIsAt identifies the process at the address of r, which has this node's id.
func (g *Registrar) whoIsAt(ctx context.Context, r registry.Node) occupant {
	s := g.cfg.peerState(ctx, r)
	switch {
	case s == nil:
		return nobody
	case s.Incarnation == g.disk.Incarnation() && s.StartTimeUnixNano == g.cfg.Started.UnixNano():
		return this
	}
	return another
}

// ClaimedError means that a live node has this process's id or address.
type ClaimedError struct {
	By      registry.NodeRef
	Address string // the peer address of the live node
	SameID  bool
}

func (e *ClaimedError) Error() string {
	if e.SameID {
		return fmt.Sprintf("node: %s is already running, and answers at %s: stop it first, or set another NETSY_NODE_ID and data directory", e.By.NodeID, e.Address)
	}
	return fmt.Sprintf("node: %s is registered by %s, which answers there: set NETSY_ADVERTISE_PEER", e.Address, e.By.NodeID)
}

// claimed returns a *ClaimedError if a live node has this node's id or address. It ignores registered nodes that don't
// answer, because this machine may be their replacement.
func (g *Registrar) claimed(ctx context.Context) error {
	nodes, _, err := g.others.Refresh(ctx)
	if err != nil { // the steps that need object storage report its failure
		g.cfg.Logger.Debug("could not list the registered nodes", "error", err)
		return nil
	}
	found := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, r := range nodes {
		claim := claimOf(r, g.cfg.Self.NodeID, g.cfg.Self.PeerURLs)
		if claim == nil || r.StartID == g.cfg.Registry.StartID() {
			continue
		}
		wg.Go(func() {
			if s := g.cfg.peerState(ctx, r); s != nil && !s.Leaving {
				found[i] = claim
			}
		})
	}
	wg.Wait()
	return errors.Join(found...)
}

// claimOf returns an error if r has the given id or one of peerURLs. Client URLs are not compared, because nodes may
// share them.
func claimOf(r registry.Node, id string, peerURLs []string) *ClaimedError {
	if r.NodeID == id {
		return &ClaimedError{By: r.Ref(), Address: r.PeerAddress(), SameID: true}
	}
	for _, mine := range peerURLs {
		if slices.Contains(r.PeerURLs, mine) {
			return &ClaimedError{By: r.Ref(), Address: registry.Address(mine)}
		}
	}
	return nil
}
