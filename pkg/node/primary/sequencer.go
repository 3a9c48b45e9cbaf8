package primary

import (
	"context"
	"errors"
	"iter"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/kv/keyspace"
)

// queueSize bounds the proposals that wait for the sequencer. When the queue is full, a new proposal is refused: behind
// so many others it would time out anyway.
const queueSize = 10000

// proposer is how the parts of a term write.
type proposer interface {
	propose(ctx context.Context, values storing, keys iter.Seq[[]byte], eval evaluator) (any, error)
	proposeUncharged(ctx context.Context, values storing, keys iter.Seq[[]byte], eval evaluator) (any, error)
}

// propose queues a proposal for the sequencer and returns its outcome. The function eval applies the proposal, and the
// argument keys lists the keys that it writes. The argument values is the client's request if that request may store
// values, and nil otherwise.
func (t *Term) propose(ctx context.Context, values storing, keys iter.Seq[[]byte], eval evaluator) (any, error) {
	if err := t.users.admitTenant(ctx, values); err != nil { // may wait for the tenant's write rate
		return nil, t.cfg.Metrics.refuse(err)
	}
	return t.proposeUncharged(ctx, values, keys, eval)
}

// proposeUncharged is propose for the Primary's own records and for repeated proposals, which don't count against the
// write rate of the tenant whose request causes them.
func (t *Term) proposeUncharged(ctx context.Context, values storing, keys iter.Seq[[]byte], eval evaluator) (any, error) {
	var size int64
	if values != nil {
		size = int64(proto.Size(values))
		if err := t.space.slowDown(ctx, size); err != nil {
			return nil, err
		}
	}
	if t.draining.Load() {
		return nil, t.cfg.Metrics.refuse(ErrDraining)
	}
	if values != nil {
		if err := t.space.admit(size); err != nil {
			return nil, t.cfg.Metrics.refuse(err)
		}
	}
	t.cfg.Store.Warm(ctx, keys) // read the keys in the caller's goroutine, so that the sequencer doesn't wait for the disk
	p := &proposal{ctx: ctx, eval: eval, values: values, done: make(chan outcome, 1)}
	select {
	case t.queue <- p:
	case <-t.over:
		return nil, ErrNotPrimary
	default:
		return nil, t.cfg.Metrics.refuse(ErrQueueFull)
	}
	select {
	case o := <-p.done:
		return o.result, o.err
	case <-ctx.Done():
		return nil, ctx.Err() // the proposal may still be committed
	case <-t.over: // the sequencer has emptied the queue: p has its answer, or was queued too late
		select {
		case o := <-p.done:
			return o.result, o.err
		default:
			return nil, ErrNotPrimary
		}
	}
}

// shouldSubmit reports whether the open batch should be submitted to the committer. The argument gathered is the number
// of proposals in that batch, and underWay is the number of proposals that are being committed.
//
// Every batch costs each node an fsync and some messages, however small it is. So a batch must be as large as all
// batches in flight together. Then n writers have about log n batches in flight, and a batch is submitted immediately
// when no other batch is in flight. For small batches the threshold is the square of underWay, capped at the constant
// amortized: two writers still don't wait for each other, but many writers share their batches.
func shouldSubmit(gathered, underWay int) bool {
	return gathered >= max(underWay, min(underWay*underWay, amortized))
}

// amortized is the batch size beyond which a larger batch saves no more processor time. With 64 clients that update
// keys, three nodes use 3 % less processor time than without this threshold. A threshold of 64 saves no more.
const amortized = 32

