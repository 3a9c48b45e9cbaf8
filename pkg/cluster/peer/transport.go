// Package peer holds the code that clients and servers of the peer port share: connection settings, the access policy,
// and the encoding of refusals. Clients can import it without the code that serves the port.
package peer

import (
	"context"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/netsy-io/netsy/pkg/base/dial"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

const (
	// keepaliveEvery is the interval at which both sides check for dead connections. It is gRPC's minimum for clients.
	// Streams that need faster detection have their own heartbeats.
	keepaliveEvery = 10 * time.Second

	// MaxMessageBytes limits the size of a message on the peer port. The largest messages are answers to forwarded
	// transactions, which may read a range of keys. 64 MiB is more than Kubernetes requests, and small enough to hold
	// twice in memory.
	MaxMessageBytes = 64 << 20

	// Flow-control windows. With gRPC's initial 64 KiB, one batch would take many round trips. The connection's window
	// is larger, so that one stalled stream doesn't block the others.
	streamWindow     = 4 << 20
	connectionWindow = 4 * streamWindow
)

// Dialer connects to nodes' peer ports, and verifies that the server's certificate has the expected node id.
type Dialer struct {
	Source    *identity.Source
	ClusterID string
}

// Dial makes a client for the node at address. It doesn't wait for the connection. See Conn for the use of ctx.
func (d Dialer) Dial(ctx context.Context, n registry.NodeRef, address string) (pb.PeerClient, io.Closer, error) {
	conn, err := destination{d, n.NodeID, address}.connect(ctx)
	if err != nil {
		return nil, nil, err
	}
	return pb.NewPeerClient(conn), conn, nil
}

// Connect is Dial for the other services of the peer port.
func (d Dialer) Connect(nodeID, address string) (*grpc.ClientConn, error) {
	conn, err := destination{d, nodeID, address}.open(context.Background())
	return conn.ClientConn, err
}

func (d destination) open(ctx context.Context) (*Conn, error) {
	want := identity.ExpectNode(d.dialer.ClusterID, d.nodeID)
	conn, err := Open(ctx, d.address, d.dialer.Source.ClientCredentials(want),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: keepaliveEvery, Timeout: keepaliveEvery / 2}),
		grpc.WithInitialWindowSize(streamWindow), grpc.WithInitialConnWindowSize(connectionWindow),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(MaxMessageBytes)))
	conn.lookedUp = d.dialer.IsLookedUp()
	return conn, err
}

// IsLookedUp reports whether a node has to read the bucket before it accepts this dialer. That holds for an admin in a
// cluster without a CA, because each command has a new certificate.
func (d Dialer) IsLookedUp() bool {
	return d.Trust() == registry.TrustBucket && d.Source.Identity().Role == identity.RoleAdmin
}

// Learn looks up the members' names in advance, so that a later Dial needs no name server.
func (Dialer) Learn(members []*pb.Member) {
	for _, m := range members {
		for _, u := range m.PeerUrls {
			dial.Default.Learn(registry.Address(u))
		}
	}
}

// Probe checks whether a process is running at address, even if it has another CA.
func (d Dialer) Probe(ctx context.Context, address string, want identity.Expect) identity.Presence {
	return d.Source.Probe(ctx, address, want)
}

// Trust returns how the dialer authenticates peers: through a CA, or through the bucket.
func (d Dialer) Trust() registry.Trust {
	if d.Source != nil && d.Source.IsSelfSigned() {
		return registry.TrustBucket
	}
	return registry.TrustCA
}

// ServerOptions returns the server settings that match Dialer's.
func ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: keepaliveEvery / 2, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: keepaliveEvery, Timeout: keepaliveEvery / 2}),
		grpc.InitialWindowSize(streamWindow), grpc.InitialConnWindowSize(connectionWindow),
		grpc.MaxRecvMsgSize(MaxMessageBytes),
		grpc.WaitForHandlers(true), // make Stop wait for all handlers
	}
}
