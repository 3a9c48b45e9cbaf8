// Package usage measures what fills a node, for people. It has two audiences:
//
//   - Admins get live writes by prefix and by client, for netsyctl top (meter.go).
//   - Everybody gets size and writes over time (timeline.go) and the largest groups of keys (largest.go), for the
//     status page. That page has no login, so this part names no key beyond a kind of Kubernetes' objects.
//     Everybody also gets the number of connections and the latency of writes (clients.go).
//
// Memory is bounded whatever the keys are. While nobody asks, a write is only timed.
package usage

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// Limits of a TopRequest.
const (
	MinDuration = 100 * time.Millisecond
	MaxDuration = 10 * time.Minute
	MaxDepth    = 16
	MaxPrefix   = maxNameBytes
)

const (
	// The keys are measured only when somebody asks, by walking all of them. A measurement is kept for minMeasureAge,
	// and for measureShare times as long as it took, so that an open page takes at most 1 % of one processor.
	minMeasureAge = 5 * time.Second
	measureShare  = 100

	// measureWait is how long a request waits for a measurement. After that it gets the previous one.
	measureWait = 50 * time.Millisecond
)

// Source is the node that is measured.
type Source interface {
	Sample() Sample
	Keys() Keys
}

// Server implements peerpb.UsageServer. It is safe for concurrent use.
type Server struct {
	pb.UnimplementedUsageServer
	meter   *Meter
	source  Source
	measure chan struct{} // of capacity 1: asks Run to measure the keys

	mu         sync.Mutex
	timeline   timeline
	largest    []*pb.KeyGroup
	rest       *pb.KeyGroup
	freshUntil time.Time     // of largest and rest
	measured   chan struct{} // closed and replaced after each measurement
}

// NewServer returns a Server that reports the writes which meter is told of. The caller must call Run.
func NewServer(meter *Meter, source Source) *Server {
	return &Server{meter: meter, source: source, measure: make(chan struct{}, 1), measured: make(chan struct{})}
}

// Run keeps the timeline, and measures the keys on demand, until ctx ends.
func (s *Server) Run(ctx context.Context) {
	tick := time.NewTicker(sampleInterval)
	defer tick.Stop()
	s.sample()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			s.sample()
		case <-s.measure:
			s.measureKeys()
		}
	}
}

func (s *Server) sample() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timeline.add(time.Now(), s.source.Sample())
}

// Resume makes the timeline count revisions from now on, instead of from the next sample. A node calls it when it has
// become the Primary, or has caught up with one.
func (s *Server) Resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timeline.last = s.source.Sample()
}

func (s *Server) measureKeys() {
	start := time.Now()
	groups, rest := largest(s.source.Keys())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.largest, s.rest = groups, rest
	s.freshUntil = time.Now().Add(max(minMeasureAge, measureShare*time.Since(start)))
	close(s.measured)
	s.measured = make(chan struct{})
	select {
	case <-s.measure: // asked for during this measurement
	default:
	}
}

// GetOverview returns the timeline and the largest groups of keys.
func (s *Server) GetOverview(context.Context, *pb.GetOverviewRequest) (*pb.Overview, error) {
	if measured := s.requestMeasurement(); measured != nil {
		select {
		case <-measured:
		case <-time.After(measureWait):
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return &pb.Overview{Timeline: s.timeline.messages(), Largest: slices.Clone(s.largest), Rest: s.rest}, nil
}

// requestMeasurement returns a channel that is closed after the next measurement, or nil if the last one is fresh.
func (s *Server) requestMeasurement() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.freshUntil) {
		return nil
	}
	select {
	case s.measure <- struct{}{}:
	default:
	}
	return s.measured
}

// Top counts writes for the duration of the request, and sends the counts.
func (s *Server) Top(req *pb.TopRequest, stream pb.Usage_TopServer) error {
	duration := time.Duration(req.DurationNanos)
	if duration < MinDuration || duration > MaxDuration || req.Depth < 1 || req.Depth > MaxDepth {
		return status.Errorf(codes.InvalidArgument, "the duration must be from %s to %s, and the depth from 1 to %d",
			MinDuration, MaxDuration, MaxDepth)
	}
	counts, err := s.meter.count(stream.Context(), duration, grouping{string(req.Prefix), int(req.Depth)})
	if err != nil {
		return err
	}
	return stream.Send(counts)
}
