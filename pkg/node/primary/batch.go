package primary

import (
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/record"
)

// Limits of one batch, which becomes one SQLite transaction and one object. 4 MB is the usual chunk limit, and a few
// thousand writes are enough to amortize the fixed costs.
const (
	maxBatchBytes     = 4 << 20
	maxBatchProposals = 4096 // also limits the number of records, not counting the records of the last revision
)

// A batch of this size has amortized its fixed costs, and is submitted as soon as the committer is ready, even if more
// proposals are queued. Otherwise large writes would not be pipelined: the disks would idle while all are evaluated,
// and no client would get a response until all are stored.
const (
	largeEnoughBytes   = 512 << 10
	largeEnoughRecords = 256
)

// proposal is a client request that the sequencer evaluates in queue order.
type proposal struct {
	ctx    context.Context
	eval   evaluator
	values storing      // nil if the request stores no values
	done   chan outcome // has capacity 1; written exactly once
}

// evaluator applies a proposal to the tentative state. It runs in the sequencer.
type evaluator func(*keyspace.Working, keyspace.Stamp) (any, *keyspace.Change, error)

type outcome struct {
	result any
	err    error
}

// batch is a group of proposals that are committed and published together.
type batch struct {
	records   []record.Record
	events    []*mvccpb.Event
	bytes     int   // total size of records
	count     int   // number of records, with range deletions unpacked
	encoded   int64 // upper bound of the size in a chunk, where range deletions are unpacked
	prevBytes int   // size of the previous values that events hold
	proposals []*proposal
	outcomes  []outcome // the result of each proposal if the batch commits
	large     bool      // the last revision is large and has no events; see keyspace.Change
	inherited bool      // the batch represents the backlog of earlier terms, which is only on disk and may fill many chunks
	snapshot  *keyspace.Snapshot
	last      record.Revision // the store's revision after this batch; set by committer.take
	opened    time.Time       // when the sequencer opened the batch
	taken     time.Time       // when the committer took the batch

	heartbeats int  // how many proposals are Kubernetes' heartbeats; 0 unless the object log commits
	held       bool // the batch has waited for more heartbeats
}

// next returns an empty batch with capacity for as many proposals as b, because batches have similar sizes under load.
func (b *batch) next() *batch {
	n := len(b.proposals)
	writes := min(n, len(b.records)) // this capacity stays allocated until the upload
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

func (b *batch) add(p *proposal, o outcome, c *keyspace.Change) {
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
	// Only the records are needed until the upload, so free the rest.
	b.proposals, b.outcomes, b.events, b.snapshot = nil, nil, nil, nil
}

// fail answers every proposal with err.
func (b *batch) fail(err error) {
	for _, p := range b.proposals {
		p.done <- outcome{err: err}
	}
}
