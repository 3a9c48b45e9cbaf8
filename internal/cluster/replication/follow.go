package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/internal/kv/quota"
	"github.com/netsy-io/netsy/internal/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// maxMessage bounds one message from the Primary. This version sends at most limit.ReplicationMessage, but earlier
	// ones send any revision that fits into a chunk, after up to maxAppend of others.
	maxMessage = datafile.MaxChunkSize + 4<<20

	// queuedAppends bounds the messages that wait to be stored, each of about maxAppend
	// at most; beyond it, gRPC's flow control holds back the Primary's sender.
	queuedAppends = 32

	// maxMerged bounds the records of one transaction: beyond a few MiB its fixed cost
	// no longer shows, and a larger one would delay the next ack.
	maxMerged = 4 << 20
)

// FollowConfig is what a replica needs to follow. Agreed, Following, WritesWait, QuotaUse,
// Logger and Metrics may be absent.
type FollowConfig struct {
	Store   *mvcc.Store
	Self    registry.NodeRef
	Epoch   record.Epoch // the term to follow
	Primary peerpb.PeerClient
	Applier *Applier

	// HeartbeatInterval is how often, at least, each side says something. The stream
	// ends when nothing was heard for DegradationCount+1 intervals.
	HeartbeatInterval time.Duration
	DegradationCount  int

	// Agreed is called once, when the copies have agreed and the Primary was told.
	Agreed func()
	// Following is called once, when what was committed by then can be read here: before, each request would wait for that.
	Following func()
	// WritesWait is told why writes wait for object storage on the Primary, whenever that changes;
	// empty: they don't. It must not block.
	WritesWait func(why string)
	// QuotaUse is told what the Primary's data takes of the quota, whenever that changes. It must not block.
	QuotaUse func(quota.Use)

	Logger  hclog.Logger
	Metrics *Metrics
}

