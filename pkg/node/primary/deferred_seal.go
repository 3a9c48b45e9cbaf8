package primary

import (
	"context"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/record"
)

// A Primary that inherits a long backlog lets the voters commit its seal, and uploads the backlog while it serves. See
// "A deferred seal" in DESIGN.md.

// mayDeferSeal reports whether voters may commit a seal at the given revision. The argument logged is the end of the
// object log.
func mayDeferSeal(s StartState, logged record.Pos, seal record.Revision) bool {
	d := s.Durability
	byQuorum := d.Mode == registry.ModeQuorum && len(d.Voters) > 1 && d.Local == nil
	jumpDone := logged.Epoch >= s.Loss.Epoch && s.Loss.Until <= s.Compaction
	logIntact := s.floor().Revision() <= logged.Revision
	return byQuorum && jumpDone && logIntact && seal <= d.JumpEnd(logged.Revision, s.Reserved)-jumpMargin
}

// deferSeal stores the seal only on the local disk and sets p.inherited, if deferring the seal is
// safe. The argument won is the last record of the chunk that this Primary has just appended. That
// chunk fences all older writers.
func (p *preflight) deferSeal(ctx context.Context, won *record.Record) error {
	rest := &batch{inherited: true, last: p.cfg.Store.Tail().Revision + 1, taken: time.Now()}
	rest.startsAfter(won)
	s, err := p.startState()
	if err != nil || !mayDeferSeal(s, won.Pos(), rest.last) {
		return err
	}
	starts, err := p.startsAfter(ctx, won.Revision)
	if err != nil {
		return err
	}
	starts = append(starts, registry.EpochStart{Epoch: p.cfg.Epoch, Revision: rest.last})
	if err := p.cfg.ClusterRecord.DeferSeal(ctx, starts); err != nil {
		return fmt.Errorf("deferring the seal: %w", err)
	}
	seal, err := p.newSeal(ctx, rest.last)
	if err != nil {
		return err
	}
	p.inherited = rest
	p.log.Info("the backlog is long, and will be uploaded while serving",
		"event", logevent.PreflightDeferred, "revisions", rest.last-won.Revision)
	return p.cfg.Store.Append(ctx, []record.Record{seal})
}

// startsAfter returns the local epoch starts beyond the given revision.
func (p *preflight) startsAfter(ctx context.Context, rev record.Revision) (starts []registry.EpochStart, _ error) {
	all, err := p.cfg.Store.EpochStarts(ctx)
	for _, s := range all {
		if s.Revision > rev {
			starts = append(starts, registry.EpochStart(s))
		}
	}
	return starts, err
}

// dropSuperseded sets aside the local records that a deferred seal has superseded. Every uploader
// calls it first, because the log would otherwise give their revisions a second meaning. The
// argument logged is the end of the log.
func (p *preflight) dropSuperseded(ctx context.Context, logged record.Revision) error {
	st := p.cfg.Store
	s, err := p.startState()
	if err != nil {
		return err
	}
	starts, err := p.startsAfter(ctx, logged)
	if err != nil {
		return err
	}
	tail := st.Tail()
	keep, known := s.Deferred.Surviving(quorum.Backlog{Logged: logged, Starts: starts, Tail: tail})
	switch {
	case known:
	case !p.elected:
		return fmt.Errorf("only a Primary can take these records, because this node has none of epoch %d", s.Deferred.Epoch)
	case s.Loss.Epoch > s.Deferred.Epoch:
		keep = max(logged, st.KnownCommitted())
	default:
		return nil // the election would have found the seal if it had been committed
	}
	if keep >= tail.Revision {
		return nil
	}
	return p.dropAfter(ctx, keep, s.Deferred.Epoch)
}

// dropAfter sets aside the local records after revision keep, which the Primary of the given epoch has superseded.
func (p *preflight) dropAfter(ctx context.Context, keep record.Revision, by record.Epoch) error {
	p.log.Warn("removing local records that a later Primary has superseded", "event", logevent.LoadingTruncate,
		"after", keep, "local_tail", p.cfg.Store.Tail().String(), "epoch", by)
	return p.cfg.Store.TruncateAfter(ctx, keep)
}

// startsAfter dates an inherited batch by the record that precedes it.
func (b *batch) startsAfter(r *record.Record) {
	if r.CreatedAt.Before(time.Now()) { // another node's clock may be ahead
		b.taken = r.CreatedAt
	}
}

// commitSeal takes the inherited batch b as the backlog, and runs the committer under the previous
// Primary's rule until b's last record, the seal, is committed. The committer meanwhile uploads and
// changes the voters as usual, so the log or new voters commit the seal if the old voters don't.
func (c *committer) commitSeal(ctx context.Context, b *batch, s StartState) error {
	b.bytes = objectlog.ChunkThreshold // at least, until it is measured
	c.unlogged, c.unloggedB = []*batch{b}, int64(b.bytes)
	c.measureInherited(b)
	l := &c.ledger
	l.assigned, l.stored, l.seal, l.reserved = b.last, b.last, b.last, s.Reserved
	c.term.proof.lease.waived.Store(true)
	c.countAcks(s.Durability)
	c.pause = time.Now().Add(max(swapSpacing, c.term.cfg.Replication.QuorumTimeout))
	c.term.cfg.Metrics.quorum.Set(1)
	return c.loop(ctx, func() bool { return l.acknowledged >= l.seal })
}

// measureInherited finds the size of the inherited batch b, which takes too long for the start of
// the term. Uploads wait for it, because they subtract from that size.
func (c *committer) measureInherited(b *batch) {
	from := c.ledger.logged + 1
	c.logging = true
	c.job(func(ctx context.Context) func() error {
		bytes, err := c.term.cfg.Store.RecordBytes(ctx, from, b.last)
		return func() error {
			c.logging, c.unloggedB, b.bytes = false, c.unloggedB+int64(bytes-b.bytes), bytes
			return err
		}
	})
}

// logInherited uploads the next chunk of the inherited batch b.
func (c *committer) logInherited(b *batch, now time.Time) {
	from := c.ledger.logged + 1
	c.logging, c.uploadingTo = true, b.last
	c.term.uploading.Store(new(now))
	c.job(func(ctx context.Context) func() error {
		var info objectlog.ChunkInfo
		recs, err := readChunk(ctx, c.term.cfg.Store, from, b.last)
		if err == nil {
			info, err = c.log.Append(ctx, recs)
		}
		return func() error {
			if err != nil || info.Last.Revision == b.last {
				return c.logged(1, b.bytes, info, err)
			}
			uploaded := min(sizeOf(recs), b.bytes)
			b.bytes -= uploaded
			b.startsAfter(&recs[len(recs)-1])
			return c.logged(0, uploaded, info, nil)
		}
	})
}

func sizeOf(recs []record.Record) (bytes int) {
	for i := range recs {
		bytes += recs[i].Size()
	}
	return bytes
}
