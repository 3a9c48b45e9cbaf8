package admission

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Initial is what etcd's --initial-cluster flags say of a node's cluster. As in etcd, they count only for a node without data.
type Initial struct {
	Existing  bool   // the node must not begin a cluster
	TokenHash string // of --initial-cluster-token; empty: none was given
	Peers     []Peer // the other members
}

// Peer is a member that --initial-cluster names.
type Peer struct{ Name, Address string }

// ErrPeersElsewhere means that named members run, and that the bucket knows none of them. It may pass: they may be
// about to register, or be members of etcd that are about to be stopped.
var ErrPeersElsewhere = errors.New("the other members don't use this bucket")

// CheckInitial compares a new node's bucket with its flags, and only reads. live are the peers that answered before the call.
func CheckInitial(ctx context.Context, st objectstore.Store, clusterID string, in Initial, live []Peer) error {
	if in.Existing {
		found, err := bucket.HoldsAny(ctx, st, registry.ClusterKey, objectlog.SnapshotPrefix, bucket.BootstrapKey)
		if err != nil {
			return err
		}
		if !found {
			return fmt.Errorf("--initial-cluster-state is existing, but %s holds no cluster: set NETSY_BUCKET to the other members' bucket, "+
				"or begin a cluster with --initial-cluster-state=new", st)
		}
	}
	list := registry.New(st, clusterID).NewNodeList()
	nodes, _, err := list.Refresh(ctx)
	if err != nil {
		return err
	}
	switch nodes = append(nodes, list.Gone()...); {
	case !in.Existing && otherToken(nodes, in.TokenHash):
		return &RefusedError{fmt.Sprintf("the cluster in %s has another --initial-cluster-token. For a new cluster, name another prefix "+
			"in NETSY_BUCKET; to join this one, give its token or --initial-cluster-state=existing", st)}
	case elsewhere(nodes, live):
		return fmt.Errorf("%w: %s of --initial-cluster answers at %s, and %s doesn't know it. If it runs Netsy, give all members the same "+
			"NETSY_BUCKET. If it runs etcd, import its data and stop it (docs/replace-etcd.md). If it is no member, correct --initial-cluster",
			ErrPeersElsewhere, live[0].Name, live[0].Address, st)
	}
	return nil
}

// otherToken reports whether some nodes have a token, and none has this one.
func otherToken(nodes []registry.Node, hash string) bool {
	var known []string
	for _, n := range nodes {
		if n.Member != nil && n.Member.TokenHash != "" {
			known = append(known, n.Member.TokenHash)
		}
	}
	return hash != "" && len(known) > 0 && !slices.Contains(known, hash)
}

// elsewhere reports whether some peers live, and none of them is among the nodes. One known peer is enough, so that a
// member with a mistyped bucket doesn't keep others from joining. A name counts too, because an address has many spellings.
func elsewhere(nodes []registry.Node, live []Peer) bool {
	known := map[string]bool{}
	for _, n := range nodes {
		known[n.PeerAddress()] = true
		if n.Member != nil {
			known[n.Member.Name] = true
		}
	}
	return len(live) > 0 && !slices.ContainsFunc(live, func(p Peer) bool { return known[p.Address] || known[p.Name] })
}
