package findings

import (
	"fmt"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/trust"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// maxClockError is the offset above which a clock is reported as wrong. A node rejects netsyctl once their clocks
// differ by trust.AdminValidity, in which case at least one clock is off by half that amount.
const maxClockError = trust.AdminValidity / 2

// accessFindings explains why running nodes reject a certificate that is published in the bucket. It warns against
// replacing those nodes, because their disks may hold the only copies of some writes.
func accessFindings(s *Observation) (out []Finding) {
	const keep = "Keep these nodes running, and stop any rollout: their disks may hold the only copies of the latest writes. "
	refusing := s.nodesWhere(cutFromBucket)
	switch {
	case s.NoKeyring:
		return []Finding{trouble("`keyring.json` is missing from the bucket, so the nodes can't be asked.",
			"Keep the nodes running, because they hold the keys. One of them restores it within a minute; otherwise see docs/secure/encryption.md#lost-keys.").
			blames(OnKeyring)}
	case len(refusing) == 0:
		return nil
	case -s.OwnClockAhead > maxClockError:
		return []Finding{trouble(fmt.Sprintf("This machine's clock is %s behind the bucket's, so the nodes consider its certificate expired.", text.Age(-s.OwnClockAhead)),
			"Set this machine's clock, and run the command again.").blames(OnClock)}
	}
	var names []string
	for _, id := range refusing {
		if ahead := s.ClockAhead[id]; ahead > maxClockError {
			out = append(out, trouble(fmt.Sprintf("The clock of %s was %s ahead of the bucket's when the node started, so it considers this process's certificate expired.", id, text.Age(ahead)),
				"Set that machine's clock, and keep it synchronized with NTP. Keep the node running.").blames(OnClock, id))
		} else {
			names = append(names, id)
		}
	}
	if len(names) == 0 {
		return out
	}
	return append(out, trouble(
		fmt.Sprintf("%s %s running, but can't read new certificates from the bucket, so no new node can join.", strings.Join(names, ", "), text.IsAre(len(names))),
		keep+"Their logs and `/readyz` name the cause: the route to the bucket, a wrong clock, or refused credentials (docs/install/bucket.md#credentials).").
		blames(OnBucket, names...))
}

func cutFromBucket(n *clusterview.Node) bool {
	return n.Cause == peer.CutFromBucket
}
