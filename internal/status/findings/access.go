package findings

import (
	"fmt"
	"strings"

	"github.com/netsy-io/netsy/internal/base/format"
	"github.com/netsy-io/netsy/internal/status/clusterview"
)

// accessFindings reports the nodes that run and can't read the bucket, as after their access key was revoked. The
// obvious cure, to replace them by nodes with the new key, would lose the writes that only they hold.
func accessFindings(s *Observation) []Finding {
	var names []string
	for _, n := range s.View.Nodes {
		if cutFromBucket(&n) {
			names = append(names, n.NodeID)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []Finding{trouble(
		fmt.Sprintf("%s %s running, but can't read new certificates from the bucket, so no new node can join.", strings.Join(names, ", "), format.IsAre(len(names))),
		"Keep these nodes running, and stop any rollout: their disks may hold the only copies of the latest writes. Their logs say why the bucket fails. "+
			"If their access key was revoked, enable it again, or put the new one into their file of credentials (docs/buckets.md#credentials).")}
}

func cutFromBucket(n *clusterview.Node) bool {
	return strings.HasPrefix(n.Error, clusterview.CutFromBucket)
}
