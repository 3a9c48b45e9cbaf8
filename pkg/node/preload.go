package node

import (
	"context"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
)

// mayLoadAhead reports whether a node that starts may load the object log before it knows who is Primary. Its
// copy must be empty: then nothing can go that it has acknowledged. And an elector must have led: from
// then on the history that the cluster begins with is in place.
func mayLoadAhead(tail record.Pos, c registry.Cluster) bool {
	return tail == record.Pos{} && c.ElectorTerm > 0
}

// loadAhead loads the object log into an empty copy while elections wait for an old lock and old read leases. Until
// it has ended runRoles leaves the copy alone; then only what has come since is to be loaded. If it
// fails, that is everything.
func (n *Node) loadAhead(ctx context.Context) error {
	defer n.state.update(func(*state) {}) // wakes runRoles
	defer close(n.ahead)
	if !n.loadsAhead {
		return nil
	}
	if err := n.catchUp(ctx); err != nil && ctx.Err() == nil {
		n.log.Warn("the object log couldn't be loaded ahead of an election", "event", logevent.LoadAheadFailed, "error", err)
	}
	return nil
}

// isAhead reports whether loadAhead has ended.
func (n *Node) isAhead() bool {
	select {
	case <-n.ahead:
		return true
	default:
		return false
	}
}
