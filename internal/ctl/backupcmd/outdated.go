package backupcmd

import (
	"fmt"

	"github.com/netsy-io/netsy/internal/bucket/registry"
)

// outdatedWarnings returns what the reader of a bucket that belongs to etcd must know. It is no
// refusal, because the copy may be all that is left of etcd.
func outdatedWarnings(doc registry.Document) []string {
	if !doc.BelongsToEtcd() {
		return nil
	}
	if doc.Cutover.Follows() {
		return []string{"the bucket follows an etcd: it may lack the last seconds of writes and the leases without keys, " +
			"and its users and roles are as old as the follower's last snapshot of etcd"}
	}
	return []string{fmt.Sprintf("the cutover from etcd is %s, so etcd may have later writes than this copy: "+
		"use it only if etcd's disks are lost; to return to etcd, run the import with --abort", doc.Cutover.State)}
}
