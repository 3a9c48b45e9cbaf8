package admission

import (
	"context"
	"encoding/json"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
)

// StoodBy returns what a disk was loaded from while its node stood by. It is zero for any other
// disk, and once the node has taken part in a cluster. Until then the disk holds nothing unique.
func StoodBy(peeked mvcc.Peeked) registry.FollowedLog {
	if peeked.Promised {
		return registry.FollowedLog{}
	}
	return followedLog(peeked)
}

// followedLog returns the name of a disk's history, if that has no cluster's id yet.
func followedLog(peeked mvcc.Peeked) registry.FollowedLog {
	var seen struct {
		registry.ClusterVersion
		registry.StandbyLineage
	}
	if json.Unmarshal(peeked.Lineage, &seen) != nil || seen.ID != "" {
		return registry.FollowedLog{}
	}
	return seen.Followed
}

// CheckStandby admits a data directory to the target of a cutover, if it is unused or has stood by
// there. It returns what the directory was loaded from.
func CheckStandby(ctx context.Context, p Process, c registry.Cutover) (registry.FollowedLog, error) {
	peeked, err := peek(ctx, p.DataDir)
	loaded := StoodBy(peeked)
	switch {
	case err != nil:
		return loaded, err
	case loaded.IsZero() && peeked.Used:
		return loaded, refuse("%s holds the data of a cluster: move it away, or name another data directory", p.DataDir)
	case !loaded.IsZero() && loaded.History != c.FollowedLog().History:
		return loaded, refuseStandbyDisk(p.DataDir)
	}
	return loaded, checkOwner(peeked, p)
}

func refuseStandbyDisk(dir string) error {
	return refuse("%s holds a copy of a followed etcd, which this bucket doesn't continue: check the bucket and its "+
		"prefix; if they are right, move the data directory away", dir)
}
