package etcdapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/time/rate"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/kube"
)

const (
	// defaultSlow is etcd's threshold. With it, bucketAllowance of the time at the Primary doesn't
	// count, because a write on a lone node waits for up to two uploads.
	defaultSlow     = 300 * time.Millisecond
	bucketAllowance = 700 * time.Millisecond

	// In an outage every request is slow, so the log takes one a second, after a burst.
	slowBurst = 10
	// loggedKeyBytes is enough for Kubernetes' longest keys.
	loggedKeyBytes = 512
)

// SlowRequests configures the log of slow requests. The zero value selects the defaults.
type SlowRequests struct {
	Threshold time.Duration
	// Delays returns how long the Primary may hold any write, and a Kubernetes heartbeat, on purpose.
	// That time doesn't count.
	Delays func() (write, heartbeat time.Duration)
}

type slowLog struct {
	limit   *rate.Limiter
	skipped atomic.Int64
}

// isTimed reports whether a method should be quick. Locks, logins and maintenance need not be.
func isTimed(method string) bool {
	service, name, _ := strings.Cut(strings.TrimPrefix(method, "/etcdserverpb."), "/")
	return service == "Lease" || (service == "KV" && name != "Compact")
}

// A phase is something that a request waits for.
type phase int

const (
	findingPrimary phase = iota
	atPrimary            // a write's commit, or the proof that a read is current
	awaitingMemory
	phases
)

// timing is the context of a request, and records where its time goes.
type timing struct {
	context.Context
	start time.Time
	spent [phases]atomic.Int64
}

type timingKey struct{}

func (t *timing) Value(key any) any {
	if key == (timingKey{}) {
		return t
	}
	return t.Context.Value(key)
}

// A stopwatch divides a stretch of a request into phases. It does nothing for an untimed request.
type stopwatch struct {
	timing *timing
	last   time.Duration
}

func startStopwatch(ctx context.Context) stopwatch {
	t, ok := ctx.Value(timingKey{}).(*timing)
	if !ok {
		return stopwatch{}
	}
	return stopwatch{t, time.Since(t.start)}
}

// lap adds the time since the last lap to p.
func (w *stopwatch) lap(p phase) {
	if w.timing != nil {
		now := time.Since(w.timing.start)
		w.timing.spent[p].Add(int64(now - w.last))
		w.last = now
	}
}

// excused returns the time that a request may spend at the Primary without being slow.
func (o SlowRequests) excused(r requestSummary) (d time.Duration) {
	if o.Threshold == 0 {
		d = bucketAllowance
	}
	if o.Delays == nil || r.read {
		return d
	}
	write, heartbeat := o.Delays()
	if kube.IsLease(r.key) {
		d += heartbeat
	}
	return d + write
}

// logIfSlow is called when a request has been answered.
func (s *Server) logIfSlow(t *timing, method string, req, resp any, err error) {
	took, threshold := time.Since(t.start), cmp.Or(s.o.Slow.Threshold, defaultSlow)
	if took < threshold {
		return
	}
	spent := func(p phase) time.Duration { return time.Duration(t.spent[p].Load()) }
	r, remote := summarize(req), spent(findingPrimary)+spent(atPrimary)
	if took-min(remote, s.o.Slow.excused(r)) < threshold {
		return
	}
	s.metrics.slow.Inc()
	if !s.slow.limit.Allow() {
		s.slow.skipped.Add(1)
		return
	}
	responseBytes := 0
	if err == nil {
		responseBytes = proto.Size(resp.(proto.Message))
	}
	round := func(d time.Duration) time.Duration { return d.Round(time.Microsecond) }
	client := s.clientOf(t)
	s.o.Logger.Warn("request took too long", "event", logevent.SlowRequest, "method", method,
		"key", loggedKey(r.key), "range_end", loggedKey(r.end),
		"client", client.Address, "user", text.Printable(client.Name),
		"request_bytes", proto.Size(req.(proto.Message)), "response_bytes", responseBytes,
		"code", status.Code(err).String(), "took", round(took),
		"finding_primary", round(spent(findingPrimary)), "at_primary", round(spent(atPrimary)),
		"awaiting_memory", round(spent(awaitingMemory)), "on_node", round(took-remote-spent(awaitingMemory)),
		"not_logged_before", s.slow.skipped.Swap(0))
}

func loggedKey(key []byte) string {
	if len(key) > loggedKeyBytes {
		return text.Printable(string(key[:loggedKeyBytes])) + "…"
	}
	return text.Printable(string(key))
}

// requestSummary is all that the log takes from a request's content.
type requestSummary struct {
	key, end []byte // of a transaction, its first
	read     bool
}

func summarize(req any) requestSummary {
	switch r := req.(type) {
	case *pb.RangeRequest:
		return requestSummary{key: r.GetKey(), end: r.GetRangeEnd(), read: true}
	case *pb.PutRequest:
		return requestSummary{key: r.GetKey()}
	case *pb.DeleteRangeRequest:
		return requestSummary{key: r.GetKey(), end: r.GetRangeEnd()}
	case *pb.TxnRequest:
		for _, op := range slices.Concat(r.GetSuccess(), r.GetFailure()) {
			kinds := []any{op.GetRequestRange(), op.GetRequestPut(), op.GetRequestDeleteRange(), op.GetRequestTxn()}
			for _, inner := range kinds {
				if first := summarize(inner); first.key != nil {
					return requestSummary{key: first.key, end: first.end}
				}
			}
		}
		if compares := r.GetCompare(); len(compares) > 0 {
			return requestSummary{key: compares[0].GetKey(), end: compares[0].GetRangeEnd()}
		}
	}
	return requestSummary{}
}
