package clusterview

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// lateDirectory admits everybody, except in its first lookup.
type lateDirectory struct{ asked atomic.Bool }

func (d *lateDirectory) Admit(identity.Identity, *x509.Certificate) (context.Context, error) {
	if !d.asked.Swap(true) {
		return nil, errors.New("the bucket is slow")
	}
	return context.Background(), nil
}

type answeringNode struct{ peerpb.UnimplementedPeerServer }

func (answeringNode) GetNodeState(context.Context, *peerpb.GetNodeStateRequest) (*peerpb.NodeState, error) {
	return &peerpb.NodeState{}, nil
}

func TestNodeThatFindsTheCertificateLateIsAskedAgain(t *testing.T) {
	testutil.RealTime(t)
	source := func(role identity.Role, late bool) *identity.Source {
		dir := new(lateDirectory)
		dir.asked.Store(!late)
		s, err := identity.SelfSigned(identity.Identity{ClusterID: "c", Role: role, Name: "a"}, time.Hour, dir, identity.Options{})
		testutil.Must(t, err)
		return s
	}
	opts, err := source(identity.RolePeer, true).ServerOptions(identity.PeerPort, peer.Policy, nil, nil)
	testutil.Must(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	server := grpc.NewServer(opts...)
	peerpb.RegisterPeerServer(server, answeringNode{})
	var wg sync.WaitGroup
	wg.Go(func() { _ = server.Serve(l) })
	defer wg.Wait()
	defer server.Stop()

	ask := AskBy(peer.Dialer{Source: source(identity.RoleAdmin, false), ClusterID: "c"})
	if _, err := ask(t.Context(), registry.Node{NodeID: "a", PeerURLs: []string{"https://" + l.Addr().String()}}); err != nil {
		t.Errorf("got %v, want the node's answer", err)
	}
}
