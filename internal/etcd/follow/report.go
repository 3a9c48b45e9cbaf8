package follow

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/metric"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/hazard"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	reportIntervals = 6 // between two reports
	maxReport       = 1 << 20
)

// Report is the writing follower's account of itself, by its own clock. Safety doesn't depend on it.
type Report struct {
	By       string        `json:"by"`
	Writer   string        `json:"writer"`
	At       time.Time     `json:"at"`
	Interval time.Duration `json:"interval_nanos"`
	Exited   bool          `json:"exited,omitempty"`

	Revision record.Revision `json:"revision"`
	Synced   time.Time       `json:"synced,omitzero"` // the bucket has every write from before this time
	Compared time.Time       `json:"compared,omitzero"`

	Error       string          `json:"error,omitempty"`
	UpkeepError string          `json:"upkeep_error,omitempty"`
	Hazards     []hazard.Hazard `json:"hazards,omitempty"`
}

// patience is the time after which a follower with the given interval has missed three reports.
func patience(interval time.Duration) time.Duration {
	return max(3*reportIntervals*interval, 10*time.Second)
}

// Gone reports whether the follower has exited, died, or lost the bucket.
func (r Report) Gone(now time.Time) bool { return r.Exited || now.Sub(r.At) > patience(r.Interval) }

// Lags reports whether the bucket is much further behind than the interval explains.
func (r Report) Lags(now time.Time) bool { return now.Sub(r.Synced) > patience(r.Interval) }

// holdsTurn reports whether other followers leave the turn to the writer in doc. A new writer gets
// time to report and to succeed, so that followers that all fail don't keep loading the bucket.
func (r Report) holdsTurn(doc registry.Cutover, interval time.Duration, now time.Time) bool {
	held := now.Sub(doc.Followed.Taken)
	switch {
	case doc.Followed.Writer == "":
		return false
	case doc.Followed.Writer != r.Writer:
		return held < patience(interval)
	}
	keepsFailing := r.Error != "" && r.Lags(now) && held > patience(r.Interval)
	return !r.Gone(now) && !keepsFailing
}

// ReadReport returns the bucket's report. It is zero if it is missing or damaged.
func ReadReport(ctx context.Context, store objectstore.Store) (r Report, err error) {
	body, _, err := objectstore.ReadAll(ctx, store, bucket.FollowerReportKey, maxReport)
	if bucket.Gone(err) || err == nil && json.Unmarshal(body, &r) != nil {
		return Report{}, nil
	}
	return r, err
}

// Report returns what this follower knows. Writer is empty while it stands by.
func (f *Follower) Report() Report {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.report
}

func (f *Follower) note(change func(*Report)) (before Report) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before = f.report
	change(&f.report)
	f.o.Metrics.set(f.report)
	return before
}

// announce has the report written now.
func (f *Follower) announce() {
	select {
	case f.news <- struct{}{}:
	default:
	}
}

func (f *Follower) noteStandby(last Report) {
	f.note(func(r *Report) {
		*r = Report{Interval: last.Interval, Revision: last.Revision, Synced: last.Synced, Compared: last.Compared, Error: r.Error}
	})
}

func (f *Follower) noteTurn() {
	f.hadTurn = true
	before := f.note(func(r *Report) { r.By, r.Writer, r.Interval = f.o.Name, f.id, f.o.Interval })
	if before.Writer == "" {
		f.phase = starting
		f.announce()
	}
}

func (f *Follower) noteSynced(revision record.Revision, at time.Time) {
	f.note(func(r *Report) { r.Revision, r.Synced, r.Error = revision, at, "" })
	if f.phase != upToDate {
		f.phase = upToDate
		f.o.Logger.Info("the bucket is up to date", "event", logevent.EtcdFollowSynced, "revision", revision)
		f.announce()
	}
}

func (f *Follower) noteFailure(err error) {
	if errors.Is(err, errNotWriter) || errors.Is(err, ErrDone) {
		f.note(func(r *Report) { r.Writer, r.Error = "", "" })
		if f.phase != standingBy && !errors.Is(err, ErrDone) {
			f.o.Logger.Info("standing by: "+errNotWriter.Error(), "event", logevent.EtcdFollowTurn)
		}
		f.phase = standingBy
		return
	}
	before := f.note(func(r *Report) { r.Error = message(err) })
	f.o.Metrics.stopped.Set(metric.Bool(errors.Is(err, errStopped) || f.difference != nil))
	switch {
	case before.Error == message(err):
	case errors.Is(err, errStopped):
		f.o.Logger.Error(err.Error(), "event", logevent.EtcdFollowStopped)
	default:
		f.o.Logger.Warn("the bucket falls behind etcd", "event", logevent.EtcdFollowFailed, "error", message(err))
	}
	if f.phase != failing {
		f.phase = failing
		f.announce()
	}
}

// phase is what a follower has last announced about itself.
type phase int

const (
	starting phase = iota
	standingBy
	upToDate
	failing
)

func message(err error) string {
	if err == nil {
		return ""
	}
	return objectstore.Message(err)
}

func (f *Follower) keepReporting(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.news:
		case <-time.After(reportIntervals * f.o.Interval):
		}
		f.writeReport(ctx)
		_ = wait.For(ctx, time.Second) // some stores take one write a second to a name
	}
}

func (f *Follower) writeReport(ctx context.Context) {
	r := f.Report()
	if r.Writer == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, patience(f.o.Interval))
	defer cancel()
	r.At, r.Synced = time.Now().UTC(), r.Synced.UTC()
	r.Hazards = f.o.Hazards(ctx)
	body, err := json.Marshal(r)
	if err == nil {
		_, err = f.o.Store.Put(ctx, bucket.FollowerReportKey, body, objectstore.Always())
	}
	if err != nil {
		f.o.Logger.Debug("the report is not written", "error", err)
	}
}
