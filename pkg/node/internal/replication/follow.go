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

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/kv/quota"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// maxMessage limits the size of a message from the Primary. This version sends at most limit.ReplicationMessage
	// bytes. Earlier versions send up to maxAppend bytes of records, followed by a revision that may be as large as a
	// chunk.
	maxMessage = datafile.MaxChunkSize + 4<<20

	// queuedAppends limits the number of messages that wait to be stored. A message holds up to about maxAppend bytes.
	// When the queue is full, gRPC's flow control blocks the Primary's sender.
	queuedAppends = 32

	// maxMerged limits the size of the records in one transaction. Beyond a few MiB the fixed cost of a transaction is
	// negligible, and a larger transaction would delay the next ack.
	maxMerged = 4 << 20
)

// FollowConfig configures Follow. Agreed, Following, WritesWait, QuotaUse, Logger and Metrics are optional.
type FollowConfig struct {
	Store   *mvcc.Store
	Self    registry.NodeRef
	Epoch   record.Epoch // the term to follow
	Primary peerpb.PeerClient
	Applier *Applier

	// HeartbeatInterval is the longest time between two messages from either side. The stream ends after
	// DegradationCount+1 intervals of silence.
	HeartbeatInterval time.Duration
	DegradationCount  int

	// Agreed is called once, after the handshake and the first ack.
	Agreed func()
	// Following is called once, when the replica has published everything that was committed when it connected. Until
	// then, requests would block while it catches up.
	Following func()
	// WritesWait is called when the reason why the Primary's writes are blocked on object storage changes. An empty
	// string means that they are not blocked. It must not block.
	WritesWait func(why string)
	// QuotaUse is called when the Primary's quota usage changes. It must not block.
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

// Follow replicates from one term's Primary until the stream ends. Its goroutines have exited when it returns, so
// another stream or a term may then use the store and the Applier. The error is never nil. It may wrap:
//
//   - ErrBehind or ErrPurged, if the object log must be loaded first;
//   - *disklog.PromisedError, if this node has promised a later epoch;
//   - ErrConflict, ErrSilent, or an error from the store;
//   - a gRPC status, which is FailedPrecondition if the peer isn't the Primary of that term.
func Follow(ctx context.Context, cfg FollowConfig) error {
	cfg.setDefaults()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r := &replica{cfg: cfg, cancel: cancel, wakeAck: make(chan struct{}, 1), wakeApply: make(chan struct{}, 1), queue: make(chan entry, queuedAppends)}
	err := r.replicate(ctx)
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	cfg.Metrics.streamEnded(err)
	return fmt.Errorf("replication: following epoch %d: %w", cfg.Epoch, err)
}

// replica is the replica's end of one stream. See DESIGN.md for its goroutines.
type replica struct {
	cfg    FollowConfig
	rpc    peerpb.Peer_FollowClient
	id     uint64 // the stream id from the Agreement
	cancel context.CancelCauseFunc
	queue  chan entry // passes records from the receive goroutine to the store goroutine

	wakeAck, wakeApply chan struct{} // wake the sendAcks and apply goroutines; capacity 1

	mu                    sync.Mutex
	stored                record.Revision // the last durable revision of this stream's history
	round                 uint64          // the newest round received from the Primary
	committed, compaction record.Revision // the newest committed and compaction revisions received
	logged                *peerpb.Logged  // the end of the object log, as last reported by the Primary
	query                 compactionQuery // the newest compaction query received
	lastAnswer            answer          // the newest compaction answer; written only by the apply goroutine
}

// entry is the records of one message.
type entry struct {
	recs []record.Record
	size int
}

func (r *replica) replicate(ctx context.Context) error {
	state := r.cfg.Store.ElectionState()
	if state.Promised > r.cfg.Epoch {
		return &disklog.PromisedError{Promised: state.Promised, Epoch: r.cfg.Epoch}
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

// begin truncates the store to the agreement point, and sends the first ack.
func (r *replica) begin(ctx context.Context, agreed record.Pos) error {
	tail := r.cfg.Store.Tail()
	err := r.cfg.Store.Follow(ctx, r.cfg.Epoch, agreed)
	if _, ok := errors.AsType[*disklog.TruncateError](err); ok {
		r.cfg.Logger.Error("this copy has records that the Primary lacks and that must not be removed; nothing was changed",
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
	if err := r.send(ack); err != nil {
		return err
	}
	r.cfg.Logger.Info("following", "event", logevent.Following, "epoch", r.cfg.Epoch, "agreed", agreed)
	return nil
}

// run runs the stream's goroutines until one fails, and returns its error.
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

// receive reads and decodes the Primary's messages.
func (r *replica) receive(ctx context.Context) error {
	var use quota.Use
	for told := ""; ; {
		msg, err := r.recv()
		if err != nil {
			return err
		}
		a := msg.GetAppend()
		if a == nil {
			return fmt.Errorf("%w: expected records after the agreement", ErrProtocol)
		}
		e, err := decode(a.Records)
		if err != nil {
			return err
		}
		e.recs = r.cfg.Store.Pack(e.recs) // earlier versions send large deletions unpacked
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
	return e, nil
}

func (e *entry) add(msg []byte) error {
	msg, err := decompress(msg)
	if err != nil {
		return err
	}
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

// note records a message's metadata. A new round is answered immediately, because the answer doesn't depend on the
// message's records.
func (r *replica) note(a *peerpb.Append) {
	r.mu.Lock()
	// A message that only carries records doesn't wake the apply goroutine, which has nothing to do until they are
	// committed.
	apply := len(a.Records) == 0 || a.CompactionQuestion != nil ||
		record.Revision(a.CommittedRevision) > r.committed || record.Revision(a.CompactionRevision) > r.compaction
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
	if apply {
		notify(r.wakeApply)
	}
}

// store writes the queued records in one transaction at a time, and triggers an ack after each.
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

// merge returns the records of e and of further queued entries, up to about maxMerged bytes.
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
	committed := r.committed > r.stored // the commit notice arrived before the records were stored
	r.stored = recs[len(recs)-1].Revision
	r.mu.Unlock()
	notify(r.wakeAck)
	if committed {
		notify(r.wakeApply)
	}
	return nil
}

// apply publishes committed records.
func (r *replica) apply(ctx context.Context) error {
	behind := record.Revision(0) // the revision to reach before calling Following; 0 until known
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
			r.cfg.Store.SetLogged(record.Revision(logged.First), pos) // where this node would start reading the log as Primary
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
		r.answer(q) // answer only after publishing, because q may refer to the revision just committed
		r.cfg.Metrics.lag.Set(float64(committed - published))
	}
}

// sendAcks sends an ack whenever the state changes, and at least every heartbeat interval.
func (r *replica) sendAcks(ctx context.Context) error {
	beat := time.NewTimer(wait.UntilTick(r.cfg.HeartbeatInterval))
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
			<-ctx.Done() // the stream has ended, and the receive goroutine gets the real error
			return context.Cause(ctx)
		}
		if err != nil {
			return err
		}
		r.cfg.Metrics.sentAcks.Inc()
		r.cfg.Metrics.lastAck.SetToCurrentTime()
		beat.Reset(wait.UntilTick(r.cfg.HeartbeatInterval))
	}
}

// nextAck builds an ack from the current state. It must read the revision and the round before it checks the promise,
// so that it never answers a round that began after a later epoch was promised.
func (r *replica) nextAck() (*peerpb.FollowRequest, error) {
	r.mu.Lock()
	stored, round, answer := r.stored, r.round, r.lastAnswer
	r.mu.Unlock()
	if p := r.cfg.Store.ElectionState().Promised; p != r.cfg.Epoch {
		return nil, &disklog.PromisedError{Promised: p, Epoch: r.cfg.Epoch}
	}
	return &peerpb.FollowRequest{Message: &peerpb.FollowRequest_Receipt{Receipt: &peerpb.Receipt{
		Incarnation: r.cfg.Self.Incarnation, Epoch: int64(r.cfg.Epoch), Stream: r.id, Revision: int64(stored), Round: round,
		PublishedRevision: int64(r.cfg.Store.Snapshot().Revision()), NeededRevision: int64(r.cfg.Applier.needed()), Compaction: answer.message(),
	}}}, nil
}
