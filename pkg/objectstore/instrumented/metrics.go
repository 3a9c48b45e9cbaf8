// Package instrumented records metrics about requests to an object store, and tracks the store's availability.
package instrumented

import (
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Metrics holds the object storage metrics. Labels are bounded: op is get, put, delete, list or stat, and result is ok
// or the kind of error.
type Metrics struct {
	Operations *prometheus.CounterVec   // labelled by op and result
	Duration   *prometheus.HistogramVec // labelled by op
	Bytes      *prometheus.CounterVec   // labelled by op, which is get or put

	Reach Availability // the store's availability, judged by these requests

	Log hclog.Logger // if not nil, receives each failure in full at debug level; other logs show only hints
}

// NewMetrics creates the metrics and registers them, unless reg is nil.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	f := promauto.With(reg)
	return &Metrics{
		Operations: f.NewCounterVec(prometheus.CounterOpts{
			Name: "netsy_objectstore_operations_total",
			Help: "Requests to object storage, by operation and result: ok, not_found, precondition_failed, unavailable, unknown_outcome, permanent, abandoned (the slower of two PUTs of one chunk).",
		}, []string{"op", "result"}),
		Duration: f.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "netsy_objectstore_operation_duration_seconds",
			Help:    "Latency of object storage requests.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 2, 16), // 0.5 ms (a local directory) to 16 s (the request timeout)
		}, []string{"op"}),
		Bytes: f.NewCounterVec(prometheus.CounterOpts{
			Name: "netsy_objectstore_bytes_total",
			Help: "Bytes read from and written to object storage.",
		}, []string{"op"}),
	}
}

func (m *Metrics) observe(op string, start time.Time, err error) {
	m.Reach.note(time.Now(), op, err)
	if op == opCreate {
		op = "put" // the metrics don't distinguish creates from other puts
	}
	if e, ok := errors.AsType[*objectstore.Error](err); ok && m.Log != nil && answered(err) != nil {
		m.Log.Debug("a request to object storage failed", "op", op, "error", e.Detail())
	}
	m.Duration.WithLabelValues(op).Observe(time.Since(start).Seconds())
	m.Operations.WithLabelValues(op, result(err)).Inc()
}

// result returns the label for an outcome. Missing objects and failed preconditions are normal, but have their own
// labels so that races are visible.
func result(err error) string {
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, objectstore.ErrUnknownOutcome):
		return "unknown_outcome"
	case errors.Is(err, objectstore.ErrNotFound):
		return "not_found"
	case errors.Is(err, objectstore.ErrPreconditionFailed):
		return "precondition_failed"
	case errors.Is(err, objectstore.ErrUnavailable):
		return "unavailable"
	default:
		return "permanent"
	}
}
