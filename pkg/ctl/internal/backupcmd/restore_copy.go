package backupcmd

import (
	"context"
	"fmt"

	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/history/restore"
)

// sourceIsCopy reports whether the chosen bucket holds a copy of another bucket or of an etcd, or is the file of an earlier restore.
func sourceIsCopy(c *command.Call) (bool, error) {
	b, err := c.OpenBucket()
	if err != nil {
		return false, err
	}
	marker, err := backup.ReadMarker(c.Context, b.Store)
	return marker != nil || registry.FollowsEtcd(c.Context, b.Store) || b.IsFile(), err
}

// aboveCopy returns the Past that a jump from a copy must exceed, and warns if the copy is that of a replaced cluster.
func (r *restoreJob) aboveCopy(ctx context.Context) (_ restore.Past, warnings []string, _ error) {
	next, err := backup.ReplacedBy(ctx, r.source)
	if err != nil || next.IsZero() {
		return r.jump.Past, nil, err
	}
	outdated := fmt.Sprintf("this copy has none of the writes to %s: to recover that cluster, restore its own copy", next.To)
	above, err := r.jump.From(0, next)
	if err != nil {
		err = fmt.Errorf("%s. To restore this one all the same: %w", outdated, err)
	}
	return above, []string{outdated}, err
}

// missingFromCopy describes the writes that are missing after restoring a whole copy.
func missingFromCopy(marker *backup.Marker, r *RestoreResult) string {
	return fmt.Sprintf("missing: all writes after revision %d, of %s, which is the last that was copied from %s", r.Revision, table.Time(r.Time), marker.Source)
}
