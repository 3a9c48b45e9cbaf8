package findings

import (
	"fmt"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// ShortLog returns an error if no Primary can start, because the object log has lost its newest chunks and no node that
// answers has their records. The argument end is the end of the log, which the caller has read after c.
func ShortLog(c *registry.Cluster, end record.Pos, answers []*peerpb.NodeState) *registry.MismatchError {
	floor := c.Floor()
	for _, a := range answers {
		foreign := registry.Mismatch(a.GetHistory().GetMismatch()) == registry.MismatchOther
		if a.PrimaryState == peerpb.PrimaryState_PRIMARY_STATE_ACTIVE || (!foreign && floor.Compare(peer.TailOf(a)) == nil) {
			return nil
		}
	}
	return floor.Compare(end)
}

// shortLogFindings reports lost chunks that only cluster.json shows, as in a stopped cluster.
func shortLogFindings(s *Observation) []Finding {
	c, log := s.View.Cluster, s.View.ObjectLog
	if c == nil || log == nil || s.End.Before(s.Leadership) || s.Remembered { // the log may have grown since it was read
		return nil
	}
	short := ShortLog(c, record.Pos{Epoch: log.Epoch, Revision: log.Revision}, clusterview.Answers(s.View.Answers))
	if short == nil {
		return nil
	}
	return []Finding{shortLogFinding(short, log.Revision)}
}

// shortLogFinding is for a history of which only the revisions up to kept are left.
func shortLogFinding(short *registry.MismatchError, kept record.Revision) Finding {
	return trouble(sentence("No Primary can start, because the bucket has lost its newest chunks: "+short.Detail),
		"Put them back from the bucket's old versions or from a second bucket, or start a node whose data directory has them. "+
			"Check the bucket's lifecycle rules. Only if the chunks are permanently lost, continue without them.").
		withFix(advice.Netsyctl("cluster", "recover", "--accept-data-loss"), fmt.Sprintf("Acknowledged writes after revision %d.", kept))
}