func (c *FollowConfig) setDefaults() {
	if c.Agreed == nil {
		c.Agreed = func() {}
	}
	if c.Following == nil {
		c.Following = func() {}
	}
	if c.WritesWait == nil {
		c.WritesWait = func(string) {}
	}
	if c.QuotaUse == nil {
		c.QuotaUse = func(quota.Use) {}
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	if c.Metrics == nil {
		c.Metrics = NewMetrics(nil, nil)
	}
}

// Follow follows the Primary of one term over one stream until that ends, and returns
// why: never nil. Nothing of it runs afterwards, so that another stream or a term
// may take over the store and the Applier. Among the errors: ErrBehind and ErrPurged
// (load the object log first), *mvcc.PromisedError (a later epoch was promised),
// ErrConflict (somebody must look), ErrSilent, a gRPC status from the Primary
// (FailedPrecondition: it isn't the Primary of that term), errors of the store.
func Follow(ctx context.Context, cfg FollowConfig) error {
	cfg.setDefaults()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r := &replica{cfg: cfg, cancel: cancel, wakeAck: make(chan struct{}, 1), wakeApply: make(chan struct{}, 1), queue: make(chan entry, queuedAppends)}
	err := r.follow(ctx)
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	cfg.Metrics.streamEnded(err)
	return fmt.Errorf("replication: following epoch %d: %w", cfg.Epoch, err)
}

// replica is one stream on the replica. See DESIGN.md for its goroutines.
type replica struct {
	cfg    FollowConfig
	rpc    peerpb.Peer_FollowClient
	id     uint64 // of the agreement
	cancel context.CancelCauseFunc
	queue  chan entry // from receive to store

	wakeAck, wakeApply chan struct{} // of capacity 1

	mu                    sync.Mutex
	stored                record.Revision // durable, in this stream's history
	round                 uint64          // the newest seen
	committed, compaction record.Revision // the newest seen
	logged                *peerpb.Logged  // the newest seen
	query                 compactionQuery // the newest seen
	said                  answer          // to the newest question answered; written by apply alone
}

// entry is the records of one message.
type entry struct {
	recs []record.Record
	size int
}

func (r *replica) follow(ctx context.Context) error {
	state := r.cfg.Store.ElectionState()
	if state.Promised > r.cfg.Epoch {
		return &mvcc.PromisedError{Promised: state.Promised, Epoch: r.cfg.Epoch}
	}
	var err error
	opened := r.expect()
	r.rpc, err = r.cfg.Primary.Follow(ctx, grpc.MaxCallRecvMsgSize(maxMessage))
	opened()
	if err != nil {
		return err
	}
	agreed, err := r.agree(ctx, state.Tail)
	if err != nil {
		return err
	}
	if err := r.begin(ctx, agreed); err != nil {
		return err
	}
	defer r.cfg.Metrics.agreed()()
	r.cfg.Agreed()
	return r.run(ctx)
}

// begin takes the store to the agreement point and says so: the first ack.
func (r *replica) begin(ctx context.Context, agreed record.Pos) error {
	tail := r.cfg.Store.Tail()
	err := r.cfg.Store.Follow(ctx, r.cfg.Epoch, agreed)
	var conflict *mvcc.TruncateError
	if errors.As(err, &conflict) {
		r.cfg.Logger.Error("this copy holds what the Primary does not have and what must not be removed; nothing was changed",
			"event", logevent.CopiesConflict, "epoch", r.cfg.Epoch, "agreed", agreed, "tail", tail, "error", err)
		return fmt.Errorf("%w: %w", ErrConflict, err)
	}
	if err != nil {
		return err
	}
	if agreed != tail {
		r.cfg.Logger.Warn("removed records that the Primary doesn't have", "event", logevent.Truncated, "epoch", r.cfg.Epoch, "after", agreed.Revision, "agreed", agreed, "tail", tail)
	}
	r.cfg.Applier.Agreed(agreed.Revision)
	r.stored = agreed.Revision
	ack, err := r.nextAck()
	if err != nil {
		return err
	}
	if err := r.say(ack); err != nil {
		return err
	}
	r.cfg.Logger.Info("following", "event", logevent.Following, "epoch", r.cfg.Epoch, "agreed", agreed)
	return nil
}

// run works until one part of it fails, and returns why.
func (r *replica) run(ctx context.Context) error {
	var wg sync.WaitGroup
	for _, part := range []func(context.Context) error{r.receive, r.store, r.apply, r.sendAcks} {
		wg.Go(func() { r.cancel(part(ctx)) })
	}
	wg.Wait()
	return context.Cause(ctx)
}

// recv returns the next message.
func (r *replica) recv() (*peerpb.FollowResponse, error) {
	arrived := r.expect()
	msg, err := r.rpc.Recv()
	arrived()
	if err != nil {
		return nil, err
	}
	if msg.GetBehind() != nil {
		return nil, ErrBehind
	}
	return msg, nil
}

// receive reads and decodes what the Primary sends.
func (r *replica) receive(ctx context.Context) error {
	var use quota.Use
	for told := ""; ; {
		msg, err := r.recv()
		if err != nil {
			return err
		}
		a := msg.GetAppend()
		if a == nil {
			return fmt.Errorf("%w: anything but records after the agreement", ErrProtocol)
		}
		e, err := decode(a.Records)
		if err != nil {
			return err
		}
		r.note(a)
		if a.WritesWait != told {
			told = a.WritesWait
			r.cfg.WritesWait(told)
		}
		if now := quota.Of(a.Quota); now != use {
			use = now
			r.cfg.QuotaUse(use)
		}
		if len(e.recs) == 0 {
			continue
		}
		select {
		case r.queue <- e:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func decode(msgs [][]byte) (entry, error) {
	e := entry{recs: make([]record.Record, 0, len(msgs))}
	for i, msg := range msgs {
		if err := e.add(msg); err != nil {
			return entry{}, fmt.Errorf("%w: record %d of %d: %w", ErrProtocol, i+1, len(msgs), err)
		}
	}
	e.recs = rangedel.Pack(e.recs) // a Primary of a former version sends them one by one
	return e, nil
}

func (e *entry) add(msg []byte) error {
	e.size += len(msg)
	if !rangedel.Is(msg) {
		r, err := datafile.DecodeRecord(msg)
		e.recs = append(e.recs, r)
		return err
	}
	d, err := rangedel.Open(msg)
	e.recs = append(e.recs, d.Record())
	return err
}

// note remembers what comes along with records. A round is answered at once: the
// answer says nothing of the records.
func (r *replica) note(a *peerpb.Append) {
	r.mu.Lock()
	r.committed = max(r.committed, record.Revision(a.CommittedRevision))
	r.compaction = max(r.compaction, record.Revision(a.CompactionRevision))
	if a.Logged != nil {
		r.logged = a.Logged
	}
	if q := queryOf(a.CompactionQuestion); q.number > r.query.number {
		r.query = q
	}
	asked := a.Round > r.round
	r.round = max(r.round, a.Round)
	r.mu.Unlock()
	if asked {
		notify(r.wakeAck)
	}
	notify(r.wakeApply)
}

// store makes records durable, everything that waits in one transaction, and then has
// an ack sent.
func (r *replica) store(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case e := <-r.queue:
			if err := r.append(ctx, r.merge(e)); err != nil {
				return err
			}
		}
	}
}

// merge adds what else waits.
func (r *replica) merge(e entry) []record.Record {
	for e.size < maxMerged {
		select {
		case more := <-r.queue:
			e.recs, e.size = append(e.recs, more.recs...), e.size+more.size
		default:
			return e.recs
		}
	}
	return e.recs
}

func (r *replica) append(ctx context.Context, recs []record.Record) error {
	if err := r.cfg.Store.AppendFollowed(ctx, r.cfg.Epoch, recs); err != nil {
		return err
	}
	r.cfg.Metrics.stored.Add(float64(len(recs)))
	r.cfg.Applier.Stored(ctx, recs)
	r.mu.Lock()
	r.stored = recs[len(recs)-1].Revision
	r.mu.Unlock()
	notify(r.wakeAck)
	notify(r.wakeApply)
	return nil
}

// apply publishes what is committed.
func (r *replica) apply(ctx context.Context) error {
	behind := record.Revision(0) // as far as it must come before Following is called; 0: not known yet
	for caughtUp := false; ; {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-r.wakeApply:
		}
		r.mu.Lock()
		committed, compaction, logged, stored, q := r.committed, r.compaction, r.logged, r.stored, r.query
		r.mu.Unlock()
		if pos := position(logged.GetPos()); pos.Revision > 0 && pos.Revision <= stored {
			r.cfg.Store.SetLogged(record.Revision(logged.First), pos) // what a term of this node would begin from
		}
		if err := r.cfg.Applier.Committed(ctx, committed, compaction); err != nil {
			return err
		}
		published := r.cfg.Store.Snapshot().Revision()
		behind = cmp.Or(behind, committed)
		if !caughtUp && behind > 0 && published >= behind {
			caughtUp = true
			r.cfg.Following()
		}
		r.answer(q) // after publishing: it may be asked about what is committed just now
		r.cfg.Metrics.lag.Set(float64(committed - published))
	}
}

// sendAcks sends an ack when there is something new to say, and at least every
// heartbeat interval.
func (r *replica) sendAcks(ctx context.Context) error {
	beat := time.NewTimer(r.cfg.HeartbeatInterval)
	defer beat.Stop()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-r.wakeAck:
		case <-beat.C:
		}
		ack, err := r.nextAck()
		if err != nil {
			return err
		}
		err = r.rpc.Send(ack)
		if errors.Is(err, io.EOF) {
			<-ctx.Done() // the stream has ended: receive learns why
			return context.Cause(ctx)
		}
		if err != nil {
			return err
		}
		r.cfg.Metrics.sentAcks.Inc()
		r.cfg.Metrics.lastAck.SetToCurrentTime()
		beat.Reset(r.cfg.HeartbeatInterval)
	}
}

// nextAck says what holds now. What it says of records and rounds is read before the
// promise is: a round that began after a later promise was made is never answered.
func (r *replica) nextAck() (*peerpb.FollowRequest, error) {
	r.mu.Lock()
	stored, round, answer := r.stored, r.round, r.said
	r.mu.Unlock()
	if p := r.cfg.Store.ElectionState().Promised; p != r.cfg.Epoch {
		return nil, &mvcc.PromisedError{Promised: p, Epoch: r.cfg.Epoch}
	}
	return &peerpb.FollowRequest{Message: &peerpb.FollowRequest_Receipt{Receipt: &peerpb.Receipt{
		Incarnation: r.cfg.Self.Incarnation, Epoch: int64(r.cfg.Epoch), Stream: r.id, Revision: int64(stored), Round: round,
		PublishedRevision: int64(r.cfg.Store.Snapshot().Revision()), NeededRevision: int64(r.cfg.Applier.needed()), Compaction: answer.message(),
	}}}, nil
}
