package replication

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/base/metric"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/record"
)

// Metrics holds the metrics of both sides of the follow stream. Each side's should be exported only while the node has
// that role; see metric.Role.
type Metrics struct {
	feed atomic.Pointer[Feed] // nil between terms

	followers     prometheus.Gauge
	streamsServed prometheus.Counter
	acks          prometheus.Counter
	rounds        prometheus.Counter
	behind        prometheus.Counter
	sentRing      prometheus.Counter
	sentStore     prometheus.Counter

	following *metric.Role // active while a stream is open, because lag is unknown otherwise
	inSync    prometheus.Gauge
	lag       prometheus.Gauge
	lastAck   prometheus.Gauge
	stored    prometheus.Counter
	sentAcks  prometheus.Counter
	streams   *prometheus.CounterVec
}

// NewMetrics registers each side's metrics with its registerer, which may be nil.
func NewMetrics(primary, replica prometheus.Registerer) *Metrics {
	following := metric.NewRole(replica)
	p, r := promauto.With(primary), promauto.With(replica)
	counter := func(f promauto.Factory, name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	gauge := func(f promauto.Factory, name, help string) prometheus.Gauge {
		return f.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	sent := p.NewCounterVec(prometheus.CounterOpts{Name: "netsy_primary_follower_appends_total",
		Help: "Messages with records sent to replicas, by record source."}, []string{"source"})
	m := &Metrics{
		followers:     gauge(p, "netsy_primary_followers", "Replicas that follow this Primary."),
		streamsServed: counter(p, "netsy_primary_follow_streams_total", "Follow streams opened by replicas."),
		acks:          counter(p, "netsy_primary_receipts_total", "Acknowledgements from replicas."),
		rounds:        counter(p, "netsy_primary_rounds_total", "Rounds that asked replicas whether the term is still current."),
		behind:        counter(p, "netsy_primary_followers_behind_total", "Times that a replica was told to load the object log first."),
		sentRing:      sent.WithLabelValues("memory"),
		sentStore:     sent.WithLabelValues("store"),
		following:     following,
		inSync:        gauge(r, "netsy_replica_following", "1 while this replica follows a Primary."),
		lag:           gauge(promauto.With(following), "netsy_replica_lag_revisions", "Committed revisions that this replica doesn't serve yet."),
		lastAck:       gauge(promauto.With(following), "netsy_replica_last_receipt_timestamp_seconds", "When this replica last sent the Primary an acknowledgement."),
		stored:        counter(r, "netsy_replica_stored_records_total", "Records received from a Primary and stored."),
		sentAcks:      counter(r, "netsy_replica_receipts_total", "Acknowledgements sent to a Primary."),
		streams: r.NewCounterVec(prometheus.CounterOpts{Name: "netsy_replica_follow_streams_total",
			Help: "Streams to a Primary that have ended, by reason."}, []string{"reason"}),
	}
	for _, r := range reasons {
		m.streams.WithLabelValues(r)
	}
	m.registerReplicas(p)
	return m
}

// registerReplicas registers the gauges that are computed at scrape time. They aggregate over all replicas, because a
// label per node would grow without bound.
func (m *Metrics) registerReplicas(p promauto.Factory) {
	gauge := func(name, help string, of func(replicaSummary) float64) {
		p.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			f := m.feed.Load()
			if f == nil {
				return 0
			}
			return of(f.now(time.Now()))
		})
	}
	gauge("netsy_primary_followers_healthy", "Replicas that follow this Primary and have responded recently.",
		func(n replicaSummary) float64 { return float64(n.healthy) })
	gauge("netsy_primary_follower_receipt_age_seconds", "Longest time since any replica's last acknowledgement.",
		func(n replicaSummary) float64 { return n.silent.Seconds() })
	gauge("netsy_primary_follower_lag_revisions", "Revisions that the slowest replica hasn't stored.",
		func(n replicaSummary) float64 { return float64(n.behind) })
}

// replicaSummary aggregates the state of the connected replicas.
type replicaSummary struct {
	healthy int
	silent  time.Duration   // the longest silence
	behind  record.Revision // the largest lag
}

func (f *Feed) now(at time.Time) (n replicaSummary) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.copies {
		if !c.connected() {
			continue
		}
		if f.healthyLocked(c, at) {
			n.healthy++
		}
		n.silent = max(n.silent, at.Sub(c.stream.lastContact))
		n.behind = max(n.behind, f.last-c.ack)
	}
	return n
}

// agreed records that a replica has begun to follow. Call the returned function when the stream ends.
func (m *Metrics) agreed() (ended func()) {
	m.lag.Set(0)
	m.inSync.Set(1)
	m.lastAck.SetToCurrentTime()
	m.following.Enter()
	return func() {
		m.following.Leave()
		m.inSync.Set(0)
	}
}

// reasons lists the label values for why a stream ended.
var reasons = []string{"behind", "promised", "conflict", "silent", "stopped", "primary", "error"}

// streamEnded counts the end of a replica's stream under one of a few reasons.
func (m *Metrics) streamEnded(err error) {
	m.streams.WithLabelValues(reason(err)).Inc()
}

func reason(err error) string {
	var promised *disklog.PromisedError
	switch {
	case errors.Is(err, ErrBehind), errors.Is(err, ErrPurged):
		return "behind"
	case errors.As(err, &promised):
		return "promised"
	case errors.Is(err, ErrConflict):
		return "conflict"
	case errors.Is(err, ErrSilent):
		return "silent"
	case errors.Is(err, context.Canceled):
		return "stopped"
	}
	if _, ok := status.FromError(err); ok {
		return "primary"
	}
	return "error"
}
