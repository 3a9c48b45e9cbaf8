package auth

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Right is what a certificate allows by itself, without any user. The numbers travel between nodes.
type Right int32

const (
	Nothing      Right = 0
	Keys         Right = 1 // and all else that isn't kept for Root
	Everything   Right = 2
	UntilEnabled Right = 3 // Everything while users aren't in force, then Nothing: etcd's own rule
	firstUnknown Right = 4
)

// Caller holds what the receiving node knows about the sender of a request. The state that answers the request decides
// which user that is, and what the user may do.
type Caller struct {
	Token string // as Authenticate gave it out; empty: there is none
	Name  string // of a user, by the common name of a certificate
	Right Right
}

// Nameless is the Name of a caller whose certificate has no common name.
const Nameless = "\x00"

// Trusted is the caller of a request that needs no further check: Netsy's own, or that of a client whose certificate has
// already been found to allow it.
var Trusted = &Caller{Right: Everything}

// anonymous stands in for a missing caller. Like a client without credentials, it has no rights once Auth is on.
var anonymous = &Caller{Right: UntilEnabled}

type callerKey struct{}

// WithCaller returns a context for requests of c.
func WithCaller(ctx context.Context, c *Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns the caller of the request that ctx belongs to, never nil.
func CallerOf(ctx context.Context) *Caller {
	c, _ := ctx.Value(callerKey{}).(*Caller)
	return cmp.Or(c, anonymous)
}

// ErrOff refuses a certificate that could only name a user, while Auth is off.
var ErrOff = status.Error(codes.PermissionDenied, "netsy: the certificate carries no Netsy identity, and etcd's Auth is off, by which its common name could be a user")

// ErrForRoot refuses an administrative call by a certificate that only allows the use of keys.
var ErrForRoot = status.Error(codes.PermissionDenied, "netsy: this is for certificates of role admin, and for users with the role root")

// Access is what a caller may do by one state. Its errors are etcd's.
type Access struct {
	state *State
	user  *authpb.User // nil: right counts
	right Right
	err   error // of every request

	unknown bool // user is only the common name of a certificate: there is no such user
}

// Access returns what c may do at a time.
func (s *State) Access(c *Caller, now time.Time) Access {
	a := Access{state: s, right: c.Right}
	switch {
	case c.Right < Nothing || c.Right >= firstUnknown:
		a.right = Nothing
	case c.Right == UntilEnabled && !s.head.Enabled:
		a.right = Everything
	case c.Right == UntilEnabled:
		a.right = Nothing
	}
	switch {
	case !s.head.Enabled:
		if a.right == Nothing {
			a.err = ErrOff
		}
	case c.Token != "":
		if a.user = s.owner(c.Token, now); a.user == nil {
			a.err = rpctypes.ErrGRPCInvalidAuthToken
		}
	case a.right != Nothing:
	case c.Name == "":
		a.err = rpctypes.ErrGRPCUserEmpty
	case s.users[c.Name] != nil && c.Name != Nameless:
		a.user = s.users[c.Name]
	case c.Right == UntilEnabled: // etcd treats a common name that is no user's as a user without roles
		a.user, a.unknown = &authpb.User{Name: []byte(c.Name)}, true
	default:
		a.err = rpctypes.ErrGRPCPermissionDenied
	}
	return a
}

// Roleless returns the access of a user who has no roles.
func Roleless() Access { return Access{user: &authpb.User{}} }

// Some returns nil if the caller is a user, or may do something without being one.
func (a Access) Some() error { return a.err }

// Root returns nil if the caller may do what is kept for Root.
func (a Access) Root() error {
	switch {
	case a.err != nil:
		return a.err
	case a.user == nil && a.right == Everything, a.isRoot():
		return nil
	case a.user == nil:
		return ErrForRoot
	case a.unknown && a.Is(Nameless):
		return rpctypes.ErrGRPCUserEmpty
	case a.unknown:
		return rpctypes.ErrGRPCUserNotFound
	}
	return rpctypes.ErrGRPCPermissionDenied
}

func (a Access) isRoot() bool { return a.user != nil && slices.Contains(a.user.Roles, Root) }

// All reports whether the caller may use all keys.
func (a Access) All() bool { return a.err == nil && (a.user == nil || a.isRoot()) }

// User returns the name of the user who the caller is; empty: none.
func (a Access) User() string {
	if a.user == nil {
		return ""
	}
	return string(a.user.Name)
}

// Is reports whether the caller is the named user.
func (a Access) Is(user string) bool { return a.user != nil && string(a.user.Name) == user }

// Has reports whether the caller is a user with the named role.
func (a Access) Has(role string) bool { return a.user != nil && slices.Contains(a.user.Roles, role) }

// Read returns nil if the caller may read a key, or the range that a request's key and range_end select.
func (a Access) Read(key, end []byte) error { return a.use(authpb.READ, key, end) }

// Write is Read for puts and deletes.
func (a Access) Write(key, end []byte) error { return a.use(authpb.WRITE, key, end) }

func (a Access) use(how authpb.Permission_Type, key, end []byte) error {
	if a.err != nil || a.All() || a.covers(how, key, end) {
		return a.err
	}
	return rpctypes.ErrGRPCPermissionDenied
}

// covers reports whether the user's permissions together leave nothing out from key to end. Beginning at key, it goes
// on from where the permission ends that leads furthest.
func (a Access) covers(how authpb.Permission_Type, key, end []byte) bool {
	for at := key; ; {
		next, open, ok := a.reach(how, at)
		switch {
		case !ok:
			return false
		case len(end) == 0, open:
			return true
		case !isOpen(end) && bytes.Compare(next, end) >= 0:
			return true
		}
		at = next
	}
}

// reach finds how far permissions that hold at a key lead: up to next, which is beyond at, or to the end of all keys.
func (a Access) reach(how authpb.Permission_Type, at []byte) (next []byte, open, ok bool) {
	for _, role := range a.user.Roles {
		r := a.state.roles[role]
		if r == nil {
			continue
		}
		for _, p := range r.KeyPermission {
			if p.PermType != how && p.PermType != authpb.READWRITE || bytes.Compare(p.Key, at) > 0 {
				continue
			}
			end := p.RangeEnd
			switch {
			case isOpen(end):
				return nil, true, true
			case len(end) == 0 && !bytes.Equal(p.Key, at):
				continue
			case len(end) == 0:
				end = append(slices.Clone(at), 0) // the next key there can be
			}
			if bytes.Compare(end, at) > 0 && bytes.Compare(end, next) > 0 {
				next, ok = end, true
			}
		}
	}
	return next, false, ok
}

// isOpen reports whether a range_end stands for the end of all keys.
func isOpen(end []byte) bool { return len(end) == 1 && end[0] == 0 }

// validRange reports whether a permission can be given on a range.
func validRange(key, end []byte) bool {
	return len(key) > 0 && (len(end) == 0 || isOpen(end) || bytes.Compare(key, end) < 0)
}
