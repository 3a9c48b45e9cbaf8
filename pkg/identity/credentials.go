package identity

import (
	"context"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// ServerCredentials are ServerTLS for a gRPC server, with refused handshakes
// logged and counted (gRPC itself drops them silently).
func (s *Source) ServerCredentials(port Port) credentials.TransportCredentials {
	return &reporting{credentials.NewTLS(s.ServerTLS(port)), newRefusals(s.log, s.metrics), s}
}

// ClientCredentials are ClientTLS for a gRPC client, with refused servers logged
// and counted.
func (s *Source) ClientCredentials(want Expect) credentials.TransportCredentials {
	return &reporting{credentials.NewTLS(s.ClientTLS(want)), newRefusals(s.log, s.metrics), s}
}

// Dial makes a client of another process of the cluster. It connects directly: a proxy that
// the environment names is the way to object storage, and gRPC would send peers there, too.
func Dial(address string, creds credentials.TransportCredentials, opts ...grpc.DialOption) (*grpc.ClientConn, error) {
	opts = append([]grpc.DialOption{grpc.WithTransportCredentials(creds), grpc.WithNoProxy()}, opts...)
	return grpc.NewClient("passthrough:///"+address, opts...)
}

// reporting adds reports of failed handshakes to other credentials.
type reporting struct {
	credentials.TransportCredentials
	refused *refusals
	source  *Source
}

// bind is Source.bind for gRPC's description of a connection.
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
		r.refused.report("server", withCure(err), "peer", c.RemoteAddr().String())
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

// Clone is called by gRPC for each connection it sets up; the limit on logging
// must outlive them, so it is shared.
func (r *reporting) Clone() credentials.TransportCredentials {
	return &reporting{r.TransportCredentials.Clone(), r.refused, r.source}
}
