// Package replication implements the follow stream, which carries the Primary's records to replicas and their acks
// back. Feed is the Primary's side; Follow and Applier are the replica's. See DESIGN.md.
package replication

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/kv/quota"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// ringBytes limits the batches kept in memory for lagging replicas. It covers a few seconds of heavy writing.
	// Replicas that are further behind are served from SQLite.
	ringBytes = 32 << 20

	// maxAppend limits the bytes of records in one message, unless a single revision is larger. It is large enough to
	// amortize fixed costs, and small enough not to delay the next commit notice or round on a slow link.
	maxAppend = 1 << 20

	// minSilence is the minimum timeout for a silent replica's stream. An fsync on a busy disk can take seconds.
	minSilence = 10 * time.Second

	// rememberLeft is how long the feed keeps the acks of a replica that has left. A term may outlive many machines.
	rememberLeft = time.Minute
)

// FeedConfig configures a Feed. Logger, Metrics, HigherEpoch and QuotaUse are optional.
type FeedConfig struct {
	Store *mvcc.Store
	Self  registry.NodeRef
	Epoch record.Epoch
	End   record.Pos // the last stored record; nothing counts as committed until Committed is called

	// HeartbeatInterval is the longest time between two messages from either side. A replica is unhealthy after
	// DegradationCount intervals of silence.
	HeartbeatInterval time.Duration
	DegradationCount  int

	// HigherEpoch is called when a replica reports an epoch above the feed's. It must not block.
	HigherEpoch func(record.Epoch)
	// QuotaUse returns the quota usage to include in each message.
	QuotaUse func() quota.Use

	Logger  hclog.Logger
	Metrics *Metrics
}

func (c *FeedConfig) setDefaults() {
	if c.HigherEpoch == nil {
		c.HigherEpoch = func(record.Epoch) {}
	}
	if c.QuotaUse == nil {
		c.QuotaUse = func() (none quota.Use) { return none }
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	if c.Metrics == nil {
		c.Metrics = NewMetrics(nil, nil)
	}
}

// Feed streams one term's history to its replicas and collects their acks. All methods are safe for concurrent use,
// but calls of Send must not overlap. The methods that supply records and progress never block on a replica.
//
// The committer tells the feed what has happened: Send for new records, and Stored, Committed and Logged as those advance.
// Each call only updates the feed's fields and wakes the senders. Each replica's stream has its own sender, with its own
// position in the history. So a slow replica falls behind without delaying the others or the committer.
//
// A stream begins with a handshake, in which the two nodes find the last position where their histories agree. The
// sender continues from there: out of a ring of recent records, or from the store if the ring has dropped them.
//
// In the other direction the feed only keeps the books. It notes each replica's last ack and signals Changed. The committer
// reads the acks with Replicas, and decides itself what they commit. Round asks all replicas to answer once more, which
// lets a read prove that the term is still current.
type Feed struct {
	cfg    FeedConfig
	starts []record.Pos

	ctx     context.Context // cancelled by Close
	cancel  context.CancelCauseFunc
	wg      sync.WaitGroup
	changed chan struct{}

	mu         sync.Mutex
	closed     bool
	ring       ring
	last       record.Revision // the last assigned revision
	stored     record.Revision // the last revision that is durable on the Primary
	committed  record.Revision
	compaction record.Revision
	logged     *peerpb.Logged // the end of the object log, or nil if unknown
	writesWait string
	round      uint64
	query      compactionQuery         // the query in progress
	queries    uint64                  // number of queries so far
	copies     map[string]*replicaCopy // by node id
	waiters    map[chan struct{}]struct{}
}

// replicaCopy tracks the progress of one incarnation of a replica.
type replicaCopy struct {
	ref       registry.NodeRef
	stream    *stream   // the newest stream; nil while disconnected
	left      time.Time // when its last stream ended
	ack       record.Revision
	round     uint64 // the newest round it answered
	published record.Revision
	needed    record.Revision
}

// Replica is the state of one replica, as the Primary sees it.
type Replica struct {
	Ref       registry.NodeRef
	Connected bool // its stream is open and the handshake is complete
	Healthy   bool // it is connected, and has sent a message recently
	// Receipt is the last revision that is durable on the replica. It remains valid after the replica disconnects.
	Receipt   record.Revision
	Published record.Revision // the last revision visible to its clients
	Needed    record.Revision // the oldest revision that its watches need, or 0
}

// NewFeed returns the feed for a term whose seal is already stored. ctx applies only to this call.
func NewFeed(ctx context.Context, cfg FeedConfig) (*Feed, error) {
	cfg.setDefaults()
	starts, err := cfg.Store.EpochStarts(ctx)
	if err != nil {
		return nil, fmt.Errorf("replication: feed of epoch %d: %w", cfg.Epoch, err)
	}
	if tail := cfg.Store.Tail(); len(starts) == 0 || starts[len(starts)-1].Epoch != cfg.Epoch || cfg.End != tail {
		return nil, fmt.Errorf("replication: feed of epoch %d: it doesn't begin with %v: stored are the epoch starts %v, and records up to %v", cfg.Epoch, cfg.End, starts, tail)
	}
	f := &Feed{
		cfg: cfg, starts: starts, changed: make(chan struct{}, 1), ring: ring{limit: ringBytes},
		last: cfg.End.Revision, stored: cfg.End.Revision, compaction: cfg.Store.CompactRevision(),
		copies: map[string]*replicaCopy{}, waiters: map[chan struct{}]struct{}{},
	}
	f.ctx, f.cancel = context.WithCancelCause(context.Background())
	cfg.Metrics.feed.Store(f)
	return f, nil
}

// Send queues the next batch for the replicas, as soon as its revisions are assigned. The feed retains recs, so the
// caller must not modify them. recs must be whole revisions. Send panics unless they directly follow the previous
// batch, because a gap would corrupt every copy.
func (f *Feed) Send(recs []record.Record) {
	if len(recs) == 0 {
		return
	}
	b := newBatch(recs)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return
	}
	if b.first != f.last+1 {
		panic(fmt.Sprintf("replication: revision %d was sent after %d", b.first, f.last))
	}
	f.last = b.last
	f.ring.add(b)
	f.trimLocked()
	f.wakeLocked()
}

