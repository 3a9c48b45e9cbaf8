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

// RoleGuest is the role of every caller on a client listener, where etcd's access rules apply instead of Netsy's roles.
// A guest's name is its certificate's common name if the listener uses those as user names, and empty otherwise. No
// certificate can claim this role.
const RoleGuest Role = "guest"

// Nameless is a guest's name if the listener uses common names but the certificate has none. etcd distinguishes such a
// gRPC caller from one without a certificate. Its gRPC proxy, whose certificate must have no common name, relies on
// this.
const Nameless = "(no common name)"

// Listener describes a socket that authenticates clients as etcd does. It accepts plain text, TLS, or both.
type Listener struct {
	Plain bool
	TLS   *ListenerTLS // nil disables TLS

	// OwnAccount restricts a plain-text listener on the loopback address to root and the process's own account. Only Linux
	// tells who owns a client's socket, so it has no effect elsewhere.
	OwnAccount bool

	// BothSchemes indicates that the node advertises both http and https URLs. A plain-text gRPC client then dials all
	// of them, so a TLS-only listener must drop its connection, or the client would send some of its calls there.
	BothSchemes bool

	// NoGRPC and NoHTTP, if not empty, disable that protocol. The text is the error returned for every request, and
	// should explain where to send it instead.
	NoGRPC, NoHTTP string

	Logger  hclog.Logger // nil disables logging
	Metrics *Metrics     // nil disables metrics
}

// Server returns the options for the listener's gRPC server, and a server for its HTTP requests. The context of every
// call and request carries a guest identity.
func (l *Listener) Server() ([]grpc.ServerOption, *HTTP) {
	refused := newRefusals(l.Logger, l.Metrics)
	h := &HTTP{decider: l, refused: refused, conns: make(chan net.Conn), drain: httpDrain, stopped: make(chan struct{})}
	creds := &sharedCredentials{TransportCredentials: insecure.NewCredentials(), plain: l.Plain, hangUp: l.BothSchemes, ownAccount: l.OwnAccount,
		http: h, refused: refused}
	if l.TLS != nil {
		creds.tls = &tls.Config{
			SessionTicketsDisabled: true,
			GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
				noteHello(hello)
				return l.TLS.config(), nil
			},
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
		return ctx, nil // the JSON gateway forwards HTTP requests with their sender's identity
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

// guest returns the identity of a caller with the given TLS state, which is empty for a plain-text connection. The
// second argument is the name to use if the certificate has no common name.
func (l *Listener) guest(state tls.ConnectionState, nameless string) Identity {
	id := Identity{Role: RoleGuest}
	if len(state.VerifiedChains) > 0 && l.TLS.o.CommonNames {
		id.Name = cmp.Or(state.VerifiedChains[0][0].Subject.CommonName, nameless)
	}
	return id
}

// IsGuest reports whether ctx belongs to a request received on a client listener.
func IsGuest(ctx context.Context) bool {
	id, _ := FromContext(ctx)
	return id.Role == RoleGuest
}
