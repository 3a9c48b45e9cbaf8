package backupcmd

import (
	"context"
	"fmt"

	"github.com/netsy-io/netsy/internal/bucket/backup"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/internal/ctl/table"
	"github.com/netsy-io/netsy/internal/ctl/target"
	"github.com/netsy-io/netsy/internal/history/restore"
)

// sourceIsCopy reports whether the chosen bucket holds a copy of another bucket or of an etcd, or is the file of an earlier restore.
func sourceIsCopy(c *command.Call) (bool, error) {
	b, err := c.OpenBucket()
	if err != nil {
		return false, err
	}
	marker, err := backup.ReadMarker(c.Context, b.Store)
	return marker != nil || registry.FollowsEtcd(c.Context, b.Store) || target.IsSnapshotFile(b.Settings.Storage.Open()), err
}

// fromCopy returns the source's copy marker, or nil if the source is not a copy. Clients may have seen revisions that
// the copy lacks, so restoring from a copy makes revisions jump by default, even if it has no Kubernetes keys.
func (r *restoreJob) fromCopy(ctx context.Context) (*backup.Marker, error) {
	marker, err := backup.ReadMarker(ctx, r.source)
	if marker != nil && r.jump.When == restore.JumpIfKubernetes {
		r.jump.When = restore.JumpAlways
	}
	return marker, err
}

// missingFromCopy describes the writes that are missing after restoring a whole copy.
func missingFromCopy(marker *backup.Marker, r *RestoreResult) string {
	return fmt.Sprintf("missing: all writes after revision %d, of %s, which is the last that was copied from %s", r.Revision, table.Time(r.Time), marker.Source)
}
