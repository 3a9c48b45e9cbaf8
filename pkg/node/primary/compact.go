package primary

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/node/internal/replication"
	"github.com/netsy-io/netsy/pkg/record"
)

// compaction is the part of a term that compacts the history, at a client's request or at an interval. It asks the
// watches of all nodes first, and compacts only what the object log has.
type compaction struct {
	cfg  *Config
	term compactionTerm
	life context.Context // ends with the term
	feed *replication.Feed

	compacting    chan struct{} // semaphore that serializes compactions
	announcements announcements // owned by the sequencer
}

// compactionTerm is what a compaction needs from its term.
type compactionTerm interface {
	proposer
	AwaitLogged(context.Context, record.Revision) error
}

func newCompaction(life context.Context, cfg *Config, term compactionTerm, feed *replication.Feed) *compaction {
	return &compaction{cfg: cfg, term: term, life: life, feed: feed, compacting: make(chan struct{}, 1)}
}

// maxAttempts limits how often a compaction is proposed to the nodes in one interval. Each refusal lowers the target,
// and watches come and go meanwhile.
const maxAttempts = 4

// Compact makes rev the compaction revision immediately. As in etcd, it cancels watches that need older revisions, and
// may return mvcc.ErrCompacted or mvcc.ErrFutureRev.
//
// It first notifies the nodes, waiting up to a heartbeat interval. It then records rev in cluster.json, where it
// outlives this term, compacts the local store, and tells the replicas to do the same.
func (c *compaction) Compact(ctx context.Context, rev record.Revision) error {
	// The node that forwarded the request may not know yet that a permission was revoked.
	if err := accessOf(ctx, c.cfg.Store).AllKeys(); err != nil {
		return err
	}
	_, err := c.compact(ctx, rev, true)
	return err
}

// compact proposes rev to this node and all replicas, and returns their answers. It compacts if all agree, or if force
// is set.
func (c *compaction) compact(ctx context.Context, rev record.Revision, force bool) ([]replication.CompactionAnswer, error) {
	answers, done, err := c.tryCompact(ctx, rev, force)
	switch {
	case done:
		c.cfg.Metrics.compactions.WithLabelValues(compactionDone).Inc()
	case err != nil && !errors.Is(err, mvcc.ErrCompacted) && !errors.Is(err, mvcc.ErrFutureRev) && ctx.Err() == nil:
		c.cfg.Metrics.compactions.WithLabelValues(compactionFailed).Inc()
	}
	return answers, err
}

func (c *compaction) tryCompact(ctx context.Context, rev record.Revision, force bool) (_ []replication.CompactionAnswer, done bool, _ error) {
	st := c.cfg.Store
	if rev <= st.Snapshot().Revision() {
		if err := c.term.AwaitLogged(ctx, rev); err != nil {
			return nil, false, err
		}
	}
	select {
	case c.compacting <- struct{}{}:
		defer func() { <-c.compacting }()
	case <-ctx.Done():
		return nil, false, ctx.Err()
	}
	if c.life.Err() != nil {
		return nil, false, ErrNotPrimary
	}
	if rev <= st.CompactRevision() {
		return nil, false, mvcc.ErrCompacted
	}
	if rev > st.Snapshot().Revision() {
		return nil, false, mvcc.ErrFutureRev
	}
	answers := c.proposeCompaction(ctx, rev, force)
	if needed, _ := refusals(answers); needed > 0 && !force {
		return answers, false, nil
	}
	if err := c.cfg.ClusterRecord.SetCompaction(ctx, rev); err != nil {
		return answers, false, err
	}
	if err := st.Compact(ctx, rev); err != nil {
		return answers, false, err
	}
	c.cfg.Hub.Compacted(rev)
	c.feed.Committed(st.Snapshot().Revision(), rev)
	c.cfg.Logger.Info("compacted history", "event", logevent.Compaction, "revision", rev)
	return answers, true, nil
}

// AwaitLogged waits until the object log has reached rev, which must be committed. A cluster that has lost its quorum
// continues from the object log, and a node that returns must then discard its records beyond the log. The node could
// not discard them if it had already compacted some of them.
func (t *Term) AwaitLogged(ctx context.Context, rev record.Revision) error {
	ctx, cancel := context.WithTimeout(ctx, t.cfg.SlotTimeout)
	defer cancel()
	over, err := t.request(ctx, request{kind: logUpTo, rev: rev})
	if over {
		return ErrNotPrimary
	}
	if err != nil {
		return fmt.Errorf("primary: history can't be compacted before it is in the object log: %w", err)
	}
	return nil
}

// proposeCompaction asks this node's watches and, unless they refuse, those of every replica. Replicas have one
// heartbeat interval to answer.
func (c *compaction) proposeCompaction(ctx context.Context, rev record.Revision, force bool) []replication.CompactionAnswer {
	own := replication.CompactionAnswer{Ref: c.cfg.Self, Answered: true}
	if own.Needed, own.Agreed = c.cfg.Hub.Reserve(rev, force); !own.Agreed && !force {
		return []replication.CompactionAnswer{own}
	}
	ctx, cancel := context.WithTimeout(ctx, c.cfg.HeartbeatInterval)
	defer cancel()
	return append(c.feed.AskCompaction(ctx, rev, force), own)
}

