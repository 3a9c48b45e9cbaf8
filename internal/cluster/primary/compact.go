package primary

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/cluster/replication"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/record"
)

// maxAttempts bounds how often a compaction is put to the nodes before the next
// interval: each refusal lowers what is asked for, and watches come and go meanwhile.
const maxAttempts = 4

// Compact makes rev the compaction revision at once: watches that need less are
// cancelled as compacted, as in etcd. First the nodes are told, as far as they answer
// within a heartbeat interval; then it is recorded in cluster.json, where it outlives
// this term, then in the local copy, and followers hear of it. Errors are
// mvcc.ErrCompacted and mvcc.ErrFutureRev as etcd's.
func (t *Term) Compact(ctx context.Context, rev record.Revision) error {
	// The node that forwarded the request may not have heard yet that a permission was taken away.
	if a := t.access(ctx); !a.All() {
		return a.Root()
	}
	_, err := t.compact(ctx, rev, true)
	return err
}

// compact puts rev to all nodes that follow and to this one, and, unless one refuses,
// or in any case with force, makes it the compaction revision. It returns the answers.
func (t *Term) compact(ctx context.Context, rev record.Revision, force bool) ([]replication.CompactionAnswer, error) {
	answers, done, err := t.tryCompact(ctx, rev, force)
	switch {
	case done:
		t.cfg.Metrics.compactions.WithLabelValues(compactionDone).Inc()
	case err != nil && !errors.Is(err, mvcc.ErrCompacted) && !errors.Is(err, mvcc.ErrFutureRev) && ctx.Err() == nil:
		t.cfg.Metrics.compactions.WithLabelValues(compactionFailed).Inc()
	}
	return answers, err
}

func (t *Term) tryCompact(ctx context.Context, rev record.Revision, force bool) (_ []replication.CompactionAnswer, done bool, _ error) {
	st := t.cfg.Store
	if rev <= st.Snapshot().Revision() {
		if err := t.awaitLogged(ctx, rev); err != nil {
			return nil, false, err
		}
	}
	select {
	case t.compacting <- struct{}{}:
		defer func() { <-t.compacting }()
	case <-ctx.Done():
		return nil, false, ctx.Err()
	}
	if t.ctx.Err() != nil {
		return nil, false, ErrNotPrimary
	}
	if rev <= st.CompactRevision() {
		return nil, false, mvcc.ErrCompacted
	}
	if rev > st.Snapshot().Revision() {
		return nil, false, mvcc.ErrFutureRev
	}
	answers := t.question(ctx, rev, force)
	if needed, _ := refusals(answers); needed > 0 && !force {
		return answers, false, nil
	}
	if err := t.cfg.ClusterRecord.SetCompaction(ctx, rev); err != nil {
		return answers, false, err
	}
	if err := st.Compact(ctx, rev); err != nil {
		return answers, false, err
	}
	t.cfg.Hub.Compacted(rev)
	t.feed.Committed(st.Snapshot().Revision(), rev)
	t.cfg.Logger.Info("compacted history", "event", logevent.Compaction, "revision", rev)
	return answers, true, nil
}

