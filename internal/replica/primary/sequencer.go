package primary

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/netsy-io/netsy/internal/kv/mvcc"
)

// queueSize bounds the proposals that wait for the sequencer. One that finds it
// full is refused: with so many in front of it, it would time out anyway.
const queueSize = 10000

// propose queues what eval does, which writes keys, and waits for its outcome. values is the
// request if it may store any, or nil.
func (t *Term) propose(ctx context.Context, values storing, keys iter.Seq[[]byte], eval evaluator) (any, error) {
	if err := t.admitTenant(ctx, values); err != nil { // which may take a while
		return nil, t.cfg.Metrics.refuse(err)
	}
	if t.draining.Load() {
		return nil, t.cfg.Metrics.refuse(ErrDraining)
	}
	if values != nil {
		if err := t.admit(int64(values.Size())); err != nil {
			return nil, t.cfg.Metrics.refuse(err)
		}
	}
	t.cfg.Store.Warm(ctx, keys) // here many can wait for the disk; in the sequencer all would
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
		return nil, ctx.Err() // the proposal goes on; nobody will hear of it
	case <-t.over: // after the queue was emptied: p was answered, or came too late
		select {
		case o := <-p.done:
			return o.result, o.err
		default:
			return nil, ErrNotPrimary
		}
	}
}

// shouldSubmit says whether a batch of so many proposals should be begun while others
// are being committed. Each batch costs every node a sync and some messages, however
// small. So one must be as large as all that are under way together: of n writers' there
// are about log n, and each is begun at once while nothing is under way. Below amortized
// proposals the bar rises faster: two writers still don't wait for each other, but many share their batches.
func shouldSubmit(gathered, underWay int) bool {
	return gathered >= max(underWay, min(underWay*underWay, amortized))
}

// amortized is the size from which a larger batch saves no more processor time: with 64 clients that update,
// three nodes take 3 % less than without this bound, and no less with 64.
const amortized = 32

// sequence is the sequencer: the one goroutine that evaluates proposals, against
// the tentative state, and assigns revisions. It gathers a batch for as long as
// the committer is busy with those before: load makes batches large, and an
// idle store commits at once.
func (t *Term) sequence(ctx context.Context, w *mvcc.Working) {
	b := &batch{}
	defer func() {
		b.fail(ErrNotPrimary) // never handed to the committer: certainly not applied
		for {
			select {
			case p := <-t.queue:
				p.done <- outcome{err: ErrNotPrimary}
			default:
				return
			}
		}
	}()
	var pause <-chan time.Time // until the commit interval has passed; nil after that
	for {
		t.drain(b, w)
		in, ready := t.queue, t.ready
		if b.full() {
			in = nil
		}
		early := pause != nil && len(b.records) > 0
		worth := b.largeEnough() || shouldSubmit(len(b.proposals), int(t.underWay.Load()))
		if b.empty() || !b.full() && (early || !worth) {
			ready = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-t.released:
		case <-pause:
			pause = nil
		case p := <-in:
			t.evaluate(b, p, w)
		case <-ready:
			if t.cfg.CommitInterval > 0 && len(b.records) > 0 {
				pause = time.After(t.cfg.CommitInterval)
			}
			b.snapshot = w.Snapshot()
			t.underWay.Add(int64(len(b.proposals)))
			next := b.next() // while b is still this goroutine's
			t.batches <- b
			b = next
		}
	}
}

// drain takes what already waits, so that a ready committer gets all of it, or an ample batch.
func (t *Term) drain(b *batch, w *mvcc.Working) {
	for !b.largeEnough() {
		select {
		case p := <-t.queue:
			t.evaluate(b, p, w)
		default:
			return
		}
	}
}

func (t *Term) evaluate(b *batch, p *proposal, w *mvcc.Working) {
	if err := p.ctx.Err(); err != nil {
		p.done <- outcome{err: err} // its client has gone, and nothing has happened yet
		return
	}
	now := time.Now()
	if b.empty() {
		b.opened = now
	}
	stamp := mvcc.Stamp{Epoch: t.cfg.Epoch, LeaderID: t.cfg.Self.NodeID, Now: now, LeaseValid: t.leases.Valid, Admit: t.admit}
	if !t.tenantHasRoom(p, w, stamp) {
		b.add(p, outcome{err: t.cfg.Metrics.refuse(ErrTenantQuota)}, nil)
		return
	}
	result, change, err := p.eval(w, stamp)
	if errors.Is(err, ErrNoSpace) {
		err = t.cfg.Metrics.refuse(err)
	}
	if change != nil {
		t.leases.Observe(change.Events)
		if t.tenants.Any() {
			w.Grown(t.tenants.Grown)
		}
	}
	// Errors wait for the commit as results do: they too tell what the tentative
	// state looked like.
	before := b.bytes
	b.add(p, outcome{result: result, err: err}, change)
	t.unstored.Add(int64(b.bytes - before))
}