// sequence runs the sequencer, the only goroutine that evaluates proposals against the tentative state and assigns
// revisions. It gathers a batch while the committer is busy with earlier batches. So batches grow under load, and an
// idle store commits at once.
func (t *Term) sequence(ctx context.Context, w *keyspace.Working) {
	b := &batch{}
	defer func() {
		b.fail(ErrNotPrimary) // the committer never got b, so it is certainly not applied
		for {
			select {
			case p := <-t.queue:
				p.done <- outcome{err: ErrNotPrimary}
			default:
				return
			}
		}
	}()
	var pause <-chan time.Time // fires when the commit interval has passed; nil afterwards
	for {
		t.evaluateQueued(b, w)
		delayOver := t.awaitBatchDelay()
		heartbeatsDue := t.awaitHeartbeats(b)
		in, ready, released := t.queue, t.ready, t.released
		if b.empty() && !t.batchDelay.waiting() {
			released = nil // nothing waits for the end of a commit
		}
		if b.full() {
			in = nil
		}
		early := pause != nil && len(b.records) > 0
		worth := b.largeEnough() || shouldSubmit(len(b.proposals), int(t.underWay.Load()))
		gathers := !b.full() && (early || !worth || t.batchDelay.waiting() || heartbeatsDue != nil)
		if b.empty() || gathers {
			ready = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-released:
		case <-delayOver:
		case <-heartbeatsDue:
		case <-pause:
			pause = nil
		case p := <-in:
			t.evaluate(b, p, w)
		case <-ready:
			if t.cfg.Durability.CommitInterval > 0 && len(b.records) > 0 {
				pause = time.After(t.cfg.Durability.CommitInterval)
			}
			if b.held {
				b.opened = time.Now() // the wait is no part of the commit's duration
			} else if b.onlyHeartbeats() {
				t.heartbeatUploads.add(1)
			}
			b.snapshot = w.Snapshot()
			t.underWay.Add(int64(len(b.proposals)))
			t.batchDelay = newBatchDelay(b, time.Duration(t.roundTrip.Load()))
			next := b.next() // read b now, because the committer owns it once it is submitted
			t.batches <- b
			b = next
		}
	}
}

// awaitBatchDelay returns a channel that fires when the wait for the previous batch's clients may be over. It returns
// nil if there is no such wait, or if that batch is still in flight.
func (t *Term) awaitBatchDelay() <-chan time.Time {
	if !t.batchDelay.waiting() || t.underWay.Load() > 0 {
		return nil
	}
	return time.After(t.batchDelay.remaining(time.Now()))
}

// evaluateQueued evaluates the queued proposals into b, until the queue is empty or b is large enough. So a ready committer gets
// them in one batch.
func (t *Term) evaluateQueued(b *batch, w *keyspace.Working) {
	for !b.largeEnough() {
		select {
		case p := <-t.queue:
			t.evaluate(b, p, w)
		default:
			return
		}
	}
}

// evaluate runs one proposal against w, the tentative state: the committed state plus all earlier proposals, committed
// or not. It adds the resulting records and the answer to the open batch b. The client gets that answer only when the
// committer has committed b, because it may reveal writes that a failure could still undo.
func (t *Term) evaluate(b *batch, p *proposal, w *keyspace.Working) {
	if err := p.ctx.Err(); err != nil {
		p.done <- outcome{err: err} // the client has cancelled the request, and nothing has been applied yet
		return
	}
	now := time.Now()
	// While nothing is being committed, a new proposal probably comes from a client of the last batch, whom b waits for.
	if t.batchDelay.waiting() && t.underWay.Load() == 0 {
		t.batchDelay.arrived(now)
	}
	if b.empty() {
		b.opened = now
	}
	stamp := keyspace.Stamp{Epoch: t.cfg.Epoch, LeaderID: t.cfg.Self.NodeID, Now: now, LeaseValid: t.leases.table.Valid, Admit: t.space.admit}
	if !t.users.tenantHasRoom(p, w, stamp) {
		b.add(p, outcome{err: t.cfg.Metrics.refuse(ErrTenantQuota)}, nil)
		return
	}
	result, change, err := p.eval(w, stamp)
	if errors.Is(err, ErrNoSpace) {
		err = t.cfg.Metrics.refuse(err)
	}
	if change != nil { // the next proposal must see which keys a lease now has, and how much room a tenant has left
		t.leases.table.Observe(change.Events)
		if t.users.tenants.Any() {
			w.Grown(t.users.tenants.Grown)
		}
	}
	if t.allLogged.Load() && isHeartbeat(change) { // each batch costs an upload, so Kubernetes' heartbeats may wait for company
		b.heartbeats++
	}
	before := b.bytes
	b.add(p, outcome{result: result, err: err}, change) // an error waits for the commit too: it also reveals the tentative state
	t.space.unstored.Add(int64(b.bytes - before))       // these bytes are not on the disk yet, but already count as used
}
