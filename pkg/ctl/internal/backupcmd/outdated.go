package backupcmd

import (
	"context"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// OutdatedWarnings returns what the reader of a bucket that belongs to etcd must know. It is no
// refusal, because the copy may be all that is left of etcd.
func OutdatedWarnings(ctx context.Context, st objectstore.Store, doc registry.Document) []string {
	switch {
	case !doc.BelongsToEtcd():
		return nil
	case !doc.Cutover.Follows():
		return []string{fmt.Sprintf("the cutover from etcd is %s, so etcd may have later writes than this copy: "+
			"use it only if etcd's disks are lost; to return to etcd, run the import with --abort", doc.Cutover.State)}
	}
	report, _ := etcdfollower.ReadReport(ctx, st) // without it, the age is unknown
	end, err := objectlog.FindEnd(ctx, st)
	return followerWarnings(report, err == nil && end.Last.Revision < report.Revision, time.Now())
}

func followerWarnings(r etcdfollower.Report, lostEnd bool, now time.Time) []string {
	r = r.WrittenAt(r.At.Add(min(r.Ahead, 0))) // the earlier time, because a copy of the bucket has new dates
	lacks := "may lack the last seconds of writes"
	switch {
	case lostEnd:
		lacks = fmt.Sprintf("has lost its last revisions, which went up to %d", r.Revision)
	case r.Synced.IsZero():
		lacks = "no follower reports how far behind it is"
	case r.Lags(now):
		lacks = fmt.Sprintf("was last known to be up to date at %s, %s: expect later writes to be missing",
			table.Time(r.Synced), text.Ago(now, r.Synced))
	}
	warnings := []string{"the bucket follows an etcd, and " + lacks, "leases without keys may be missing"}
	if r.OldUsers {
		warnings = append(warnings,
			"etcd's last changes to users, roles or auth enable are missing: repeat them before clients connect")
	}
	return warnings
}
