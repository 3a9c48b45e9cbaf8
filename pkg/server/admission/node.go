package admission

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// duplicateTimeout bounds the wait for a machine that is down. A live node completes a handshake in milliseconds.
const duplicateTimeout = time.Second

// CheckID is the part of Decide that checks whether the node's id is free. It returns Decision.Previous.
func CheckID(ctx context.Context, st objectstore.Store, p Process) (*registry.Node, error) {
	old, err := registry.New(st, p.ClusterID).Node(ctx, p.Node.NodeID)
	if errors.Is(err, registry.ErrNotFound) || (err == nil && old.Gone) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	peeked, err := peek(ctx, p)
	if err != nil {
		return nil, err
	}
	// If the node's own port is already open, the probe may have to time out. That delay is accepted only where a
	// duplicate would overwrite the running node's certificate or key holder. Other duplicates are resolved at run time.
	mustProbe := p.OpensPorts || p.HasKey || p.Trust == registry.TrustBucket
	if mustProbe && firstLive(ctx, p.Prober, duplicateTimeout, []member{nodeMember(old)}) != nil {
		if err := checkNamesake(ctx, st, p, peeked, old); err != nil {
			return nil, err
		}
	}
	// With a CA, addresses change only if they are guessed, and the same disk returns.
	followsMachine := p.GuessedAddress && peeked.Incarnation == old.Incarnation
	if p.Trust == registry.TrustCA && !followsMachine {
		err = old.CheckAddresses(p.Node)
	}
	return &old, err
}

// checkNamesake refuses a node whose id a running node has, unless its disk outranks that node's.
func checkNamesake(ctx context.Context, st objectstore.Store, p Process, disk disklog.Peeked, running registry.Node) error {
	taken := fmt.Sprintf("node %s is already running, and answers at %s", running.NodeID, running.PeerAddress())
	if !HasJoined(disk) {
		return fmt.Errorf("%s: stop it first; or, if two machines have the same host name, "+
			"give this one another --node-id (NETSY_NODE_ID) and a data directory of its own", taken)
	}
	c, err := registry.New(st, p.ClusterID).Cluster(ctx)
	if err != nil && !errors.Is(err, registry.ErrNotFound) {
		return err
	}
	switch self := (registry.NodeRef{NodeID: running.NodeID, Incarnation: disk.Incarnation}); {
	case !c.Outranks(self, running.Ref()):
		return fmt.Errorf("%s: stop it first; or, if two machines have the same host name or a cloned disk, "+
			"give this one another --node-id (NETSY_NODE_ID) and another --data-dir. "+
			"Keep %s, which may hold writes that the cluster lacks", taken, p.DataDir)
	case p.Trust == registry.TrustCA, running.PeerAddress() == p.Node.PeerAddress():
		return fmt.Errorf("%s, but the cluster needs the data in %s: keep it, and stop the other node", taken, p.DataDir)
	}
	return nil
}

// checkAddress refuses a node whose peer address belongs to another running node.
func checkAddress(ctx context.Context, members []member, p Process) error {
	if !p.OpensPorts {
		return nil
	}
	var others []member
	for _, m := range members {
		if m.role == roleNode && m.id != p.Node.NodeID && m.address == p.Node.PeerAddress() {
			others = append(others, m)
		}
	}
	if m := firstLive(ctx, p.Prober, duplicateTimeout, others); m != nil {
		return fmt.Errorf("%s is registered by %s, which answers there: set NETSY_ADVERTISE_PEER", m.address, m.id)
	}
	return nil
}

// checkRemoved refuses a removed member before it creates files in its data directory. kubeadm reset empties that
// directory while the kubelet still restarts the node, and a later kubeadm join requires it to be empty.
func checkRemoved(ctx context.Context, s *bucket.State, p Process) (err error) {
	if p.Node.Member == nil || s.Head() == nil {
		return nil
	}
	reg := registry.New(s.Store(), p.ClusterID)
	var v registry.Membership
	if v.Members, err = reg.Members(ctx); errors.Is(err, registry.ErrNotFound) {
		return nil
	} else if err != nil || !v.Removed(p.Node.NodeID) {
		return err
	}
	if v.Cluster, err = s.Cluster(); err != nil {
		return err
	}
	if v.Nodes, _, err = reg.NewNodeList().Refresh(ctx); err != nil {
		return err
	}
	return v.JoinAs(p.Node)
}
