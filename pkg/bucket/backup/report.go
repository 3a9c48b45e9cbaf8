package backup

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/usage"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Report is backup.json, which shows the copy's progress to readers without access to the second bucket. It has no
// timestamp. Readers measure the lag by the age of the first chunk after Revision, which also reveals a dead copier.
type Report struct {
	Store    string          `json:"store"`
	Revision record.Revision `json:"revision"`
	Error    string          `json:"error,omitempty"` // why the last pass failed

	// Every is the time between the runs of a scheduled copier, in seconds. It is 0 for one that keeps running.
	Every int64 `json:"every_seconds,omitempty"`

	// Keys lists the data keys that the copy needs. It is nil until encryption has begun.
	Keys *keyring.CopyUse `json:"keys,omitempty"`

	Hazards []expiry.Hazard `json:"hazards,omitempty"`

	// With these fields, copiers take turns. Earlier releases write none of them.
	CopyID string `json:"copy_id,omitempty"`     // the id in the copy's marker
	Copier string `json:"copier,omitempty"`      // whose turn it is
	Beat   int64  `json:"beat,omitempty"`        // grows while that copier succeeds
	Lag    int64  `json:"lag_seconds,omitempty"` // its lag metric when it wrote the report
}

// urgency ranks what a report says of its copy: 0 for nothing, 1 for a hazard, and 2 for a failure.
func (r *Report) urgency() int {
	switch {
	case r.Error != "":
		return 2
	case slices.ContainsFunc(r.Hazards, func(h expiry.Hazard) bool { return h.Bucket == usage.Second }):
		return 1
	}
	return 0
}

// hides reports whether writing r would hide more urgent news of another copy, whose report has the
// given age. A report that is no longer renewed may be of a destination that was given up.
func (r *Report) hides(other *Report, age time.Duration) bool {
	renewed := age.Abs() <= 2*(time.Duration(other.Every)*time.Second+time.Minute)
	return renewed && other.urgency() > r.urgency()
}

// ReadReport returns the report in a cluster's bucket, or nil if there is none.
func ReadReport(ctx context.Context, source objectstore.Store) (*Report, error) {
	r, _, err := readReport(ctx, source)
	return r, err
}

func readReport(ctx context.Context, source objectstore.Store) (*Report, objectstore.Info, error) {
	body, info, err := objectstore.ReadAll(ctx, source, bucket.BackupReportKey, maxDocument)
	if bucket.Gone(err) {
		return nil, info, nil
	}
	if err != nil {
		return nil, info, err
	}
	r := &Report{}
	if err := json.Unmarshal(body, r); err != nil {
		return nil, info, fmt.Errorf("%s is damaged; delete it: %w", bucket.BackupReportKey, err)
	}
	return r, info, nil
}

// Inspect builds a report by reading both buckets. It writes nothing, and returns any failure in Report.Error.
func Inspect(ctx context.Context, o Options) *Report {
	r := &Report{Store: o.Copy.String()}
	s := &session{Copier: New(o)}
	end, err := End(ctx, o.Copy)
	if err == nil && end == nil {
		err = fmt.Errorf("it holds no copy, or has lost %s: %s", bucket.CopyKey, runACopier)
	}
	if err == nil {
		s.marker = &end.Marker
		if err = s.checkSource(ctx); err == nil {
			r.Revision = end.Revision
			err = s.checkKeyringKept(ctx)
		}
	}
	if err != nil {
		r.Error = objectstore.Message(err)
	}
	return r
}

// CopyEnd describes a copy's source and last revision.
type CopyEnd struct {
	Marker
	Revision record.Revision
	Written  time.Time // when the last revision was written, by the Primary's clock; if the copy ends in a snapshot, its creation time
}

// End returns the end of a copy, or nil if the bucket is not a copy.
func End(ctx context.Context, st objectstore.Store) (*CopyEnd, error) {
	m, err := ReadMarker(ctx, st)
	if err != nil || m == nil {
		return nil, err
	}
	t, err := findEnd(ctx, st, 0)
	if err != nil {
		return nil, err
	}
	end := &CopyEnd{Marker: *m, Revision: t.Revision}
	switch {
	case t.record != nil:
		end.Written = t.record.CreatedAt
	case t.slot > 0:
		h, err := objectlog.ReadHeader(ctx, st, objectlog.ChunkKey(t.slot))
		if err != nil {
			return nil, err
		}
		end.Written = h.CreatedAt
	case t.Revision > 0:
		h, err := snapshotHeader(ctx, st, t.Revision)
		if err != nil {
			return nil, err
		}
		end.Written = h.CreatedAt
	}
	return end, nil
}
