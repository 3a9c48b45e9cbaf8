// Package etcdfollower reads and writes what the follower of an etcd tells others through the bucket.
// pkg/migrate/follow/DESIGN.md has the rules.
package etcdfollower

import (
	"context"
	"encoding/json"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// ReportIntervals is the number of a follower's intervals between two reports.
	ReportIntervals = 6
	// GapShown is how long commands warn of a gap.
	GapShown = 24 * time.Hour

	maxReport = 1 << 20
	// sameClock allows for the time of an upload, and for stores that round to seconds.
	sameClock = 3 * time.Second
)

// Report is the writing follower's account of itself.
type Report struct {
	By       string        `json:"by"`
	Writer   string        `json:"writer"`
	At       time.Time     `json:"at"`
	Interval time.Duration `json:"interval_nanos"`
	Exited   bool          `json:"exited,omitempty"`

	Revision record.Revision `json:"revision"`
	Synced   time.Time       `json:"synced,omitzero"` // the bucket has every write from before this time
	Compared time.Time       `json:"compared,omitzero"`

	Damaged  bool `json:"damaged,omitempty"`   // Revision can't be restored
	Doubted  bool `json:"doubted,omitempty"`   // etcd was behind the bucket, and has not been compared since
	OldUsers bool `json:"old_users,omitempty"` // etcd's users or roles are not the bucket's

	Error       string          `json:"error,omitempty"`
	UpkeepError string          `json:"upkeep_error,omitempty"`
	Hazards     []expiry.Hazard `json:"hazards,omitempty"`

	Record registry.Cutover `json:"-"` // a copy of cluster.json; zero from release 0.8.0
	Ahead  time.Duration    `json:"-"` // how far the writer's clock was ahead of the store's
}

// storedReport adds what status doesn't print.
type storedReport struct {
	Report
	Record registry.Cutover `json:"record"`
}

// Patience is the time after which a follower with the given interval has missed three reports.
func Patience(interval time.Duration) time.Duration {
	return max(3*ReportIntervals*interval, 10*time.Second)
}

// Gone reports whether the follower has exited, died, or lost the bucket.
func (r Report) Gone(now time.Time) bool { return r.Exited || now.Sub(r.At) > Patience(r.Interval) }

// Lags reports whether the bucket is much further behind than the interval explains.
func (r Report) Lags(now time.Time) bool { return now.Sub(r.Synced) > Patience(r.Interval) }

// WrittenAt translates the report's times to another clock, given when it was written by that.
func (r Report) WrittenAt(at time.Time) Report {
	shift := at.Sub(r.At)
	for _, t := range []*time.Time{&r.At, &r.Synced, &r.Compared} {
		if !t.IsZero() {
			*t = t.Add(shift)
		}
	}
	return r
}

// ReadReport returns the report, with times by the store's clock. It is zero if it is missing or damaged.
func ReadReport(ctx context.Context, store objectstore.Store) (Report, error) {
	body, info, err := objectstore.ReadAll(ctx, store, bucket.FollowerReportKey, maxReport)
	if err != nil && !bucket.Gone(err) {
		return Report{}, err
	}
	var stored storedReport
	if json.Unmarshal(body, &stored) != nil {
		return Report{}, nil
	}
	r := stored.Report
	r.Record = stored.Record
	if ahead := r.At.Sub(info.Modified); ahead.Abs() > sameClock && !info.Modified.IsZero() {
		r = r.WrittenAt(info.Modified)
		r.Ahead = ahead
	}
	return r, nil
}

// WriteReport replaces the report.
func WriteReport(ctx context.Context, store objectstore.Store, r Report) error {
	body, err := json.Marshal(storedReport{r, r.Record})
	if err != nil {
		return err
	}
	_, err = store.Put(ctx, bucket.FollowerReportKey, body, objectstore.Always())
	return err
}
