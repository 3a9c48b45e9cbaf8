package findings

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// defectFindings reports what the processes' tests of the bucket have found. It names the processes, because only some
// of them may reach the bucket through a proxy.
func defectFindings(s *Observation) (out []Finding) {
	reporters := map[objectstore.Defect][]string{}
	for _, p := range s.View.Processes {
		silent := func(n clusterview.Node) bool { return p.Role == presence.Node && n.NodeID == p.Name && n.Error != "" }
		if p.Defect != "" && !slices.ContainsFunc(s.View.Nodes, silent) { // a stopped node can't withdraw its report
			reporters[p.Defect] = append(reporters[p.Defect], p.String())
		}
	}
	for _, defect := range slices.Sorted(maps.Keys(reporters)) {
		e := defect.Explain()
		what := fmt.Sprintf("The bucket %s, so %s (found by %s).", e.Does, e.Harm, strings.Join(reporters[defect], ", "))
		next := "Keep the nodes and their disks until that is fixed; " + e.Next + ". The processes test it again every five minutes."
		out = append(out, attention(what, next))
	}
	return out
}
