package identity

import (
	"context"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// ServerCredentials wraps ServerTLS for a gRPC server. It logs and counts failed handshakes, which gRPC drops silently.
func (s *Source) ServerCredentials(port Port) credentials.TransportCredentials {
	return &reporting{credentials.NewTLS(s.ServerTLS(port)), newRefusals(s.log, s.metrics), s}
}

// ClientCredentials wraps ClientTLS for a gRPC client. It logs and counts failed handshakes.
func (s *Source) ClientCredentials(want Expect) credentials.TransportCredentials {
	return &reporting{credentials.NewTLS(s.ClientTLS(want)), newRefusals(s.log, s.metrics), s}
}

// Dial returns a client for another process in the cluster. It ignores any proxy set in the environment, which is meant
// for object storage and not for peer traffic.
func Dial(address string, creds credentials.TransportCredentials, opts ...grpc.DialOption) (*grpc.ClientConn, error) {
	opts = append([]grpc.DialOption{grpc.WithTransportCredentials(creds), grpc.WithNoProxy()}, opts...)
	return grpc.NewClient("passthrough:///"+address, opts...)
}

// reporting wraps transport credentials to report failed handshakes.
type reporting struct {
	credentials.TransportCredentials
	refused *refusals
	source  *Source
}

// bind adapts Source.bind to gRPC's AuthInfo.
func (r *reporting) bind(c net.Conn, info credentials.AuthInfo) (credentials.AuthInfo, error) {
	tlsInfo := info.(credentials.TLSInfo) // the credentials are from credentials.NewTLS
	err := r.source.bind(c, &tlsInfo.State)
	return tlsInfo, err
}

func (r *reporting) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c = r.source.revocable(c)
	conn, info, err := r.TransportCredentials.ServerHandshake(c)
	if err == nil {
		info, err = r.bind(c, info)
	}
	if err != nil {
		r.refused.report("server", withAdvice(err), "peer", c.RemoteAddr().String())
	}
	return conn, info, err
}

func (r *reporting) ClientHandshake(ctx context.Context, authority string, c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c = r.source.revocable(c)
	conn, info, err := r.TransportCredentials.ClientHandshake(ctx, authority, c)
	if err == nil {
		info, err = r.bind(c, info)
	}
	if err != nil && ctx.Err() == nil {
		r.refused.report("client", err, "peer", c.RemoteAddr().String())
	}
	return conn, info, err
}

// Clone shares the log rate limiter with the copy, because gRPC clones the credentials for each connection.
func (r *reporting) Clone() credentials.TransportCredentials {
	return &reporting{r.TransportCredentials.Clone(), r.refused, r.source}
}