// trimLocked drops the batches that no connected replica needs. A replica that reconnects is served from the store.
func (f *Feed) trimLocked() {
	received := f.stored
	for _, c := range f.copies {
		if c.stream != nil {
			received = min(received, c.ack)
		}
	}
	f.ring.trim(f.stored, received)
}

// Stored records that everything up to rev is durable on the Primary, and may be dropped from memory.
func (f *Feed) Stored(rev record.Revision) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stored = max(f.stored, min(rev, f.last))
	f.trimLocked()
}

// Committed records the Primary's committed revision and compaction revision, and notifies the replicas immediately.
func (f *Feed) Committed(rev, compaction record.Revision) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if rev <= f.committed && compaction <= f.compaction {
		return
	}
	f.committed, f.compaction = max(f.committed, rev), max(f.compaction, compaction)
	f.wakeLocked()
}

// Logged records that the object log ends at pos. The argument first is the first revision of the log's last chunk.
// Replicas receive both with the next message.
func (f *Feed) Logged(first record.Revision, pos record.Pos) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.logged = &peerpb.Logged{First: int64(first), Pos: message(pos)}
}

// WritesWait sets the reason why writes are blocked on object storage, which replicas pass on to their clients. An
// empty string clears it.
func (f *Feed) WritesWait(why string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.writesWait != why {
		f.writesWait = why
		f.wakeLocked()
	}
}

// wakeLocked wakes every replica's sender.
func (f *Feed) wakeLocked() {
	for _, c := range f.copies {
		if c.stream != nil {
			notify(c.stream.wake)
		}
	}
}

// Changed returns a channel that is signalled when an ack arrives, or a replica connects, disconnects or falls silent.
func (f *Feed) Changed() <-chan struct{} { return f.changed }

// notify signals c, which has capacity 1, without blocking.
func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Replicas returns the connected and recently disconnected replicas, sorted by id.
func (f *Feed) Replicas() []Replica {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	out := make([]Replica, 0, len(f.copies))
	for _, c := range f.copies {
		out = append(out, Replica{
			Ref: c.ref, Connected: c.connected(), Healthy: f.healthyLocked(c, now),
			Receipt: c.ack, Published: c.published, Needed: c.needed,
		})
	}
	slices.SortFunc(out, func(a, b Replica) int { return strings.Compare(a.Ref.NodeID, b.Ref.NodeID) })
	return out
}

func (c *replicaCopy) connected() bool { return c.stream != nil && c.stream.agreed }

func (f *Feed) healthyLocked(c *replicaCopy, now time.Time) bool {
	return c.connected() && now.Sub(c.stream.lastContact) <= time.Duration(f.cfg.DegradationCount)*f.cfg.HeartbeatInterval
}

// silence is how long a stream may be silent before it is ended.
func (f *Feed) silence() time.Duration { return max(minSilence, 5*f.cfg.HeartbeatInterval) }

// behind reports whether a replica that agrees up to rev needs records that the Primary may have purged.
func (f *Feed) behind(rev record.Revision) bool {
	_, logged, ok := f.cfg.Store.Logged()
	return isBehind(rev, f.cfg.Store.CompactRevision(), logged.Revision, ok)
}

// goFunc runs fn in a goroutine that Close waits for. It returns false if the feed is already closed.
func (f *Feed) goFunc(fn func()) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return false
	}
	f.wg.Go(fn)
	return true
}

// Close ends all streams with cause and waits for them. Later batches are ignored.
func (f *Feed) Close(cause error) {
	if cause == nil {
		cause = errors.New("replication: the feed was closed")
	}
	f.mu.Lock()
	f.closed = true
	f.mu.Unlock()
	f.cancel(cause)
	f.wg.Wait()
	f.cfg.Metrics.feed.CompareAndSwap(f, nil) // the metrics must not keep the feed alive
}
