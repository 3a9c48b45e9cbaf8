package findings

import (
	"slices"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// stopped reports whether a cluster that has run has uploaded every write, and was shut down.
//
// Nodes that stop together stay registered, except the one whose elector leads. That elector gives up its
// lock, which any other running elector would take. A free lock alone proves nothing, because a node
// that ends with an error gives it up too.
func (s *Observation) stopped() bool {
	v := s.View
	// The status page reads the registrations only once a minute, so it could miss a node that has started.
	isCommand := s.URL != ""
	isKnown := isCommand && s.Trouble == nil && len(v.Problems) == 0
	if !isKnown || !v.EndedCleanly || v.Epoch == 0 || v.Durability.Mode != registry.ModeObjectStorage {
		return false
	}
	return !s.anyNode(func(n *clusterview.Node) bool { return v.Elector != nil || s.mayRun(n) })
}

// stoppedFindings reports a history that has lost its beginning. No process of a stopped cluster would notice that.
func stoppedFindings(s *Observation) []Finding {
	if reach := s.View.Reach; reach == nil || reach.Since != nil || !s.stopped() {
		return nil
	}
	return []Finding{trouble("The bucket has no readable snapshot or first chunk from which the cluster could start.",
		"If it has never served, just start it. Otherwise put the objects back from the bucket's old versions or from a second bucket, "+
			"and check its lifecycle rules. The command names what is missing.").
		withFix(advice.Netsyctl("bucket", "verify"), "")}
}

// mayRun reports whether a registered node may be running, although no elector holds the lock.
func (s *Observation) mayRun(n *clusterview.Node) bool {
	if n.Asleep || answered(n) || unasked(n) || s.Unheard() != nil {
		return true
	}
	wouldHoldLock := slices.ContainsFunc(s.View.Processes, func(p settings.Process) bool {
		return p.Role == presence.Node && p.Name == n.NodeID && p.Has(presence.Elector)
	})
	return !wouldHoldLock && n.Cause != peer.NothingListens
}
