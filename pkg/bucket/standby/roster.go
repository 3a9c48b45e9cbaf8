package standby

import (
	"errors"
	"fmt"
	"slices"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
)

// Roster is a set of reports.
type Roster []Report

// In returns the processes that are in one of the states.
func (rs Roster) In(states ...State) Roster {
	return rs.where(func(r Report) bool { return slices.Contains(states, r.State) })
}

// For returns the processes that have rehearsed their start since an attempt began.
func (rs Roster) For(fence uint64) Roster {
	return rs.where(func(r Report) bool { return r.Fence == fence })
}

// Nodes counts the nodes.
func (rs Roster) Nodes() int {
	return len(rs.where(func(r Report) bool { return r.Role == presence.Node }))
}

func (rs Roster) where(keep func(Report) bool) Roster {
	return slices.DeleteFunc(slices.Clone(rs), func(r Report) bool { return !keep(r) })
}

// CheckCluster returns why these processes wouldn't make one cluster of that many nodes, or nil.
func (rs Roster) CheckCluster(nodes int, encrypted bool) error {
	if rs.Nodes() < nodes {
		return fmt.Errorf("%d of %d nodes are ready", rs.Nodes(), nodes)
	}
	if !slices.ContainsFunc(rs, func(r Report) bool { return r.Elects }) {
		return errors.New("no elector is ready: start netsy-elector, or a node with --with-elector")
	}
	for _, r := range rs {
		switch first := rs[0]; {
		case encrypted && !r.HasKey:
			return fmt.Errorf("%q lacks the master key: give it --encryption-key", r.Name)
		case r.ClusterID != first.ClusterID:
			return fmt.Errorf("%q has the cluster id %q, and %q has %q", first.Name, first.ClusterID, r.Name, r.ClusterID)
		case r.Trust != first.Trust:
			return fmt.Errorf("only one of %q and %q has a CA", first.Name, r.Name)
		case r.Protocol.TooOld() != first.Protocol.TooOld():
			return fmt.Errorf("%q and %q have different versions: upgrade the older one", first.Name, r.Name)
		}
	}
	return nil
}
