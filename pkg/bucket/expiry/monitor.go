package expiry

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/redact"
)

const (
	recheckEvery   = time.Minute
	recheckTimeout = 2 * time.Second // the caller has other work, and a failed read changes nothing
)

// Renewing is implemented by stores that renew their credentials.
type Renewing interface {
	RenewalFailure() (expires time.Time, err error)
}

// Monitor learns of hazards from the answers to a process's own requests, so it needs no permission,
// and sends nothing while it knows of none. It keeps one of each class. It is safe for concurrent use.
type Monitor struct {
	log               hclog.Logger
	present, deadline *prometheus.GaugeVec

	mu        sync.Mutex
	stores    map[string]*store // by Class.Bucket
	known     map[Class]Hazard
	rechecked time.Time
}

// NewMonitor returns a Monitor, and registers its metrics unless reg is nil.
func NewMonitor(log hclog.Logger, reg prometheus.Registerer) *Monitor {
	gauge := func(name, help string) *prometheus.GaugeVec {
		g := promauto.With(reg).NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{"bucket", "kind"})
		for _, c := range Classes {
			g.WithLabelValues(c.Bucket, string(c.Kind))
		}
		return g
	}
	return &Monitor{
		log: log, stores: map[string]*store{}, known: map[Class]Hazard{},
		present: gauge("netsy_objectstore_hazard",
			"1 if a lifecycle rule will delete needed objects (expiry), some are archived, or the credentials can't be renewed."),
		deadline: gauge("netsy_objectstore_hazard_deadline_timestamp_seconds", "When those objects or credentials expire, or 0."),
	}
}

// Check returns the current hazards. It reads a byte of each reported object again, to notice that a
// rule was removed.
func (m *Monitor) Check(ctx context.Context) []Hazard {
	m.mu.Lock()
	stores := maps.Clone(m.stores)
	due := time.Since(m.rechecked) >= recheckEvery
	if due {
		m.rechecked = time.Now()
	}
	m.mu.Unlock()
	for _, s := range stores {
		m.checkCredentials(s)
		for _, h := range m.Known() {
			if due && h.Bucket == s.which && h.Key != "" {
				s.recheck(ctx, h.Key)
			}
		}
	}
	return m.Known()
}

func (m *Monitor) checkCredentials(s *store) {
	r, ok := s.Store.(Renewing)
	if !ok {
		return
	}
	h := Hazard{Class: Class{s.which, Credentials}}
	expires, err := r.RenewalFailure()
	if err != nil {
		h.Cause = rootCause(err)
		h.Deadline = expires.UTC().Truncate(time.Second)
	}
	m.note(h, err != nil)
}

// rootCause leaves out the outer errors, in which AWS's SDK quotes the output of a credential_process.
func rootCause(err error) string {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return fmt.Sprintf("%.500s", redact.Text(err.Error()))
}

// Known is like Check, but asks no store.
func (m *Monitor) Known() (all []Hazard) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range Classes {
		if h, ok := m.known[c]; ok {
			all = append(all, h)
		}
	}
	return all
}

// note records whether h applies. A rule may cover only some objects, so an answer about another
// object ends no hazard, and replaces it only if it is more urgent.
func (m *Monitor) note(h Hazard, applies bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	old, known := m.known[h.Class]
	same := known && old.Key == h.Key
	switch {
	case applies && (!known || same || h.Deadline.Before(old.Deadline)):
		m.known[h.Class] = h
		m.export(h.Class, 1, max(h.Deadline.Unix(), 0))
		if !known {
			m.log.Warn("the use of a bucket is at risk", "event", logevent.HazardFound,
				"bucket", h.Bucket, "kind", h.Kind, "problem", h.Describe(time.Now()), "next", h.Next())
		}
	case !applies && same:
		delete(m.known, h.Class)
		m.export(h.Class, 0, 0)
		m.log.Info("a hazard is no longer seen", "event", logevent.HazardEnded, "bucket", h.Bucket, "kind", h.Kind)
	}
}

func (m *Monitor) export(c Class, present float64, deadline int64) {
	m.present.WithLabelValues(c.Bucket, string(c.Kind)).Set(present)
	m.deadline.WithLabelValues(c.Bucket, string(c.Kind)).Set(float64(deadline))
}
