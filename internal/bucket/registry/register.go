package registry

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Node reads one node's document. ErrNotFound if there is none; one that is there may say
// that the node is gone.
func (r *Registry) Node(ctx context.Context, nodeID string) (Node, error) {
	key := NodeKey(nodeID)
	b, info, err := objectstore.ReadAll(ctx, r.store, key, maxNode)
	if err != nil {
		return Node{}, readError(key, err)
	}
	return parseNode(b, info, r.clusterID, key)
}

// StartID is the StartID of the registrations that r makes.
func (r *Registry) StartID() string { return r.startID }

// RegisterNode registers a node that starts. ErrAddressTaken: the id is registered with other
// addresses. ErrRolledBack: the data directory may be an older copy; call again once it has
// become a new incarnation. Only the node itself calls it; after ErrUnknownOutcome calling it
// again is right.
func (r *Registry) RegisterNode(ctx context.Context, n Node) error {
	return r.register(ctx, n, checkStart)
}

// KeepNode makes sure that a running node is registered, and registers it again if its document
// is gone. A *DisplacedError: another process is registered under its id.
func (r *Registry) KeepNode(ctx context.Context, n Node) error {
	return r.register(ctx, n, checkRunning)
}

// ReclaimNode registers a running node in the place of another process, that of a DisplacedError.
// If yet another one has registered since, that is a *DisplacedError, too.
func (r *Registry) ReclaimNode(ctx context.Context, n, by Node) error {
	return r.register(ctx, n, func(have *Node, n Node) (bool, error) {
		if have != nil && have.StartID == by.StartID {
			return true, nil
		}
		return checkRunning(have, n)
	})
}

// register writes n if judge says so of the document that is there; nil: there is none.
func (r *Registry) register(ctx context.Context, n Node, judge func(have *Node, n Node) (write bool, err error)) error {
	n.ClusterID, n.StartID, n.Gone, n.lost = r.clusterID, r.startID, false, false
	if err := n.validate(); err != nil {
		return fmt.Errorf("registry: registering node: %w", err)
	}
	for range maxConflicts {
		var have *Node
		cond := objectstore.IfAbsent()
		switch now, err := r.Node(ctx, n.NodeID); {
		case err == nil:
			have, cond = &now, objectstore.IfMatch(now.version)
			n.succeed(have)
		case !errors.Is(err, ErrNotFound):
			return err
		default:
			if n.lost, n.lostAt, err = r.lost(ctx, n.StartCount); err != nil {
				return err
			}
		}
		if write, err := judge(have, n); err != nil || !write {
			return err
		}
		if err := r.putNode(ctx, n, cond); !errors.Is(err, ErrConflict) {
			return err
		}
	}
	return fmt.Errorf("%w: %s", ErrBusy, NodeKey(n.NodeID))
}

// lost reports whether all registrations are missing, because the bucket is, or is a copy without them, and the epoch that
// this began at. A node then knows as little as after an old deletion of its registration alone, but no copy of its disk is to
// be expected, and all voters would become others at once. It ends with the next election: from then on nodes are deregistered.
func (r *Registry) lost(ctx context.Context, starts int64) (bool, record.Epoch, error) {
	c, err := r.readCluster(ctx)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return false, 0, err
	}
	list := r.NewNodeList()
	_, problems, err := list.Refresh(ctx)
	if err != nil {
		return false, 0, err
	}
	return len(problems) == 0 && allLost(slices.Collect(maps.Values(list.nodes)), c.Epoch, starts), c.Epoch, nil
}

// allLost is the rule of lost: nodes are all documents that are there now, and starts is how often the node was started that
// has none.
func allLost(nodes []Node, epoch record.Epoch, starts int64) bool {
	for _, n := range nodes {
		if !n.lost || n.lostAt != epoch {
			return false
		}
	}
	return starts > 1 || epoch > 0 // else the cluster is new
}

func (r *Registry) putNode(ctx context.Context, n Node, cond objectstore.Condition) error {
	body := n.encode()
	_, err := r.cas(ctx, NodeKey(n.NodeID), body, n.writeID, cond, func(ctx context.Context) (document, error) {
		now, err := r.Node(ctx, n.NodeID)
		return document{now.writeID, now.version}, err
	})
	return err
}

// checkStart decides about the registration n of a process that starts, where have is there.
//
// A start is counted durably before it is registered. So an original is always ahead of what was
// registered of its incarnation, and a copy or a rolled-back disk isn't. Where that isn't known,
// only a first start is certainly no copy, unless all registrations are lost.
func checkStart(have *Node, n Node) (write bool, err error) {
	last := int64(0)
	if have != nil {
		if !have.Gone && !sameAddresses(have, &n) {
			return false, fmt.Errorf("%w: %q is registered at peer %q client %q, this process would register it at peer %q client %q: give this node an id of its own, or, if it is the same node at new addresses, deregister the old ones: netsyctl cluster forget %s",
				ErrAddressTaken, n.NodeID, have.PeerURLs, have.ClientURLs, n.PeerURLs, n.ClientURLs, n.NodeID)
		}
		if have.StartID == n.StartID && have.Ref() == n.Ref() && have.StartCount == n.StartCount {
			return have.Gone, nil // it has registered before, and didn't hear of it
		}
		last = have.lastStart(n.Incarnation)
	}
	switch {
	case last == 0 && n.StartCount > 1 && !n.lost:
		return false, fmt.Errorf("%w: %s is at start %d, and no registration tells whether that is its last one", ErrRolledBack, n.Ref(), n.StartCount)
	case last >= n.StartCount:
		return false, fmt.Errorf("%w: %s was registered with start %d, the data directory is at start %d", ErrRolledBack, n.Ref(), last, n.StartCount)
	}
	return true, nil
}

// checkRunning decides about the registration n of a process that was registered before.
func checkRunning(have *Node, n Node) (write bool, err error) {
	switch {
	case have == nil:
		return true, nil
	case copied(have, &n):
		return false, &DisplacedError{By: *have, Copy: true}
	case have.Gone:
		return true, nil
	case have.StartID != n.StartID:
		return false, &DisplacedError{By: *have}
	}
	return false, nil
}

// copied reports whether a copy of the data directory of n, a running process, was started since.
func copied(have, n *Node) bool {
	last := have.lastStart(n.Incarnation)
	return last > n.StartCount || last == n.StartCount && have.Incarnation == n.Incarnation && have.StartID != n.StartID
}

func sameAddresses(a, b *Node) bool {
	return slices.Equal(a.PeerURLs, b.PeerURLs) && slices.Equal(a.ClientURLs, b.ClientURLs)
}
