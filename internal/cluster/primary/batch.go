package primary

import (
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/internal/kv/limit"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/record"
)

// Bounds of one batch. A batch becomes one SQLite transaction and one object:
// 4 MB is what a chunk holds at most elsewhere too, and beyond a few thousand
// writes the fixed costs are already spread thin.
const (
	maxBatchBytes     = 4 << 20
	maxBatchProposals = 4096 // and records, but for those of the last revision
)

// A batch of this size has spread its fixed costs, and goes to a committer that is ready whatever else waits. If it took
// all that waits, large writes would move as one: the disks idle while all are evaluated, and nobody is answered until all are stored.
const (
	largeEnoughBytes   = 512 << 10
	largeEnoughRecords = 256
)

// proposal is one client's request, evaluated by the sequencer in its turn.
type proposal struct {
	ctx    context.Context
	eval   evaluator
	values storing      // nil: it stores none
	done   chan outcome // of capacity 1; written exactly once
}

// evaluator does what a proposal asks for, in its turn.
type evaluator func(*mvcc.Working, mvcc.Stamp) (any, *mvcc.Change, error)

type outcome struct {
	result any
	err    error
}

// batch is what one commit makes durable and one publication makes visible.
type batch struct {
	records   []record.Record
	events    []*mvccpb.Event
	bytes     int   // of records
	count     int   // of records, those of a large deletion, too
	encoded   int64 // upper bound of what they take in a chunk, where a large deletion isn't packed
	prevBytes int   // of the values that they replace, which the events hold
	proposals []*proposal
	outcomes  []outcome // what each proposal gets if the batch commits
	large     bool      // the last revision is, and has no events: see mvcc.Change
	snapshot  *mvcc.Snapshot
	last      record.Revision // what it leaves the store at; set when it is taken
	opened    time.Time       // by the sequencer
	taken     time.Time       // by the committer
}

// next makes the batch that follows b, with room for as many proposals: under load they are alike.
func (b *batch) next() *batch {
	n := len(b.proposals)
	writes := min(n, len(b.records)) // room for records is held until they are in the object log
	return &batch{
		records: make([]record.Record, 0, writes), events: make([]*mvccpb.Event, 0, writes),
		proposals: make([]*proposal, 0, n), outcomes: make([]outcome, 0, n),
	}
}

func (b *batch) empty() bool { return len(b.proposals) == 0 }

func (b *batch) largeEnough() bool {
	return b.full() || b.bytes >= largeEnoughBytes || len(b.records) >= largeEnoughRecords
}

func (b *batch) full() bool {
	return b.large || b.bytes+b.prevBytes >= maxBatchBytes || max(len(b.proposals), len(b.records)) >= maxBatchProposals
}

func (b *batch) add(p *proposal, o outcome, c *mvcc.Change) {
	b.proposals = append(b.proposals, p)
	b.outcomes = append(b.outcomes, o)
	if c == nil {
		return
	}
	before := 0
	if b.large = c.Large; b.large {
		c.Events = nil
	}
	if len(b.records) == 0 && len(c.Records) > cap(b.records) {
		b.records, b.events = c.Records, c.Events
	} else {
		b.records, b.events = append(b.records, c.Records...), append(b.events, c.Events...)
	}
	for i := range c.Records {
		b.bytes += c.Records[i].Size()
		b.encoded += limit.RecordSize(&c.Records[i])
		b.count += int(c.Records[i].Sub) + 1 - before
		before = int(c.Records[i].Sub) + 1
	}
	for _, ev := range c.Events {
		if ev.PrevKv != nil {
			b.prevBytes += len(ev.PrevKv.Value)
		}
	}
}

// release answers every proposal with its own outcome.
func (b *batch) release() {
	for i, p := range b.proposals {
		p.done <- b.outcomes[i]
	}
	// The records may have to wait for the object log; what was for clients need not.
	b.proposals, b.outcomes, b.events, b.snapshot = nil, nil, nil, nil
}

// fail answers every proposal with err.
func (b *batch) fail(err error) {
	for _, p := range b.proposals {
		p.done <- outcome{err: err}
	}
}
