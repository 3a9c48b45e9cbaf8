package findings

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// RebuildPlan says how a bucket that has lost the cluster's history gets it back from the nodes' disks.
type RebuildPlan struct {
	Cause   *registry.MismatchError
	Source  clusterview.Asked  // the node with the longest history
	Holders []registry.NodeRef // the nodes that answer with a part of that history, Source among them
	Missing []string           // ids of members that don't: acknowledged writes may be on their disks alone

	Cluster registry.Cluster        // as it was read; zero: there is none
	Seen    registry.ClusterVersion // the highest of each field that anybody has seen or promised

	// Candidates are Source and the nodes with the same tail. One of them replaces Source if its copy proves wrong.
	Candidates []clusterview.Asked
}

// PlanRebuild decides whether the bucket must be rebuilt; the plan is nil if not. c is cluster.json, nil if there is
// none, and end the last position of the object log. It is pure.
func PlanRebuild(c *registry.Cluster, end record.Pos, nodes []clusterview.Asked) (*RebuildPlan, error) {
	p := &RebuildPlan{}
	var mark *registry.ClusterVersion
	if c != nil {
		m := c.ClusterVersion()
		p.Cluster, mark = *c, &m
		p.Seen = registry.ClusterVersion{Epoch: c.Epoch, ElectorTerm: c.ElectorTerm, Seq: c.Seq}
	}
	// An elector that saw no node may have begun a new history in the emptied bucket. While that has no record,
	// replacing it loses nothing.
	unused := end == record.Pos{}
	var members []string
	for _, n := range nodes {
		a := n.Answer
		if a == nil {
			members = append(members, n.Registered.NodeID)
			continue
		}
		h := a.History
		if h.Mismatch != nil && h.Mismatch.Kind == registry.MismatchOther && !unused {
			continue
		}
		p.Cause = cmp.Or(p.Cause, h.Mismatch, h.ElectionBlocker(mark))
		members = append(members, h.Members...)
		p.Seen = registry.ClusterVersion{
			ID: cmp.Or(p.Seen.ID, h.Seen.ID), Epoch: max(p.Seen.Epoch, h.Seen.Epoch, h.Promised),
			ElectorTerm: max(p.Seen.ElectorTerm, h.Seen.ElectorTerm), Seq: max(p.Seen.Seq, h.Seen.Seq),
		}
		if a.Tail.Revision > 0 {
			p.Holders = append(p.Holders, a.Node)
			if p.Source.Answer == nil || p.Source.Answer.Tail.Less(a.Tail) {
				p.Source, p.Candidates = n, nil
			}
			if a.Tail == p.Source.Answer.Tail {
				p.Candidates = append(p.Candidates, n)
			}
		}
	}
	if p.Cause == nil {
		return nil, nil
	}
	slices.Sort(members)
	p.Missing = slices.DeleteFunc(slices.Compact(members), func(id string) bool {
		return slices.ContainsFunc(p.Holders, func(h registry.NodeRef) bool { return h.NodeID == id })
	})
	return p, p.check(nodes)
}

// check returns why the plan can't be carried out now, or nil.
func (p *RebuildPlan) check(nodes []clusterview.Asked) error {
	if p.Source.Answer == nil {
		return errors.New("no node that answers holds any record: start the nodes with their data directories")
	}
	for _, n := range nodes {
		switch a := n.Answer; {
		case a == nil || !slices.Contains(p.Holders, a.Node):
		case a.PrimaryState != peerpb.PrimaryState_PRIMARY_STATE_REPLICA:
			return fmt.Errorf("%s is still Primary, and notices within 30 s: run the command again then", a.Node.NodeID)
		case a.History.Seen.ID != "" && a.History.Seen.ID != p.Seen.ID:
			return fmt.Errorf("the nodes hold different histories, %s and %s (%s): stop those that don't belong to this cluster",
				p.Seen.ID, a.History.Seen.ID, a.Node.NodeID)
		}
	}
	return nil
}
