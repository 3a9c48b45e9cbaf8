package identity

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// RoleGuest is the role of every caller on a client listener, where etcd's access rules hold and Netsy's roles count
// for nothing. A guest's name is the common name of its certificate if the listener takes those as user names, and
// empty otherwise. No certificate can claim this role.
const RoleGuest Role = "guest"

// Nameless is the name of a guest whose certificate would name it, but has no common name. etcd tells such a caller of
// gRPC from one without a certificate, and its gRPC proxy, whose certificate must have no common name, relies on that.
const Nameless = "(no common name)"

// Listener describes a socket that lets clients in as etcd does. It takes plain text, TLS, or both.
type Listener struct {
	Plain bool
	TLS   *ListenerTLS // nil: it takes no TLS

	// BothSchemes says that the node advertises URLs both with and without TLS. A gRPC client without TLS then dials all
	// of them, and must not get a connection here: it would send a share of its calls to it.
	BothSchemes bool

	// NoGRPC or NoHTTP, if not empty, is the answer to every request of that protocol, and says where to send it.
	NoGRPC, NoHTTP string

	Logger  hclog.Logger // nil: silent
	Metrics *Metrics     // nil: unregistered
}

// Server returns the options for the listener's gRPC server, and the server of its HTTP requests. Each call and each
// request has a guest's identity in its context.
func (l *Listener) Server() ([]grpc.ServerOption, *HTTP) {
	refused := newRefusals(l.Logger, l.Metrics)
	h := &HTTP{decider: l, refused: refused, conns: make(chan net.Conn), drain: httpDrain, stopped: make(chan struct{})}
	creds := &sharedCredentials{TransportCredentials: insecure.NewCredentials(), plain: l.Plain, hangUp: l.BothSchemes, http: h, refused: refused}
	if l.TLS != nil {
		creds.tls = &tls.Config{
			SessionTicketsDisabled: true,
			GetConfigForClient:     func(*tls.ClientHelloInfo) (*tls.Config, error) { return l.TLS.config(), nil },
		}
		creds.anonymous = l.TLS.o.CAFile == ""
	}
	return []grpc.ServerOption{
		grpc.Creds(creds),
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.ChainUnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			ctx, err := l.admit(ctx)
			if err != nil {
				return nil, err
			}
			return next(ctx, req)
		}),
		grpc.ChainStreamInterceptor(func(srv any, ss grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			ctx, err := l.admit(ss.Context())
			if err != nil {
				return err
			}
			return next(srv, &identifiedStream{ServerStream: ss, ctx: ctx})
		}),
	}, h
}

// admit puts the caller's identity into the context of a gRPC call.
func (l *Listener) admit(ctx context.Context) (context.Context, error) {
	if _, ok := FromContext(ctx); ok {
		return ctx, nil // the JSON gateway passes on an HTTP request, with the identity of that request's sender
	}
	if l.NoGRPC != "" {
		return nil, status.Error(codes.FailedPrecondition, "netsy: "+l.NoGRPC)
	}
	var info credentials.TLSInfo
	if p, ok := peer.FromContext(ctx); ok {
		info, _ = p.AuthInfo.(credentials.TLSInfo)
	}
	return context.WithValue(ctx, contextKey{}, l.guest(info.State, Nameless)), nil
}

func (l *Listener) decideTLS(state tls.ConnectionState, _ string) (Identity, error) {
	if l.NoHTTP != "" {
		return Identity{}, errors.New(l.NoHTTP)
	}
	return l.guest(state, ""), nil
}

// guest returns the identity of a caller whose connection has the given state, which is empty for plain text.
// nameless stands in for a common name that is empty.
func (l *Listener) guest(state tls.ConnectionState, nameless string) Identity {
	id := Identity{Role: RoleGuest}
	if len(state.VerifiedChains) > 0 && l.TLS.o.CommonNames {
		id.Name = cmp.Or(state.VerifiedChains[0][0].Subject.CommonName, nameless)
	}
	return id
}

// IsGuest reports whether ctx is that of a request that came in on a client listener.
func IsGuest(ctx context.Context) bool {
	id, _ := FromContext(ctx)
	return id.Role == RoleGuest
}
