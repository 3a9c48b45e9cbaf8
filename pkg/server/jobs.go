package server

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/netsy-io/netsy/pkg/base/metric"
	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

const (
	copyReportEvery = time.Minute // how often the Primary reads the copier's report
	copyDeniedPause = time.Hour   // the interval if the node's access policy doesn't let it read the report
)

// The label is "task", because Prometheus sets "job" itself.
var (
	jobState = prometheus.NewDesc("netsy_job_state",
		"1 for the state of the compactor or the copy, as the bucket records it: ok, failed, overdue or never_ran.",
		[]string{"task", "state"}, nil)
	jobAge = prometheus.NewDesc("netsy_job_age_seconds",
		"Age of the compactor's last reported pass, or of the oldest chunk that the copy lacks.",
		[]string{"task"}, nil)
	jobHazard = prometheus.NewDesc("netsy_job_hazard",
		"Like netsy_objectstore_hazard, as a copier in another process has reported it.",
		[]string{"bucket", "kind"}, nil)
)

// jobMetrics lets the Primary export what the bucket records about compactors and copiers, because
// a scheduled one can't be scraped. Its methods take the epoch in which this node is Primary. That is 0 on any other node,
// and they then do nothing.
type jobMetrics struct {
	own      *config.Process
	store    objectstore.Store
	exported *jobCollector // nil unless the process is a node

	copy      *clusterview.Backup // nil if there is no report
	copyEpoch record.Epoch        // the epoch in which copy was read
	copyDue   time.Time
}

// jobCollector exports the last jobsSeen. It must not refer to the node or the process: it is stored in an interface, and the linker
// keeps the methods of every type that an interface value can reach. netsy-elector would then contain a whole node.
type jobCollector struct {
	activeEpoch func() record.Epoch
	seen        atomic.Pointer[jobsSeen]
}

type jobsSeen struct {
	epoch   record.Epoch
	metrics []prometheus.Metric
}

func (s *settingsSync) newJobMetrics(n *node.Node) *jobMetrics {
	j := &jobMetrics{own: s.own, store: s.store()}
	if n != nil {
		j.exported = &jobCollector{activeEpoch: n.ActiveEpoch}
		s.metrics.MustRegister(j.exported)
	}
	return j
}

// readCopy reads the report of the second bucket's copier when that is due, if this node is Primary. It skips the read if this
// process runs the copier, which exports its own metrics.
func (j *jobMetrics) readCopy(ctx context.Context, epoch record.Epoch) {
	isPrimary := epoch != 0
	runsCopier := j.own.WithCompactor && j.own.Cluster.Backup.Bucket != ""
	if !isPrimary || runsCopier || time.Now().Before(j.copyDue) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	j.copyDue = time.Now().Add(copyReportEvery)
	var b *clusterview.Backup
	report, err := backup.ReadReport(ctx, j.store)
	if report != nil {
		// MaxInt64 stands in for the log's end, so that BackupOf always looks for the oldest chunk that the copy lacks. That
		// gives LagSeconds. LagRevisions is then meaningless, and is not used here.
		b, err = clusterview.BackupOf(ctx, j.store, report, math.MaxInt64)
	}
	switch {
	case err == nil:
		j.copy, j.copyEpoch = b, epoch
	case errors.Is(err, objectstore.ErrPermanent):
		j.copyEpoch, j.copyDue = 0, time.Now().Add(copyDeniedPause)
	}
}

// update judges the jobs by a document that has just been read. While the bucket is unavailable,
// the metrics keep their values.
func (j *jobMetrics) update(doc *settings.Document, epoch record.Epoch) {
	if epoch == 0 { // this node is not Primary
		return
	}
	seen, now := &jobsSeen{epoch: epoch}, time.Now()
	if awaited := doc.Awaited.Pass; !awaited.IsZero() {
		seen.addState("compactor", settings.PassState(doc.LastPass, awaited, now))
		if doc.LastPass != nil {
			seen.add(jobAge, now.Sub(doc.LastPass.At).Seconds(), "compactor")
		}
	}
	expectsCopy := j.copy != nil || !doc.Awaited.Copy.IsZero()
	if expectsCopy && j.copyEpoch == epoch {
		seen.addState("copy", j.copy.State(doc.Awaited.Copy, now))
		if j.copy != nil {
			seen.add(jobAge, j.copy.LagSeconds, "copy")
		}
	}
	for _, c := range expiry.Classes {
		reported := j.copy != nil && j.copyEpoch == epoch && slices.ContainsFunc(j.copy.Hazards, c.Has)
		seen.add(jobHazard, metric.Bool(reported), c.Bucket, string(c.Kind))
	}
	j.exported.seen.Store(seen)
}

func (s *jobsSeen) addState(task string, is settings.JobState) {
	for _, state := range []settings.JobState{settings.JobOK, settings.JobFailed, settings.JobOverdue, settings.JobNeverRan} {
		s.add(jobState, metric.Bool(state == is), task, string(state))
	}
}

func (s *jobsSeen) add(desc *prometheus.Desc, value float64, labels ...string) {
	s.metrics = append(s.metrics, prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...))
}

func (j *jobCollector) Describe(to chan<- *prometheus.Desc) {
	to <- jobState
	to <- jobAge
	to <- jobHazard
}

func (j *jobCollector) Collect(to chan<- prometheus.Metric) {
	if seen := j.seen.Load(); seen != nil && seen.epoch == j.activeEpoch() {
		for _, m := range seen.metrics {
			to <- m
		}
	}
}
