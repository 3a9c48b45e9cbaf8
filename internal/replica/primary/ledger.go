package primary

import (
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/quorum"
	"github.com/netsy-io/netsy/pkg/record"
)

// ledger knows how far each copy of the history has come and what that commits. It
// is the whole of the decision to acknowledge: plain values, no clock, no I/O. The
// committer's goroutine owns it.
type ledger struct {
	self     registry.NodeRef
	assigned record.Revision // given out by the sequencer
	stored   record.Revision // durable here
	logged   record.Revision // in the object log
	acks     map[registry.NodeRef]record.Revision

	// rule is the one that cluster.json is known to have, with mode quorum, and under
	// which acks commit; nil while they acknowledge nothing and prove
	// nothing. See countAcks and ignoreAcks.
	rule *registry.Durability

	// For a lone node, see quorum.CommittedAlone.
	proven record.Revision
	late   bool

	acknowledged record.Revision // the newest revision that was committed
}

// jumpMargin keeps acknowledged revisions this far below the end of the jump that would follow their loss. A watch
// resumes at the revision after the last that it saw, and only a revision below the jump's end counts as compacted.
const jumpMargin = 2

// countAcks: a compare-and-swap to mode quorum with this rule is known to have succeeded.
func (l *ledger) countAcks(d registry.Durability) { l.rule = &d }

// ignoreAcks: a compare-and-swap to mode object-storage is about to be sent. What
// becomes of it is not known from then on, whatever is read back.
func (l *ledger) ignoreAcks() { l.rule = nil }

// mayLeaveQuorum says whether mode object-storage may be recorded: everything that
// acks committed is in the object log.
func (l *ledger) mayLeaveQuorum() bool { return l.acknowledged <= l.logged }

// commit returns the newest revision that is committed, and remembers it. The
// Primary's own copy is always waited for: reads of history need it.
func (l *ledger) commit() record.Revision {
	c := l.logged
	if l.rule != nil {
		c = max(c, quorum.Committed(*l.rule, l.self, l.stored, l.acks),
			quorum.CommittedAlone(*l.rule, l.self, quorum.Own{Proven: l.proven, Logged: l.logged, Late: l.late}))
		c = min(c, l.logged+l.rule.Jump()-jumpMargin)
	}
	l.acknowledged = max(l.acknowledged, min(c, l.stored))
	return l.acknowledged
}
