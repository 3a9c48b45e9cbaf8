package keyring

import (
	"context"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// sweepHolders deletes the holders left by killed processes of the same role. Holders are added only at startup, so
// each process needs to sweep only until the holders of its predecessors have expired.
func (r *Ring) sweepHolders(ctx context.Context) {
	for range holderExpiry/holderRenewal + 3 {
		left, err := sweep(ctx, r.store, r.server.Role)
		if err != nil {
			r.log.Debug("failed to delete the holders of dead processes", "error", err)
		}
		if err == nil && left <= 1 {
			return
		}
		if wait.For(ctx, holderRenewal) != nil {
			return
		}
	}
}

// sweep deletes the stale holders with the given role, and returns the number of holders that remain. It deletes only
// holders that are due for renewal, so a process that is still alive rewrites its holder at its next poll.
func sweep(ctx context.Context, st objectstore.Store, role presence.Role) (left int, err error) {
	var listed []objectstore.Info
	var now time.Time
	err = objectstore.ListAll(ctx, st, bucket.KeyHolderPrefix+string(role)+"/", "", func(o objectstore.Info) error {
		listed, now = append(listed, o), later(now, o.Modified)
		return nil
	})
	left = len(listed)
	overdue := slices.DeleteFunc(listed, func(o objectstore.Info) bool { return now.Sub(o.Modified) <= holderRenewal })
	var p processes
	if err == nil && role == presence.Node && len(overdue) > 0 {
		p, err = readProcesses(ctx, st)
	}
	if err != nil {
		return left, err
	}
	for _, o := range overdue {
		registered := slices.ContainsFunc(p.nodes, func(n registry.Node) bool { return Holder{Role: role, Name: n.NodeID}.key() == o.Key })
		if now.Sub(o.Modified) <= holderExpiry && (role != presence.Node || registered) {
			continue
		}
		if err := st.Delete(ctx, o.Key, objectstore.IfMatch(o.Version)); err != nil && !lostRace(err) {
			return left, err
		}
		left--
	}
	return left, nil
}