// autoCompact compacts at the configured interval.
func (c *compaction) autoCompact(ctx context.Context) {
	defer c.cfg.Metrics.compactionBlocked.Set(0)
	// A term doesn't know the age of revisions written before it began.
	marks := []mark{{time.Now(), c.cfg.Store.Snapshot().Revision()}}
	for blocked, last := false, time.Now(); ; {
		s, ok := c.awaitCompaction(ctx, last)
		if !ok {
			return
		}
		var h horizon
		now := time.Now()
		last, marks = now, append(marks, mark{now, c.cfg.Store.Snapshot().Revision()})
		if keep := record.Revision(s.Fine.KeptRevisions); keep > 0 {
			h, marks = horizonByCount(marks, keep)
		} else {
			h, marks = horizonOf(marks, now, s.CompactionWindow())
		}
		before := c.cfg.Store.CompactRevision()
		by, err := c.compactUpTo(ctx, h)
		if c.cfg.Store.CompactRevision() > before {
			c.announceCompaction(ctx)
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			c.cfg.Logger.Warn("compaction failed; trying again at the next interval", "event", logevent.CompactionFailed, "revision", h.wanted, "error", err)
			continue
		}
		if len(by) > 0 != blocked {
			blocked = len(by) > 0
			c.reportBlocked(now, h, by)
		}
	}
}

// settingsEvery is how soon a changed interval takes effect, and a changed quota shows in the metrics.
const settingsEvery = 5 * time.Second

// awaitCompaction waits until the interval has passed since the last compaction, and returns the
// settings for the next one. It returns false when ctx ends.
func (c *compaction) awaitCompaction(ctx context.Context, last time.Time) (Settings, bool) {
	for ctx.Err() == nil {
		s, pause := c.cfg.live(), settingsEvery
		c.cfg.Metrics.quota.Set(float64(s.QuotaBytes()))
		if s.CompactsEvery() > 0 {
			pause = min(pause, s.CompactsEvery()-time.Since(last))
		}
		if pause <= 0 {
			return s, true
		}
		_ = wait.For(ctx, pause) // the loop's condition notices the end of ctx
	}
	return Settings{}, false
}

// reportBlocked reports that the given nodes block compaction. An empty list clears the report.
func (c *compaction) reportBlocked(now time.Time, h horizon, by []replication.CompactionAnswer) {
	if len(by) == 0 {
		c.cfg.Metrics.compactionBlocked.Set(0)
		return
	}
	c.cfg.Metrics.compactionBlocked.Set(float64(now.Unix()))
	s := c.cfg.live()
	keptFor := heldWindows * s.CompactionWindow()
	if s.Fine.KeptRevisions > 0 {
		keptFor = s.CompactsEvery()
	}
	c.cfg.Logger.Warn("watches that are far behind hold back the compaction of history; they are cancelled once the revisions they need are too old",
		"event", logevent.CompactionBlocked, "wanted", h.wanted, "nodes", describe(by), "kept_for", keptFor)
}

// describe lists the revision that each node needs.
func describe(by []replication.CompactionAnswer) string {
	var all []string
	for _, a := range by {
		says := "doesn't answer"
		if a.Answered {
			says = fmt.Sprintf("needs revision %d", a.Needed)
		}
		all = append(all, a.Ref.NodeID+" "+says)
	}
	return strings.Join(all, ", ")
}

// compactUpTo compacts as close to the horizon h as watches allow, and returns the nodes that prevent further
// compaction.
func (c *compaction) compactUpTo(ctx context.Context, h horizon) (by []replication.CompactionAnswer, err error) {
	needed, by := refusals(c.knownRefusals())
	for range maxAttempts {
		rev, force := h.target(needed)
		if rev <= c.cfg.Store.CompactRevision() {
			break
		}
		answers, err := c.compact(ctx, rev, force)
		if err != nil {
			return by, err
		}
		lower, refused := refusals(answers)
		if force {
			c.cfg.Metrics.compactionForced.Inc()
			c.cfg.Logger.Warn("compacted history that watches still needed: they were cancelled", "event", logevent.CompactionForced, "revision", rev, "nodes", describe(by))
		}
		if lower == 0 || force {
			break
		}
		needed, by = lower, refused
	}
	if h.wanted <= c.cfg.Store.CompactRevision() {
		by = nil
	}
	return by, nil
}

// knownRefusals returns a refusal for each node whose watches are already known to need a revision. It sends no
// requests.
func (c *compaction) knownRefusals() (refused []replication.CompactionAnswer) {
	if rev, any := c.cfg.Hub.MinNeeded(); any {
		refused = append(refused, replication.CompactionAnswer{Ref: c.cfg.Self, Answered: true, Needed: rev})
	}
	for _, f := range c.feed.Replicas() {
		if f.Connected && f.Needed > 0 {
			refused = append(refused, replication.CompactionAnswer{Ref: f.Ref, Answered: true, Needed: f.Needed})
		}
	}
	return refused
}
