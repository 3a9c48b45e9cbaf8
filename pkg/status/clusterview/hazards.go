package clusterview

import (
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
)

// Hazard is a hazard, and the process that reports it.
type Hazard struct {
	expiry.Hazard
	By string `json:"reported_by,omitempty"` // empty if the observer has seen it itself
}

// addHazards merges the reports of the processes and of the copier with the observer's own listings.
func (v *View) addHazards() {
	for _, p := range v.Processes {
		silent := func(n Node) bool { return p.Role == presence.Node && n.NodeID == p.Name && n.Error != "" }
		if !slices.ContainsFunc(v.Nodes, silent) { // a stopped node can't withdraw its report
			v.AddHazards(p.String(), p.Hazards)
		}
	}
	if v.Backup != nil {
		v.AddHazards("the copier", v.Backup.Hazards)
	}
	if v.Reach != nil {
		v.AddHazards("", v.Reach.archived)
	}
}

// AddHazards adds those that are new. A rule is the same for all processes, but credentials aren't.
func (v *View) AddHazards(by string, found []expiry.Hazard) {
	for _, h := range found {
		same := func(o Hazard) bool {
			return o.Class == h.Class && (h.Kind != expiry.Credentials || o.Deadline.Equal(h.Deadline))
		}
		if !slices.ContainsFunc(v.Hazards, same) {
			v.Hazards = append(v.Hazards, Hazard{h, by})
		}
	}
}

// redactHazards removes errors, and the names of rules and pins.
func redactHazards(v *View) {
	for i := range v.Hazards {
		redactHazard(&v.Hazards[i].Hazard)
	}
}

func redactHazard(h *expiry.Hazard) {
	h.Cause = ""
	if strings.HasPrefix(h.Key, bucket.PinPrefix) {
		h.Key = bucket.PinPrefix + "…"
	}
}
