package primary

import (
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/record"
)

// ledger tracks how far each copy of the history has come, and computes from that which revisions are committed. It
// alone decides whether a write may be acknowledged, and it uses no clock and no I/O. The committer's goroutine owns
// it.
type ledger struct {
	self     registry.NodeRef
	assigned record.Revision // the last revision that the committer took from the sequencer
	stored   record.Revision // the last revision that is durable on this node
	logged   record.Revision // the last revision in the object log
	reserved record.Revision // cluster.json is known to reserve the revisions up to this one
	acks     map[registry.NodeRef]record.Revision

	// seal is the revision of a deferred seal. As in Raft, acks for earlier revisions commit nothing.
	seal record.Revision

	// rule is the quorum rule that cluster.json was last known to hold. While it is nil, acks
	// neither commit writes nor prove the term. See countAcks and ignoreAcks.
	rule *registry.Durability
	// In a joint step, acks commit a write only if they also do so under these rules.
	next *registry.Durability  // the rule that the Primary is about to record
	sent []registry.Durability // the rules of the swaps that may have taken effect since

	// The fields proven and late are used only by a lone node with a loss window. See quorum.Own.
	proven record.Revision
	late   bool

	acknowledged record.Revision // the newest revision that was committed
}

// jumpMargin is how far acknowledged revisions stay below the end of the jump that would follow their loss. A watch
// resumes at the revision after the last one that it saw. That revision must still be below the jump's end, or the
// watch would not be cancelled as compacted.
const jumpMargin = 2

// countAcks makes acks commit writes under rule d alone. Call it only when cluster.json is known to
// hold d, and no earlier swap can still take effect.
func (l *ledger) countAcks(d registry.Durability) { l.rule, l.next, l.sent = &d, nil, nil }

// ignoreAcks stops acks from committing writes.
func (l *ledger) ignoreAcks() { l.rule, l.next, l.sent = nil, nil, nil }

// mayRecord reports whether an election under rule d would find every acknowledged write, and the
// seal. Only then may the Primary send a swap to d. Mode object-storage needs them all in the log.
func (l *ledger) mayRecord(d registry.Durability) bool {
	return max(l.acknowledged, l.seal) <= max(l.logged, l.byQuorum(d))
}

// sending must be called before a swap to d is sent. From then on the swap may take effect at any
// time, even if a later read still shows the old rule.
func (l *ledger) sending(d registry.Durability) {
	switch {
	case l.rule == nil || !l.rule.HasQuorum() || !d.HasQuorum():
		l.ignoreAcks()
	case !slices.ContainsFunc(l.sent, d.Equal):
		l.sent = append(l.sent, d)
	}
}

// possible returns the rules that cluster.json may hold, or nil if acks don't count.
func (l *ledger) possible() []registry.Durability {
	if l.rule == nil {
		return nil
	}
	return append([]registry.Durability{*l.rule}, l.sent...)
}

// byQuorum returns the newest revision that the acks commit under d.
func (l *ledger) byQuorum(d registry.Durability) record.Revision {
	if rev := quorum.Committed(d, l.self, l.stored, l.acks); d.HasQuorum() && rev >= l.seal {
		return rev
	}
	return 0
}

// commit returns the newest committed revision, and remembers it. The result never exceeds the
// Primary's own durable copy, because reads of the history need that copy.
func (l *ledger) commit() record.Revision {
	c := l.logged
	if l.rule != nil {
		byAcks := l.byQuorum(*l.rule)
		for _, d := range l.sent {
			byAcks = min(byAcks, l.byQuorum(d))
		}
		if l.next != nil {
			byAcks = min(byAcks, l.byQuorum(*l.next))
		}
		own := quorum.Own{Proven: l.proven, Logged: l.logged, Late: l.late}
		c = max(c, byAcks, quorum.CommittedAlone(*l.rule, l.self, own))
		c = min(c, l.rule.JumpEnd(l.logged, l.reserved)-jumpMargin)
	}
	l.acknowledged = max(l.acknowledged, min(c, l.stored))
	return l.acknowledged
}

// lossWindow returns the window while this node acknowledges from its own disk, else 0.
func (l *ledger) lossWindow() time.Duration {
	if l.rule == nil {
		return 0
	}
	if alone := l.rule.Alone(); alone != nil {
		return alone.Window
	}
	return 0
}
