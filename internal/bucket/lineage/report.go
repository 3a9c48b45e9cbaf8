package lineage

import (
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// Report is what a node says of its history.
type Report struct {
	NodeID   string
	Seen     Mark
	Promised record.Epoch
	Members  []string // node ids that it knows of
	Mismatch *Error   // that the node has found itself; nil: none
}

// ReportOf extracts the report from a node's state. Of a version that reports no history, the last term that it
// took part in still tells how far cluster.json had come.
func ReportOf(s *peerpb.NodeState) Report {
	h := s.GetHistory()
	r := Report{NodeID: s.GetNodeId(), Promised: record.Epoch(s.GetPromisedEpoch()), Members: h.GetMembers()}
	r.Seen = Mark{ID: h.GetId(), Epoch: record.Epoch(h.GetEpoch()), ElectorTerm: h.GetOffice(), Seq: h.GetSeq()}.
		Advance(Mark{Epoch: min(r.Promised, record.Epoch(max(s.GetServedEpoch(), s.GetTail().GetEpoch())))})
	if kind := Kind(h.GetMismatch()); kind != "" {
		r.Mismatch = &Error{Kind: kind, Detail: h.GetDetail()}
	}
	return r
}

// Objection returns why no epoch may begin on a cluster.json at mark now, given this node's report, or nil. A nil now
// means that there is no cluster.json, and the question is whether one may be created. The report may be newer than
// now, so an objection is certain only if it still stands after cluster.json was read again.
func (r Report) Objection(now *Mark) *Error {
	found := r.Mismatch
	switch {
	case now == nil && r.Promised > 0:
		found = Errorf(Missing, "there is no cluster.json, but epoch %d was promised", r.Promised)
	case now != nil && (found == nil || found.Kind == Short):
		found = Compare(r.Seen, *now)
	}
	if found == nil || !found.Kind.StopsCluster() {
		return nil
	}
	return Errorf(found.Kind, "%s (says %s)", found.Detail, r.NodeID)
}