// awaitLogged brings everything up to rev, which is committed, into the object log. Where a
// quorum was lost, a cluster goes on from the log, and a disk that comes back gives up what it has
// beyond that: it can't if it has compacted some of it.
func (t *Term) awaitLogged(ctx context.Context, rev record.Revision) error {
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

// question asks this node's watches, then, unless they refuse, every follower's. A
// follower has a heartbeat interval to answer in.
func (t *Term) question(ctx context.Context, rev record.Revision, force bool) []replication.CompactionAnswer {
	own := replication.CompactionAnswer{Ref: t.cfg.Self, Answered: true}
	if own.Needed, own.Agreed = t.cfg.Hub.Reserve(rev, force); !own.Agreed && !force {
		return []replication.CompactionAnswer{own}
	}
	ctx, cancel := context.WithTimeout(ctx, t.cfg.HeartbeatInterval)
	defer cancel()
	return append(t.feed.AskCompaction(ctx, rev, force), own)
}

// compactByItself compacts on the configured interval.
func (t *Term) compactByItself(ctx context.Context) {
	defer t.cfg.Metrics.compactionBlocked.Set(0)
	// A term knows only of its own time how old a revision is.
	marks := []mark{{time.Now(), t.cfg.Store.Snapshot().Revision()}}
	tick := time.NewTicker(t.cfg.CompactionInterval)
	defer tick.Stop()
	for blocked := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		var h horizon
		now := time.Now()
		marks = append(marks, mark{now, t.cfg.Store.Snapshot().Revision()})
		if keep := record.Revision(t.cfg.CompactionRevisions); keep > 0 {
			h, marks = horizonByCount(marks, keep)
		} else {
			h, marks = horizonOf(marks, now, t.cfg.CompactionWindow)
		}
		before := t.cfg.Store.CompactRevision()
		by, err := t.compactUpTo(ctx, h)
		if t.cfg.Store.CompactRevision() > before {
			t.announceCompaction(ctx)
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			t.cfg.Logger.Warn("compaction failed; trying again at the next interval", "event", logevent.CompactionFailed, "revision", h.wanted, "error", err)
			continue
		}
		if len(by) > 0 != blocked {
			blocked = len(by) > 0
			t.tellBlocked(now, h, by)
		}
	}
}

// tellBlocked notes that watches hold back compaction, or none does any more.
func (t *Term) tellBlocked(now time.Time, h horizon, by []replication.CompactionAnswer) {
	if len(by) == 0 {
		t.cfg.Metrics.compactionBlocked.Set(0)
		return
	}
	t.cfg.Metrics.compactionBlocked.Set(float64(now.Unix()))
	keptFor := heldWindows * t.cfg.CompactionWindow
	if t.cfg.CompactionRevisions > 0 {
		keptFor = t.cfg.CompactionInterval
	}
	t.cfg.Logger.Warn("watches that are far behind hold back the compaction of history; they are cancelled when what they need is too old",
		"event", logevent.CompactionBlocked, "wanted", h.wanted, "nodes", describe(by), "kept_for", keptFor)
}

// describe names who needs what.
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

// compactUpTo compacts as far towards h as watches let it, and returns who doesn't let
// it go all the way.
func (t *Term) compactUpTo(ctx context.Context, h horizon) (by []replication.CompactionAnswer, err error) {
	needed, by := refusals(t.needs())
	for range maxAttempts {
		rev, force := h.target(needed)
		if rev <= t.cfg.Store.CompactRevision() {
			break
		}
		answers, err := t.compact(ctx, rev, force)
		if err != nil {
			return by, err
		}
		lower, refused := refusals(answers)
		if force {
			t.cfg.Metrics.compactionForced.Inc()
			t.cfg.Logger.Warn("compacted history that watches still needed: they were cancelled", "event", logevent.CompactionForced, "revision", rev, "nodes", describe(by))
		}
		if lower == 0 || force {
			break
		}
		needed, by = lower, refused
	}
	if h.wanted <= t.cfg.Store.CompactRevision() {
		by = nil
	}
	return by, nil
}

// needs is what the watches of each node need, as far as is known without asking:
// the answers that refuse.
func (t *Term) needs() (refused []replication.CompactionAnswer) {
	if rev, any := t.cfg.Hub.MinNeeded(); any {
		refused = append(refused, replication.CompactionAnswer{Ref: t.cfg.Self, Answered: true, Needed: rev})
	}
	for _, f := range t.feed.Followers() {
		if f.Connected && f.Needed > 0 {
			refused = append(refused, replication.CompactionAnswer{Ref: f.Ref, Answered: true, Needed: f.Needed})
		}
	}
	return refused
}
