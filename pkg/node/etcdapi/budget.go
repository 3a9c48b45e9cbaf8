package etcdapi

import (
	"context"
	"errors"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"

	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
)

const (
	// smallAnswer is the largest footprint that is not counted, and so never waits. gRPC buffers this much for every
	// stream anyway.
	smallAnswer = 64 << 10
	// pageAnswer is the largest footprint for which a read uses the pages lane. It is large enough for kube-apiserver's
	// pages of 500 objects.
	pageAnswer = 8 << 20
	// gatewayCopies is the number of copies of a response in memory while the gateway translates it: the values, their
	// encoding, the decoded message, and the JSON text in a buffer of twice its size.
	gatewayCopies = 5
)

// budget limits the memory of responses, from before their values are read until they have been sent. It has four equal
// lanes, so that one kind of request never waits behind another. See DESIGN.md.
type budget struct {
	pages, lists, streams, writes *lane

	unsent  sync.Map // maps each message to its *delivery until the codec encodes the message
	log     hclog.Logger
	dropped prometheus.Counter
}

// newBudget returns a budget of the given size. If bytes is 0, responses are counted but never wait.
func newBudget(bytes int64, reg prometheus.Registerer, log hclog.Logger) *budget {
	if bytes <= 0 {
		bytes = math.MaxInt64
	}
	f := promauto.With(reg)
	gauge := func(name, help string) *prometheus.GaugeVec {
		return f.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{"lane"})
	}
	inFlight := gauge("netsy_answers_in_flight_bytes", "Memory reserved for large responses that are being read or sent.")
	waiting := gauge("netsy_answers_waiting", "Requests waiting for response memory (NETSY_ANSWER_BUDGET_MB).")
	waited := f.NewHistogramVec(prometheus.HistogramOpts{
		Name: "netsy_answers_wait_seconds", Help: "Time that blocked requests waited for response memory.",
		Buckets: prometheus.ExponentialBuckets(0.001, 4, 10), // 1 ms to 4 minutes
	}, []string{"lane"})
	b := &budget{log: log, dropped: f.NewCounter(prometheus.CounterOpts{
		Name: "netsy_answers_dropped_total", Help: "Responses dropped by disconnecting a slow client while other requests were waiting.",
	})}
	newLane := func(name string) *lane {
		size := max(bytes/4, 1)
		return &lane{
			budget: b, size: size, free: semaphore.NewWeighted(size),
			inFlight: inFlight.WithLabelValues(name), waiting: waiting.WithLabelValues(name), waited: waited.WithLabelValues(name),
		}
	}
	b.pages, b.lists, b.streams, b.writes = newLane("pages"), newLane("lists"), newLane("streams"), newLane("writes")
	return b
}

// A lane is a part of the budget. It grants shares in FIFO order.
type lane struct {
	budget  *budget
	size    int64
	free    *semaphore.Weighted
	waiters atomic.Int64

	inFlight, waiting prometheus.Gauge
	waited            prometheus.Observer
}

// A share is the part of a lane that one response holds. It is nil for a response that isn't counted.
type share struct {
	lane     *lane
	bytes    int64
	released atomic.Bool
}

// reserve waits until the lane has room for a response, or ctx is done. A response that is larger than the lane waits
// until it has the lane to itself.
func (l *lane) reserve(ctx context.Context, footprint int64) (*share, error) {
	if footprint <= smallAnswer || !isKVCall(ctx) {
		return nil, nil
	}
	if footprint > pageAnswer {
		// Disable compression. Otherwise gRPC would queue a compressed copy, and the budget could not tell when that
		// copy has been written.
		_ = grpc.SetSendCompressor(ctx, encoding.Identity) // fails only if a message has already been sent
	}
	if ctx.Value(gatewayKey{}) != nil {
		footprint *= gatewayCopies
	}
	if n := min(footprint, l.size); !l.free.TryAcquire(n) {
		if err := l.wait(ctx, n); err != nil {
			return nil, err
		}
	}
	l.inFlight.Add(float64(footprint))
	return &share{lane: l, bytes: footprint}, nil
}

// isKVCall reports whether ctx belongs to a KV RPC. Locks, elections and probes also read, but don't send the result to
// a client.
func isKVCall(ctx context.Context) bool {
	method, _ := grpc.Method(ctx)
	return strings.HasPrefix(method, "/etcdserverpb.KV/")
}

func (l *lane) wait(ctx context.Context, n int64) error {
	defer prometheus.NewTimer(l.waited).ObserveDuration()
	clock := startStopwatch(ctx)
	defer clock.lap(awaitingMemory)
	l.waiters.Add(1)
	defer l.waiters.Add(-1)
	l.waiting.Inc()
	defer l.waiting.Dec()
	return l.free.Acquire(ctx, n)
}

// release gives the share back. Further calls do nothing.
func (s *share) release() {
	if s != nil && !s.released.Swap(true) {
		s.lane.inFlight.Sub(float64(s.bytes))
		s.lane.free.Release(min(s.bytes, s.lane.size))
	}
}

// readInBudget calls read once the budget has room for its response, and retries with more room if necessary.
//
// A linearizable read takes its snapshot before it waits. That snapshot was current at some moment during the call, so
// the read is linearizable however long it waits.
func (b *budget) readInBudget[Resp any](ctx context.Context, footprint int64, read func(room int64) (*Resp, error)) (*Resp, error) {
	for {
		lane := b.pages
		if footprint > pageAnswer {
			lane = b.lists
		}
		share, err := lane.reserve(ctx, footprint)
		if err != nil {
			return nil, err
		}
		room := max(footprint, smallAnswer)
		resp, err := read(room)
		if err == nil {
			share.keepUntilSent(ctx, resp)
			return resp, nil
		}
		share.release()
		outgrown, ok := errors.AsType[*keyspace.OutgrownError](err)
		if !ok {
			return nil, err
		}
		footprint = moreRoom(room, outgrown.Bytes)
	}
}

// moreRoom returns the memory to reserve for the next attempt of a read. The reservation grows quickly, because the
// reported need is only a lower bound. But a read that may still fit in a page stays in the pages lane.
func moreRoom(had, needed int64) int64 {
	room := max(4*had, needed)
	if needed <= pageAnswer {
		return min(room, pageAnswer)
	}
	return room
}

// writeInBudget proposes a write once the budget has room for its answer. The write waits here, on the node that its
// client called, so it holds up neither the sequencer nor the stream on which a replica forwards all writes.
func writeInBudget[Req, Resp any](
	ctx context.Context, s *Server, req *Req,
	footprint func(*mvcc.Store, *keyspace.Snapshot, *Req) int64, write func(Primary, context.Context, *Req) (*Resp, error),
) (*Resp, error) {
	store := s.o.Backend.Store()
	share, err := s.budget.writes.reserve(ctx, footprint(store, store.Snapshot(), req))
	if err != nil {
		return nil, err
	}
	start := time.Now()
	resp, err := s.propose(ctx, func(ctx context.Context, p Primary) (*Resp, error) { return write(p, ctx, req) })
	s.recordWrite(ctx, time.Since(start), err)
	if err != nil {
		share.release()
		return nil, err
	}
	store.ObserveWrite(time.Since(start))
	share.keepUntilSent(ctx, resp)
	return resp, nil
}
