package etcdapi

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
)

// admit authorizes a call, and returns the context for its handler.
func (s *Server) admit(ctx context.Context, who rule) (context.Context, error) {
	c := s.caller(ctx)
	if c == auth.Trusted {
		return auth.WithCaller(ctx, c), nil
	}
	if err := c.Check(); err != nil {
		return nil, err
	}
	if err := s.allowed(ctx, c, who); err != nil {
		return nil, err
	}
	ctx = auth.WithCaller(ctx, c)
	s.useToken(ctx)
	return ctx, nil
}

// caller identifies the sender of a request. Every request of every listener, by gRPC or by the gateway, gets its caller
// here. A client's certificate names its user at every port, in both profiles.
func (s *Server) caller(ctx context.Context) *auth.Caller {
	id, ok := identity.FromContext(ctx)
	if id.Role == identity.RoleGuest {
		if id.Name == identity.Nameless {
			id.Name = auth.Nameless
		}
		return &auth.Caller{Token: tokenIn(ctx), Name: id.Name, Right: auth.UntilEnabled}
	}
	switch {
	case !ok:
		return auth.Trusted // without an Authorizer, the embedding program controls access
	case s.o.Profile != ProfileEtcd && id.Role == identity.RoleClient:
		return &auth.Caller{Name: id.Name, Right: auth.KeysAndUpkeep}
	case s.o.Profile != ProfileEtcd:
		return auth.Trusted // the Policy admits no other role than admin
	}
	c := &auth.Caller{Token: tokenIn(ctx)}
	switch id.Role {
	case identity.RoleAdmin:
		c.Right = auth.Everything
		if s.o.LikeEtcd {
			c.Right = auth.UntilEnabled
		} else if c.Token == "" {
			return auth.Trusted
		}
	case identity.RoleClient:
		c.Name, c.Right = id.Name, auth.Keys
	case identity.RoleUser:
		c.Name = id.Name
	}
	return c
}

// tokenIn returns the token that came with a call, by gRPC or by the JSON gateway.
func tokenIn(ctx context.Context) string {
	for _, name := range []string{rpctypes.TokenFieldNameGRPC, rpctypes.TokenFieldNameSwagger} {
		if v := metadata.ValueFromIncomingContext(ctx, name); len(v) > 0 {
			return strings.TrimPrefix(v[0], "Bearer ")
		}
	}
	return ""
}

// allowed checks c's access with the given rule. If the check fails on the local copy, it is repeated on the latest
// state, so that a stale copy never causes a refusal.
func (s *Server) allowed(ctx context.Context, c *auth.Caller, may func(auth.Access) error) error {
	local := s.o.Backend.Store().Snapshot()
	access := accessTo(local, c)
	err := may(access)
	endsWithAuth := c.Right == auth.UntilEnabled || c.Right.OfClient()
	if err == nil && endsWithAuth && !local.Auth().Enabled() && may(auth.Roleless()) != nil {
		return s.allowedByLatest(ctx, c, may)
	}
	// The local copy may lack the record of a token that another node has just issued.
	unknownToken := errors.Is(access.Some(), rpctypes.ErrGRPCInvalidAuthToken)
	if err == nil && !unknownToken {
		return nil
	}
	sn, readErr := s.snapshot(ctx, false)
	if readErr != nil {
		return toStatus(ctx, readErr)
	}
	switch err = may(accessTo(sn, c)); {
	case errors.Is(err, auth.ErrOff):
		return fmt.Errorf("%w, and no user by its common name, since etcd's Auth is off", identity.ErrNoIdentity)
	case errors.Is(err, auth.ErrForRoot):
		return fmt.Errorf("%w: this requires role admin, or a user with the role root", identity.ErrWrongRole)
	}
	return err
}

// latestTimeout is how long allowedByLatest waits for the Primary.
const latestTimeout = 2 * time.Second

// allowedByLatest authorizes a root-only call that the local copy allows only because Auth is off. That copy may be
// empty, or may predate the change that enabled Auth, so the check uses the Primary's state. Without a Primary it falls
// back to a non-empty local copy, because operators need snapshots most when the cluster is down.
func (s *Server) allowedByLatest(ctx context.Context, c *auth.Caller, may func(auth.Access) error) error {
	brief, cancel := context.WithTimeout(ctx, latestTimeout)
	defer cancel()
	sn, err := s.snapshot(brief, false)
	if err != nil {
		sn, err = s.snapshot(ctx, true)
	}
	if err != nil {
		return toStatus(ctx, err)
	}
	return may(accessTo(sn, c))
}

func accessTo(sn *keyspace.Snapshot, c *auth.Caller) auth.Access {
	return sn.Auth().Access(c, time.Now())
}

func identified(a auth.Access) error {
	if err := a.Some(); errors.Is(err, auth.ErrOff) {
		return err
	}
	return nil
}

// reader returns a function that checks whether the caller of ctx may read a range in a state. The function repeats the
// check only if users or roles have changed since its last call.
func (s *Server) reader(ctx context.Context, key, end []byte) func(*keyspace.Snapshot) error {
	c := auth.CallerOf(ctx)
	if c == auth.Trusted {
		return func(*keyspace.Snapshot) error { return nil }
	}
	var authorized *auth.State
	return func(sn *keyspace.Snapshot) error {
		if sn.Auth() == authorized {
			return nil
		}
		authorized = sn.Auth()
		return accessTo(sn, c).Read(key, end)
	}
}

// users returns the auth state. If the argument current is true, it asks the Primary, and falls back to the local copy
// if that request fails.
func (s *Server) users(ctx context.Context, current bool) *auth.State {
	if current {
		if sn, err := s.snapshot(ctx, false); err == nil {
			return sn.Auth()
		}
	}
	return s.o.Backend.Store().Snapshot().Auth()
}

// noteRefusal remembers a certificate that was refused because it names no user, for netsyctl status.
func (s *Server) noteRefusal(ctx context.Context, err error) {
	if s.o.Clients == nil || status.Code(err) != codes.PermissionDenied {
		return
	}
	if c := s.caller(ctx); c.Token == "" && s.users(ctx, false).LacksUser(c.Name) {
		s.o.Clients.LackedUser(c.Name)
	}
}
