package backupcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/history/replace"
	"github.com/netsy-io/netsy/pkg/history/restore"
)

// prepared is the result of --prepare.
const prepared = "prepared"

// replacesSource reports whether the flags ask to replace the source's cluster, or to prepare that.
func replacesSource(c *command.Call) (bool, error) {
	flag := "--retire-source"
	switch retires, prepares := c.Bool("retire-source"), c.Bool("prepare"); {
	case retires && prepares:
		return false, command.WrongUse("--prepare comes before --retire-source: run the command with one, and then with the other")
	case prepares:
		flag = "--prepare"
	case !retires:
		return false, nil
	}
	if c.String("out") != "" {
		return false, command.WrongUse("%s needs a bucket for the new cluster: give --into instead of --out", flag)
	}
	if c.Bool("dry-run") {
		return false, command.WrongUse("--dry-run can't try %s: leave out either. --prepare tests both buckets, and retires nothing", flag)
	}
	return true, nil
}

func stepsForOldNodes(ids []string) string {
	return fmt.Sprintf("Nodes of a release before 0.12.0 (%s) don't come back by themselves, and must not start in the new bucket "+
		"before the restore has ended. Only then change their settings, move their data directories aside, and start them.", strings.Join(ids, ", "))
}

// buildReplacement is build for --retire-source and --prepare.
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
	return builtSnapshot{Result: made, draft: next.Draft, oldNodes: next.OldNodes, put: func() error {
		if r.prepare {
			return next.Announce(ctx)
		}
		notice := r.retirementNotice(next)
		if len(next.OldNodes) > 0 {
			notice = append(notice, stepsForOldNodes(next.OldNodes))
		}
		if err := r.confirm(notice...); err != nil {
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
