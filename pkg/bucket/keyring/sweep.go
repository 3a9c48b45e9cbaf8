package keyring

import (
	"context"
	"slices"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/storeclock"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// sweepHolders deletes the holders left by killed processes of the same role.
func (r *Ring) sweepHolders(ctx context.Context) {
	holderTable.SweepPredecessors(ctx, func() (done bool) {
		left, err := sweep(ctx, r.store, r.server.Role)
		if err != nil {
			r.log.Debug("failed to delete the holders of dead processes", "error", err)
		}
		onlyOwnIsLeft := err == nil && left <= 1
		return onlyOwnIsLeft
	})
}

// sweep deletes the stale holders with the given role, and returns the number of holders that remain. It deletes only
// holders that are due for renewal, so a process that is still alive rewrites its holder at its next poll.
func sweep(ctx context.Context, st objectstore.Store, role presence.Role) (left int, err error) {
	var clock storeclock.Clock
	table := holderTable
	table.Prefix += string(role) + "/"
	listed, err := table.List(ctx, st, &clock)
	now := clock.Reached()
	left = len(listed)
	overdue := slices.DeleteFunc(listed, func(o objectstore.Info) bool { return now.Sub(o.Modified) <= table.Renewal })
	var p processes
	if err == nil && role == presence.Node && len(overdue) > 0 {
		p, err = readProcesses(ctx, st)
	}
	if err != nil {
		return left, err
	}
	for _, o := range overdue {
		registered := slices.ContainsFunc(p.nodes, func(n registry.Node) bool { return Holder{Role: role, Name: n.NodeID}.key() == o.Key })
		isFormerNode := role == presence.Node && !registered
		if !table.Expired(o, now) && !isFormerNode {
			continue
		}
		if err := st.Delete(ctx, o.Key, objectstore.IfMatch(o.Version)); err != nil && !lostRace(err) {
			return left, err
		}
		left--
	}
	return left, nil
}
