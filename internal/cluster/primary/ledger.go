package primary

import (
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/quorum"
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

	// rule is the quorum rule that cluster.json is known to hold. Acks commit writes under this rule. While it is nil,
	// acks neither commit writes nor prove the term. See countAcks and ignoreAcks.
	rule *registry.Durability

	// The fields proven and late are used only by a lone node with a loss window. See quorum.Own.
	proven record.Revision
	late   bool

	acknowledged record.Revision // the newest revision that was committed
}

// jumpMargin is how far acknowledged revisions stay below the end of the jump that would follow their loss. A watch
// resumes at the revision after the last one that it saw. That revision must still be below the jump's end, or the
// watch would not be cancelled as compacted.
const jumpMargin = 2

// countAcks makes acks commit writes under rule d. Call it only when a compare-and-swap of cluster.json to mode quorum
// with d is known to have succeeded.
func (l *ledger) countAcks(d registry.Durability) { l.rule = &d }

// ignoreAcks stops acks from committing writes. Call it before sending a compare-and-swap that changes the rule. Once
// the request is sent, it may take effect at any time, even if a later read still shows the old rule.
func (l *ledger) ignoreAcks() { l.rule = nil }

// mayLeaveQuorum reports whether every acknowledged write is in the object log. Only then may the Primary replace a rule
// under which acks have counted.
func (l *ledger) mayLeaveQuorum() bool { return l.acknowledged <= l.logged }

// commit returns the newest committed revision, and remembers it. The result never exceeds the Primary's own durable
// copy, because reads of the history need that copy.
func (l *ledger) commit() record.Revision {
	c := l.logged
	if l.rule != nil {
		c = max(c, quorum.Committed(*l.rule, l.self, l.stored, l.acks),
			quorum.CommittedAlone(*l.rule, l.self, quorum.Own{Proven: l.proven, Logged: l.logged, Late: l.late}))
		c = min(c, l.rule.JumpEnd(l.logged, l.reserved)-jumpMargin)
	}
	l.acknowledged = max(l.acknowledged, min(c, l.stored))
	return l.acknowledged
}
