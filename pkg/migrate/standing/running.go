package standing

import (
	"fmt"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

// errHandOverGone stops a node whose cache a follower may contradict, so that its next start checks the cache again.
var errHandOverGone = fmt.Errorf("%s no longer shows the cutover's hand-over", registry.ClusterKey)

// CheckLoaded is the node.SeedCheck for what a node has loaded while it stood by. It takes over from
// Disk.DropStaleCache once the node runs, and has no more to say once the disk has a cluster's history id.
func CheckLoaded(disk registry.Lineage, isCache bool, doc registry.Document) error {
	continuesEtcd := disk.ID == "" && !disk.Followed.IsZero()
	switch {
	case isCache && !disk.Followed.IsHandedOver(doc.Cutover):
		return errHandOverGone
	case continuesEtcd && doc.Kind == registry.KindCluster && disk.Followed != doc.Cutover.FollowedLog():
		return registry.Mismatchf(registry.MismatchOther, "cluster.json doesn't continue the followed etcd")
	}
	return nil
}
