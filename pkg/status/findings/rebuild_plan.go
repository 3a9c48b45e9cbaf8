package findings

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// RebuildPlan describes how to restore a bucket's lost history from the nodes' disks.
type RebuildPlan struct {
	Cause   *registry.MismatchError
	Source  clusterview.Asked  // the node with the longest history
	Holders []registry.NodeRef // the responding nodes that hold part of that history, including Source
	Missing []string           // ids of the other members, whose disks may hold the only copies of acknowledged writes

	Short *registry.MismatchError // set if even Source lacks records that the object log once had

	Cluster registry.Cluster        // cluster.json as read; zero if it is missing
	Seen    registry.ClusterVersion // the highest value of each field that any node has seen or promised

	// Candidates are Source and the nodes with the same tail. One of them replaces Source if its copy proves wrong.
	Candidates []clusterview.Asked
}

// PlanRebuild returns a plan if the bucket must be rebuilt, and nil otherwise. c is cluster.json, or nil if it is
// missing, and end is the last position in the object log. It is a pure function.
func PlanRebuild(c *registry.Cluster, end record.Pos, nodes []clusterview.Asked) (*RebuildPlan, error) {
	p := &RebuildPlan{}
	var mark *registry.ClusterVersion
	if c != nil {
		m := c.ClusterVersion()
		p.Cluster, mark = *c, &m
		p.Seen = registry.ClusterVersion{Epoch: c.Epoch, ElectorTerm: c.ElectorTerm, Seq: c.Seq}
	}
	// An elector that saw no nodes may have started a new history in the emptied bucket. That history is safe to
	// replace as long as it has no records.
	unused := end == record.Pos{}
	var members []string
	for _, n := range nodes {
		a := n.Answer
		if a == nil {
			members = append(members, n.Registered.NodeID)
			continue
		}
		h := registry.HistoryReportOf(a)
		if h.Mismatch != nil && h.Mismatch.Kind == registry.MismatchOther && !unused {
			continue
		}
		p.Cause = cmp.Or(p.Cause, h.Mismatch, h.ElectionBlocker(mark))
		members = append(members, h.Members...)
		p.Seen = registry.ClusterVersion{
			ID: cmp.Or(p.Seen.ID, h.Seen.ID), Epoch: max(p.Seen.Epoch, h.Seen.Epoch, h.Promised),
			ElectorTerm: max(p.Seen.ElectorTerm, h.Seen.ElectorTerm), Seq: max(p.Seen.Seq, h.Seen.Seq),
		}
		if peer.TailOf(a).Revision > 0 {
			p.Holders = append(p.Holders, peer.RefOf(a))
			if p.Source.Answer == nil || peer.TailOf(p.Source.Answer).Less(peer.TailOf(a)) {
				p.Source, p.Candidates = n, nil
			}
			if peer.TailOf(a) == peer.TailOf(p.Source.Answer) {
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
	p.Short = ShortLog(&p.Cluster, end, clusterview.Answers(nodes))
	return p, p.check(nodes)
}

// Lossless reports whether the rebuilt bucket has every acknowledged write.
func (p *RebuildPlan) Lossless() bool { return len(p.Missing) == 0 && p.Short == nil }

// check returns an error if the plan can't be executed yet.
func (p *RebuildPlan) check(nodes []clusterview.Asked) error {
	if p.Source.Answer == nil {
		return errors.New("no node that answers holds any record: start the nodes with their data directories")
	}
	for _, n := range nodes {
		switch a := n.Answer; {
		case a == nil || !slices.Contains(p.Holders, peer.RefOf(a)):
		case a.PrimaryState != peerpb.PrimaryState_PRIMARY_STATE_REPLICA:
			return fmt.Errorf("%s is still Primary, and notices within 30 s: run the command again then", a.NodeId)
		case a.GetHistory().GetId() != "" && a.GetHistory().GetId() != p.Seen.ID:
			return fmt.Errorf("the nodes hold different histories, %s and %s (%s): stop those that don't belong to this cluster",
				p.Seen.ID, a.GetHistory().GetId(), a.NodeId)
		}
	}
	return nil
}
