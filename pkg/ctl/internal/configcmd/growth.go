package configcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl/cost"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
)

// historyAdded describes what the bucket will store if the second record lengthens the retention.
func historyAdded(ctx context.Context, b *command.Bucket, before, after settings.Record) string {
	lengthens := func(path string) bool {
		return settings.Shortens(path, settings.Of(after, path), settings.Of(before, path))
	}
	if !slices.ContainsFunc(config.SharedFields(), lengthens) {
		return ""
	}
	lines := []string{describeGrowth(ctx, b, clusterOf(before).Snapshot, clusterOf(after).Snapshot)}
	if lengthens("snapshot.retention") {
		lines = append(lines, "snapshot.retention keeps every snapshot of that time. "+
			"snapshot.restore_window reaches as far back with fewer.")
	}
	return strings.Join(lines, "\n")
}

// describeGrowth never fails, because the history must be kept even without an estimate.
func describeGrowth(ctx context.Context, b *command.Bucket, before, after config.Snapshot) string {
	recent, err := bucket.ListRecent(ctx, b.Store)
	was, known := cost.Foresee(recent, before, time.Now())
	if err != nil || !known {
		return "The bucket will store more. There is no estimate, because the rate of writes is unknown."
	}
	will, _ := cost.Foresee(recent, after, time.Now())
	return fmt.Sprintf("With writes as in the last %s, the bucket will store about %s instead of %s: %s and the log.",
		text.Age(will.Observed), text.Size(will.Bytes), text.Size(was.Bytes), text.Plural(will.Snapshots, "snapshot"))
}
