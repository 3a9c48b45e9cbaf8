package primary

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/quorum"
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
	logIntact := s.Compaction <= logged.Revision
	return byQuorum && jumpDone && logIntact && seal <= d.JumpEnd(logged.Revision, s.Reserved)-jumpMargin
}

// deferSeal stores the seal only on the local disk and sets p.inherited, if the backlog is long and deferring the seal
// is safe. The argument won holds the chunk that this Primary has just appended. That chunk fences all older writers.
func (p *preflight) deferSeal(ctx context.Context, won []record.Record) error {
	last := &won[len(won)-1]
	rest := &batch{inherited: true, last: p.cfg.Store.Tail().Revision + 1, taken: time.Now()}
	rest.estimateAfter(won)
	if !p.cfg.isLongBacklog(int64(rest.bytes), rest.last-last.Revision) {
		return nil
	}
	s, err := p.startState()
	if err != nil || !mayDeferSeal(s, last.Pos(), rest.last) {
		return err
	}
	switch err := p.cfg.ClusterRecord.DeferSeal(ctx); {
	case errors.As(err, new(*OldNodesError)):
		p.log.Warn("uploading the whole backlog before serving", "event", logevent.PreflightUpload, "reason", err)
		return nil
	case err != nil:
		return fmt.Errorf("deferring the seal: %w", err)
	}
	seal, err := p.newSeal(ctx, rest.last)
	if err != nil {
		return err
	}
	p.inherited = rest
	p.log.Info("the backlog is long, and will be uploaded while serving", "event", logevent.PreflightDeferred, "revisions", rest.last-last.Revision)
	return p.cfg.Store.Append(ctx, []record.Record{seal})
}

// commitSeal waits until a deferred seal is committed. It keeps uploading the backlog while it waits, so the seal is
// committed through the object log if too few voters acknowledge it.
func (p *preflight) commitSeal(ctx context.Context, w *objectlog.Writer, feed replicas, d registry.Durability) error {
	for seal := p.inherited.last; w.Next() <= seal; {
		acks := map[registry.NodeRef]record.Revision{}
		for _, f := range feed.Followers() {
			acks[f.Ref] = f.Receipt
		}
		if quorum.Committed(d, p.cfg.Self, seal, acks) == seal {
			return nil
		}
		uploaded, err := p.uploadChunk(ctx, w, seal)
		if err != nil {
			return err
		}
		p.inherited.estimateAfter(uploaded)
	}
	p.inherited = nil
	return nil
}

// estimateAfter estimates the size and age of an inherited batch from the chunk that precedes it. Measuring them would
// mean reading gigabytes.
func (b *batch) estimateAfter(chunk []record.Record) {
	first, last, size := &chunk[0], &chunk[len(chunk)-1], 0
	for i := range chunk {
		size += chunk[i].Size()
	}
	b.bytes = size / int(last.Revision-first.Revision+1) * int(b.last-last.Revision)
	if last.CreatedAt.Before(time.Now()) { // another node's clock may be ahead
		b.taken = last.CreatedAt
	}
}

// inherit makes the committer continue under the previous Primary's rule, with the committed batch b as its backlog.
func (c *committer) inherit(b *batch, s StartState) {
	c.unlogged, c.unloggedB = []*batch{b}, int64(b.bytes)
	c.ledger.assigned, c.ledger.stored, c.ledger.acknowledged, c.ledger.reserved = b.last, b.last, b.last, s.Reserved
	c.mode = byVoters
	c.countAcks(s.Durability)
	c.r.cfg.Metrics.quorum.Set(1)
}

// logInherited uploads the next chunk of the inherited batch b.
func (c *committer) logInherited(b *batch, now time.Time) {
	from := c.ledger.logged + 1
	c.logging, c.uploadingTo = true, b.last
	c.r.uploading.Store(new(now))
	c.job(func(ctx context.Context) func() error {
		var info objectlog.ChunkInfo
		recs, err := readChunk(ctx, c.r.cfg.Store, from, b.last)
		if err == nil {
			info, err = c.log.Append(ctx, recs)
		}
		return func() error {
			if err != nil || info.Last.Revision == b.last {
				return c.logged(1, b.bytes, info, err)
			}
			before := b.bytes
			b.estimateAfter(recs)
			return c.logged(0, before-b.bytes, info, nil)
		}
	})
}
