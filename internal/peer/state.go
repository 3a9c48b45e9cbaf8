package peer

import (
	"context"
	"io"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// NodeDialer is implemented by Dialer, and by the simulated networks of tests.
type NodeDialer interface {
	Dial(ctx context.Context, node registry.NodeRef, address string) (pb.PeerClient, io.Closer, error)
}

// State requests the state of n over a new connection. It returns nil if the request fails, or if another node answers.
func State(ctx context.Context, d NodeDialer, n registry.Node, request *pb.GetNodeStateRequest) *pb.NodeState {
	client, conn, err := d.Dial(ctx, n.Ref(), n.PeerAddress())
	if err != nil {
		return nil
	}
	defer conn.Close()
	s, err := client.GetNodeState(ctx, request)
	if err != nil || s.GetNodeId() != n.NodeID {
		return nil
	}
	return s
}
