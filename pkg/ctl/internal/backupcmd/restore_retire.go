package backupcmd

import (
	"context"
	"fmt"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/history/replace"
	"github.com/netsy-io/netsy/pkg/history/restore"
)

// buildReplacement is build for --retire-source.
func (r *restoreJob) buildReplacement(ctx context.Context, o restore.Options) (builtSnapshot, error) {
	r.Step("testing both buckets, and reading %s", r.source)
	next, err := replace.Begin(ctx, replace.Options{Restore: o, ClusterID: r.clusterID, Into: *r.into.bucket, Progress: r.Progress})
	if err != nil {
		return builtSnapshot{}, err
	}
	made := next.Made
	if next.Resumed && o.Target.Revision == 0 {
		made.Warnings = append(made.Warnings,
			fmt.Sprintf("an earlier attempt has retired the source, so its revision %d was restored instead of the given time", made.Kept.Revision))
	}
	return builtSnapshot{made, next.Draft, func() error {
		if err := r.confirm(r.retirementNotice(next)...); err != nil {
			return err
		}
		return next.Finish(ctx, r.into.fillOptions())
	}}, nil
}

func (r *restoreJob) retirementNotice(next *replace.Replacement) []string {
	kept := next.Made.Kept.Revision
	if next.Resumed {
		return []string{fmt.Sprintf("An earlier attempt has retired %s. This finishes its restore of revision %d.", r.source, kept)}
	}
	notice := fmt.Sprintf("The cluster in %s will stop for good, and %s will begin with its revision %d.", r.source, r.into, kept)
	if later := int64(next.LogEnd - kept); later > 0 {
		return []string{notice, fmt.Sprintf("That leaves out %s so far. The old bucket stays readable.", text.Plural(later, "later revision"))}
	}
	return []string{notice, "That leaves out what clients write from now on. The old bucket stays readable."}
}
