package past

import (
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/internal/base/advice"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// OnNodesOnly warns that acknowledged writes may not have reached the bucket, and so may be missing from a result built
// from the log. The cluster document c must have been read before the log. The last argument is the verb with which the
// warning tells the user to repeat the operation.
func OnNodesOnly(t advice.Target, c registry.Cluster, again string) (warnings []string) {
	if c.Durability.Mode != registry.ModeQuorum {
		return nil
	}
	if l := c.Durability.Alone(); l != nil {
		return []string{fmt.Sprintf("%s acknowledges from its own disk: writes from the last %v may not be in the bucket, and are left out; if it is running, stop it and %s again", l.Node.NodeID, l.Window, again)}
	}
	return []string{"the cluster acknowledges on a quorum of nodes: data written in the last few seconds may not be in the bucket, " +
		"and is left out; if nodes are running, run " +
		t.Netsyctl("cluster", "step-down") + ", which uploads it, and " + again + " again"}
}

// WarnIfUnproven warns if a master key is given for a bucket without a usable keyring. Unencrypted files are rejected
// only if there is a keyring, so an attacker who replaced the files would also remove it.
func WarnIfUnproven(c *command.Call, st objectstore.Store) {
	if c.Target.MasterKey() == "" {
		return
	}
	if _, err := keyring.Of(c.Context, st); errors.Is(err, keyring.ErrNoKeyring) || errors.Is(err, keyring.ErrDamaged) {
		fmt.Fprintf(c.Stderr, "warning: a master key is given, but it proves nothing about the plain files in %s: %v\n", st, err)
	}
}
