package primary

import (
	"context"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/record"
)

// The jump. After an accepted loss, clients may have seen revisions that the history lacks. Before a Primary serves, it
// uses up those revisions with records that no client sees, and compacts history up to the last of them. So no revision
// gets a second meaning, and a client that resumes from a lost revision is told to list again.

const (
	jumpChunk       = 25_000 // skipped revisions per chunk
	jumpReportEvery = 5 * time.Second
)

// planJump decides how many revisions the jump skips, and returns the last skipped revision that fits into the seal's
// chunk. The argument end is the last position in the object log. The decision is recorded in cluster.json first, so
// that the next Primary can finish an interrupted jump.
func (p *preflight) planJump(ctx context.Context, end record.Pos) (until record.Revision, err error) {
	t, err := p.startState()
	if err != nil {
		return 0, err
	}
	if !p.noted {
		p.loss = t.Loss
	}
	if loss, first := p.loss.AtSeal(t.Durability, t.Reserved, p.cfg.Self, end); first {
		loss.At = time.Now().UTC()
		if err := p.cfg.ClusterRecord.NoteLoss(ctx, loss); err != nil {
			return 0, fmt.Errorf("recording that writes may be lost: %w", err)
		}
		p.loss, p.noted = loss, true
		p.log.Warn("acknowledged writes may be missing after an accepted loss", "event", logevent.WritesLost,
			"node", loss.Node, "kept_up_to", loss.After, "missing_up_to", loss.Until)
	}
	return min(p.loss.Until, end.Revision+jumpChunk), nil
}

// finishJump skips the revisions that did not fit into the seal's chunk.
func (p *preflight) finishJump(ctx context.Context, w *objectlog.Writer) error {
	var reported time.Time
	for w.Next() <= p.loss.Until {
		if time.Since(reported) >= jumpReportEvery {
			reported = time.Now()
			p.log.Info("skipping the revisions that may be lost", "event", logevent.SkippingRevisions, "revision", w.Next(), "until", p.loss.Until)
		}
		last := record.Record{Revision: w.Next() - 1, Epoch: p.cfg.Epoch, LeaderID: p.cfg.Self.NodeID, CreatedAt: time.Now()}
		recs := record.Skipped(last, min(p.loss.Until, last.Revision+jumpChunk))
		chunk, err := appendWithin(ctx, p.cfg.SlotTimeout, w, recs)
		if err != nil {
			return err
		}
		if err := p.cfg.Store.Append(ctx, recs); err != nil {
			return err
		}
		p.cfg.Store.SetLogged(chunk.First, chunk.Last)
	}
	return nil
}
