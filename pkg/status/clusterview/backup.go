package clusterview

import (
	"context"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Backup describes the progress of the copy in the second bucket.
type Backup struct {
	Store        string          `json:"store"`
	Revision     record.Revision `json:"revision"`                // the last revision in the copy
	LagRevisions int64           `json:"lag_revisions"`           // revisions in the object log that are not copied yet
	LagSeconds   float64         `json:"lag_seconds"`             // age of the oldest chunk not copied yet, or 0
	Error        string          `json:"error,omitempty"`         // why copying fails
	EverySeconds int64           `json:"every_seconds,omitempty"` // time between the runs of a scheduled copier

	Hazards []expiry.Hazard `json:"-"` // shown in View.Hazards
}

func (b *Backup) String() string {
	switch {
	case b == nil:
		return "none"
	case b.Revision == 0:
		return b.Store + ": nothing is known to have been copied"
	case b.LagRevisions == 0:
		return fmt.Sprintf("%s: up to revision %d, the whole object log", b.Store, b.Revision)
	}
	return fmt.Sprintf("%s: up to revision %d; %d more in the object log, the oldest for %s", b.Store, b.Revision, b.LagRevisions, b.Lag())
}

// Lag returns LagSeconds in whole seconds.
func (b *Backup) Lag() time.Duration { return time.Duration(b.LagSeconds) * time.Second }

// BackupLate is the lag above which a continuous copy is overdue. It is twice the maximum lag of a healthy copier.
const BackupLate = 2 * time.Minute

// State returns the state of the copy. b is nil if no copier has reported.
func (b *Backup) State(awaited, now time.Time) settings.JobState {
	switch {
	case b == nil:
		return settings.Unreported(awaited, now)
	case b.Error != "":
		return settings.JobFailed
	case b.Every() == 0 && b.Lag() > BackupLate, b.Every() > 0 && settings.Overdue(b.Lag(), b.Every()):
		return settings.JobOverdue
	}
	return settings.JobOK
}

// Every returns the time between the runs of a scheduled copier, or 0.
func (b *Backup) Every() time.Duration { return time.Duration(b.EverySeconds) * time.Second }

// readBackup reads the copier's report. It costs one request, or two if the copy lags.
func (c *Collector) readBackup(ctx context.Context, r *Reading) error {
	var b *Backup
	report, err := backup.ReadReport(ctx, c.o.Store)
	if report != nil {
		b, err = BackupOf(ctx, c.o.Store, report, r.knownEnd().Last.Revision)
	}
	r.backupRead = err == nil
	if err == nil {
		r.view.Backup = b
	}
	return err
}

func redactBackup(v *View) {
	if v.Backup == nil {
		return
	}
	b := *v.Backup
	b.Store = providerOf(b.Store)
	if b.Error != "" {
		b.Error = "the cause is in the compactor's log"
	}
	v.Backup = &b
}

// BackupOf measures how far a copy is behind the object log in st. The argument end is the log's last revision.
func BackupOf(ctx context.Context, st objectstore.Store, report *backup.Report, end record.Revision) (*Backup, error) {
	b := &Backup{Store: report.Store, Revision: report.Revision, LagRevisions: max(int64(end-report.Revision), 0), Error: report.Error}
	b.EverySeconds, b.Hazards = report.Every, report.Hazards
	if b.LagRevisions == 0 {
		return b, nil
	}
	page, err := objectlog.ListPage(ctx, st, objectlog.ChunkPrefix, b.Revision, 1)
	if err != nil {
		return nil, fmt.Errorf("measuring the lag in %s: %w", bucket.BackupReportKey, err)
	}
	if len(page.Files) > 0 {
		b.LagSeconds = max(time.Since(page.Files[0].Modified).Seconds(), 0)
	}
	return b, nil
}
