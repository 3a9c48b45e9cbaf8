package identity

import (
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc"
)

// handshakeTimeout bounds a connection's TLS and HTTP/2 handshakes, which take a few round trips. A stopping server
// waits for handshakes in progress, so this also limits how long a silent connection can delay shutdown. gRPC's default
// of 120 s is longer than service managers wait before killing a process.
const handshakeTimeout = 5 * time.Second

// ServerOptions returns the options that secure a gRPC server: mutual TLS suited to the port, and authorization of
// every call against p and this process's cluster. Handshakes time out after 5 s.
func (s *Source) ServerOptions(port Port, p Policy, log hclog.Logger, m *Metrics) ([]grpc.ServerOption, error) {
	auth, err := NewAuthorizer(s.Identity().ClusterID, p, log, m)
	if err != nil {
		return nil, err
	}
	return []grpc.ServerOption{
		grpc.Creds(s.ServerCredentials(port)),
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.ChainUnaryInterceptor(auth.UnaryInterceptor()),
		grpc.ChainStreamInterceptor(auth.StreamInterceptor()),
	}, nil
}
