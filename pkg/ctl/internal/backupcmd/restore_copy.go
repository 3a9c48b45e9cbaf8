package backupcmd

import (
	"fmt"

	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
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

// missingFromCopy describes the writes that are missing after restoring a whole copy.
func missingFromCopy(marker *backup.Marker, r *RestoreResult) string {
	return fmt.Sprintf("missing: all writes after revision %d, of %s, which is the last that was copied from %s", r.Revision, table.Time(r.Time), marker.Source)
}
