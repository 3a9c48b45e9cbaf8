package resync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// A peer must compute its checksum within peerSumTimeout, plus peerSumFactor times the duration of this node's
// checksum.
const (
	peerSumTimeout = 2 * time.Second
	peerSumFactor  = 4
)

// ErrDisputed means that copies differ, and that it is not known which one is right.
var ErrDisputed = errors.New("this copy differs from another node's or from the bucket, and it is not known which is right: " +
	"see docs/reference/alerts.md#netsycopiesdiffer")

// Vouch compares this node's copy with the peers' copies at the given position. It returns nil if the bucket may be
// repaired from this node's copy.
func (h *Healer) Vouch(ctx context.Context, end record.Pos) error {
	c, err := h.compareAt(ctx, end)
	switch {
	case err != nil:
		return err
	case !c.mayRepair():
		return ErrDisputed
	case len(c.with(c.own.sum)) == 1: // after the repair, the bucket is no independent evidence for this copy
		return h.cfg.Store.Unconfirmed().Set(end.Revision)
	}
	return nil
}

// MayRepair applies the rule of Vouch for netsyctl. All states must hold checksums for the same position.
func MayRepair(source *pb.NodeState, others []*pb.NodeState) bool {
	return comparison{own: sumIn(source), peers: sumsAt(record.Revision(source.Copy.GetRevision()), others)}.mayRepair()
}

// compareAt makes this node and its peers compute checksums of their copies at the given position. Peers whose copies
// lack that position don't take part.
func (h *Healer) compareAt(ctx context.Context, at record.Pos) (comparison, error) {
	began := time.Now()
	sum, err := sumOfStored(ctx, h.cfg.Store, at)
	if err != nil {
		return comparison{}, fmt.Errorf("summing the local copy: %w", err)
	}
	request := &pb.GetNodeStateRequest{SumAt: &pb.Pos{Epoch: int64(at.Epoch), Revision: int64(at.Revision)}, Sum: &sum}
	peers := sumsAt(at.Revision, h.cfg.Ask(ctx, request, peerSumTimeout+peerSumFactor*time.Since(began)))
	if slices.ContainsFunc(peers, func(p copySum) bool { return p.sum != sum }) {
		h.cfg.dispute(at.Revision)
	}
	return comparison{own: h.cfg.own(sum), peers: peers}, ctx.Err()
}

// ReportAt is like Report, but includes the checksum that a peer's compareAt has requested. It omits the checksum if
// the copy lacks the requested position.
func (h *Healer) ReportAt(ctx context.Context, request *pb.GetNodeStateRequest) *pb.Copy {
	at := posOf(request.SumAt)
	sum, err := sumOfStored(ctx, h.cfg.Store, at)
	if err != nil {
		at.Revision = 0
	} else if request.Sum != nil && *request.Sum != sum {
		h.cfg.dispute(at.Revision)
	}
	report := h.Report()
	report.Revision, report.Sum = int64(at.Revision), sum
	return report
}

// dispute records that another copy differs from this one at rev.
func (c *Config) dispute(rev record.Revision) {
	mark := c.Store.Disputed()
	if !mark.IsSet() {
		c.Logger.Error("another copy differs from the local one", "event", logevent.CopyCompared, "state", Disputed, "revision", rev)
	}
	if err := mark.Set(rev); err != nil {
		c.Logger.Warn("the dispute can't be stored, so a restart would forget it", "event", logevent.CopyCompared, "error", err)
	}
}

func (c *Config) own(sum uint64) copySum {
	return copySum{sum: sum, confirmed: !c.Store.Unconfirmed().IsSet(), disputed: c.Store.Disputed().IsSet()}
}

func sumIn(s *pb.NodeState) copySum {
	state := s.Copy.GetState()
	return copySum{sum: s.Copy.GetSum(), stays: healthy(s), confirmed: !s.Copy.GetUnconfirmed(), disputed: state == Disputed || state == Different}
}

func sumsAt(rev record.Revision, peers []*pb.NodeState) (sums []copySum) {
	for _, p := range peers {
		if rev > 0 && p.GetCopy().GetRevision() == int64(rev) {
			sums = append(sums, sumIn(p))
		}
	}
	return sums
}

func posOf(p *pb.Pos) record.Pos {
	return record.Pos{Epoch: record.Epoch(p.GetEpoch()), Revision: record.Revision(p.GetRevision())}
}
