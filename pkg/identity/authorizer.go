package identity

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

var (
	errNotInPolicy = errors.New("no role may call this method")
	errNotVerified = errors.New("the connection has no verified client certificate")
)

// Authorizer authorizes gRPC calls by the caller's identity. The caller must belong to the same cluster and have a role
// that the policy allows for the method. Other callers get PERMISSION_DENIED with the reason. It is safe for concurrent
// use.
type Authorizer struct {
	clusterID string
	policy    Policy
	refused   *refusals
}

// NewAuthorizer returns an Authorizer. log and m may be nil to disable logging and metrics.
func NewAuthorizer(clusterID string, p Policy, log hclog.Logger, m *Metrics) (*Authorizer, error) {
	if err := ValidateName(clusterID); err != nil {
		return nil, fmt.Errorf("identity: cluster id %w", err)
	}
	if err := p.Validate(); err != nil {
		return nil, err
	}
	return &Authorizer{clusterID: clusterID, policy: p, refused: newRefusals(log, m)}, nil
}

// UnaryInterceptor returns an interceptor that authorizes unary calls.
func (a *Authorizer) UnaryInterceptor() grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		ctx, err := a.admit(ctx, info.FullMethod)
		if err != nil {
			return nil, err
		}
		resp, err := next(ctx, req)
		return resp, a.refusedBy(ctx, info.FullMethod, err)
	}
}

// StreamInterceptor returns an interceptor that authorizes each stream once, when it opens.
func (a *Authorizer) StreamInterceptor() grpc.StreamServerInterceptor {
	return func(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
		ctx, err := a.admit(ss.Context(), info.FullMethod)
		if err != nil {
			return err
		}
		return a.refusedBy(ctx, info.FullMethod, next(srv, &identifiedStream{ServerStream: ss, ctx: ctx}))
	}
}

type identifiedStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s *identifiedStream) Context() context.Context { return s.ctx }

// admit authorizes one call, and adds the caller's identity to the context.
func (a *Authorizer) admit(ctx context.Context, method string) (context.Context, error) {
	id, err := a.decide(ctx, method)
	if err != nil {
		return nil, a.deny(ctx, method, err)
	}
	return context.WithValue(ctx, contextKey{}, id), nil
}

func (a *Authorizer) decide(ctx context.Context, method string) (Identity, error) {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return Identity{}, errNotVerified
	}
	info, ok := p.AuthInfo.(credentials.TLSInfo)
	if !ok {
		return Identity{}, errNotVerified
	}
	return a.decideTLS(info.State, method)
}

func (a *Authorizer) decideTLS(state tls.ConnectionState, method string) (Identity, error) {
	cert, err := verified(state)
	if err != nil {
		return Identity{}, err
	}
	roles, ok := a.policy.Allowed(method)
	if slices.Contains(roles, RoleUser) && !claims(cert) {
		return Identity{Role: RoleUser, Name: cert.Subject.CommonName}, nil
	}
	id, err := FromCertificate(cert)
	switch {
	case err != nil:
		return Identity{}, err
	case !ok:
		return Identity{}, errNotInPolicy
	}
	return id, Expect{ClusterID: a.clusterID, Roles: roles}.Check(id)
}

// refusedBy inspects a handler's error. If the error wraps ErrNoIdentity or ErrWrongRole, it is reported in the same
// way as the Authorizer's own denials.
func (a *Authorizer) refusedBy(ctx context.Context, method string, err error) error {
	if errors.Is(err, ErrNoIdentity) || errors.Is(err, ErrWrongRole) {
		return a.deny(ctx, method, err)
	}
	return err
}

func (a *Authorizer) deny(ctx context.Context, method string, err error) error {
	a.refused.report("server", err, "method", method, "peer", addrOf(ctx))
	return status.Errorf(codes.PermissionDenied, "netsy: %s: %v", method, err)
}

type contextKey struct{}

// FromContext returns the caller's identity inside a handler that an Authorizer
// admitted.
func FromContext(ctx context.Context) (Identity, bool) {
	id, ok := ctx.Value(contextKey{}).(Identity)
	return id, ok
}

// verified returns the caller's certificate. It uses VerifiedChains because PeerCertificates is set even if the
// handshake verified nothing.
func verified(state tls.ConnectionState) (*x509.Certificate, error) {
	if len(state.VerifiedChains) == 0 || len(state.VerifiedChains[0]) == 0 {
		return nil, errNotVerified
	}
	return state.VerifiedChains[0][0], nil
}

func addrOf(ctx context.Context) string {
	if p, ok := peer.FromContext(ctx); ok && p.Addr != nil {
		return p.Addr.String()
	}
	return "unknown"
}
