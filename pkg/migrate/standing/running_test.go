package standing

import (
	"errors"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

func TestCheckLoaded(t *testing.T) {
	done := registry.Cutover{State: registry.CutoverDone, EtcdID: 1, Followed: registry.Followed{Since: time.Unix(1, 0)}}
	pending, otherEtcd := done, done
	pending.State, otherEtcd.EtcdID = registry.CutoverPending, 2
	loaded := registry.Lineage{StandbyLineage: registry.StandbyLineage{Followed: done.FollowedLog()}}
	joined := loaded
	joined.ID = "history"

	const accepted, restarts, mismatch = "accepted", "the node starts again", "a mismatch"
	for _, c := range []struct {
		name    string
		disk    registry.Lineage
		isCache bool
		doc     registry.Document
		want    string
	}{
		{"a disk that never stood by", registry.Lineage{}, false, registry.Document{Kind: registry.KindCluster, Cutover: done}, accepted},
		{"a cache after the hand-over", loaded, true, registry.Document{Kind: registry.KindHandedOver, Cutover: done}, accepted},
		{"a cache in a bucket that was rolled back", loaded, true, registry.Document{Kind: registry.KindCuttingOver, Cutover: pending}, restarts},
		{"a cache in an emptied bucket", loaded, true, registry.Document{}, restarts},
		{"a cache in another cluster", loaded, true, registry.Document{Kind: registry.KindCluster, Cutover: otherEtcd}, restarts},
		{"a promise in its cluster", loaded, false, registry.Document{Kind: registry.KindCluster, Cutover: done}, accepted},
		{"a promise in another cluster", loaded, false, registry.Document{Kind: registry.KindCluster, Cutover: otherEtcd}, mismatch},
		{"a promise in an emptied bucket, which the node judges", loaded, false, registry.Document{}, accepted},
		{"a disk with a history id, which the node judges", joined, false, registry.Document{Kind: registry.KindCluster}, accepted},
	} {
		got := accepted
		if err := CheckLoaded(c.disk, c.isCache, c.doc); errors.As(err, new(*registry.MismatchError)) {
			got = mismatch
		} else if err != nil {
			got = restarts
		}
		testutil.Equal(t, c.name, got, c.want)
	}
}
