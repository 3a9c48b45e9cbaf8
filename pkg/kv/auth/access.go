package auth

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sort"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Right is the access that a certificate grants by itself, without a user. The values are part of the peer protocol.
type Right int32

const (
	Nothing       Right = 0
	Keys          Right = 1 // while Auth is off: all keys, and every call that doesn't require Root
	Everything    Right = 2
	UntilEnabled  Right = 3 // Everything while Auth is off, as in etcd
	KeysAndUpkeep Right = 4 // like Keys, in a profile that serves no Auth calls: while Auth is off, also calls that require Root
	firstUnknown  Right = 5
)

// OfClient reports whether r comes from a certificate with the role client.
func (r Right) OfClient() bool { return r == Keys || r == KeysAndUpkeep }

// while returns what r amounts to. Once Auth is on, only an admin has rights without a user.
func (r Right) while(enabled bool) Right {
	switch {
	case r == Everything:
		return Everything
	case enabled, r < Nothing, r >= firstUnknown:
		return Nothing
	case r == UntilEnabled, r == KeysAndUpkeep:
		return Everything
	}
	return r
}

// Caller holds the credentials of a request's sender. The State against which the request runs resolves them to a user
// and permissions.
type Caller struct {
	Token string // from Authenticate; may be empty
	Name  string // the user that the certificate names
	Right Right
}

// Nameless is the Name of a caller whose certificate has no common name.
const Nameless = "\x00"

// Trusted is the caller for requests that need no further checks: internal requests, and those already authorized by
// the client's certificate.
var Trusted = &Caller{Right: Everything}

// anonymous stands in for a missing caller. Like a client without credentials, it has no rights once Auth is on.
var anonymous = &Caller{Right: UntilEnabled}

type callerKey struct{}

// WithCaller returns a context that carries c.
func WithCaller(ctx context.Context, c *Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns the caller of the request that ctx belongs to, never nil.
func CallerOf(ctx context.Context) *Caller {
	c, _ := ctx.Value(callerKey{}).(*Caller)
	return cmp.Or(c, anonymous)
}

// ErrOff is returned while Auth is off for a certificate that grants no rights by itself and only names a user.
var ErrOff = status.Error(codes.PermissionDenied, "netsy: the certificate carries no Netsy identity, and etcd's Auth is off, so its common name can't identify a user")

// ErrForRoot refuses an administrative call by a certificate that only allows the use of keys.
var ErrForRoot = status.Error(codes.PermissionDenied, "netsy: this requires a certificate with role admin, or a user with the role root")

// Access is a caller's permissions in one State. Its methods return etcd's errors.
type Access struct {
	state *State
	user  *authpb.User // if nil, the certificate's Right determines the permissions
	right Right
	err   error // if set, every check fails with it

	unknown bool // the certificate's common name matches no existing user
}

// Access returns c's permissions at the given time.
func (s *State) Access(c *Caller, now time.Time) Access {
	a := Access{state: s, right: c.Right.while(s.head.Enabled)}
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
	case c.Right == UntilEnabled: // etcd treats an unknown common name as a user without roles
		a.user, a.unknown = &authpb.User{Name: []byte(c.Name)}, true
	default:
		a.err = rpctypes.ErrGRPCPermissionDenied
	}
	return a
}

// LacksUser reports whether Auth is on, and no user has the name that a certificate gives.
func (s *State) LacksUser(name string) bool {
	return s.head.Enabled && name != "" && name != Nameless && s.users[name] == nil
}

// Roleless returns the access of a user who has no roles.
func Roleless() Access { return Access{user: &authpb.User{}} }

// Some returns nil if the caller is a user, or has rights from its certificate.
func (a Access) Some() error { return a.err }

// Root returns nil if the caller has root access.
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

// AllKeys returns nil if the caller may use all keys, as root or by its certificate. Such a caller already has access to
// the whole history.
func (a Access) AllKeys() error {
	if a.All() {
		return nil
	}
	return a.Root()
}

func (a Access) isRoot() bool { return a.user != nil && slices.Contains(a.user.Roles, Root) }

// All reports whether the caller may use all keys.
func (a Access) All() bool { return a.err == nil && (a.user == nil || a.isRoot()) }

// User returns the caller's user name, or "" if the caller is not a user.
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
func (a Access) Read(key, end []byte) error { return a.use(authpb.Permission_READ, key, end) }

// Write is like Read, but checks write permission.
func (a Access) Write(key, end []byte) error { return a.use(authpb.Permission_WRITE, key, end) }

func (a Access) use(how authpb.Permission_Type, key, end []byte) error {
	if a.err != nil || a.All() || a.covers(how, key, end) {
		return a.err
	}
	return rpctypes.ErrGRPCPermissionDenied
}

// covers reports whether the user's permissions together cover the range from key to end.
func (a Access) covers(how authpb.Permission_Type, key, end []byte) bool {
	if len(a.user.Roles) == 0 {
		return false
	}
	ranges := a.state.permitted(a.user, how)
	i := sort.Search(len(ranges), func(i int) bool { return ranges[i].Key > string(key) }) - 1
	if i < 0 || !ranges[i].Contains(key) {
		return false
	}
	upTo := ranges[i].End
	return len(end) == 0 || upTo == "" || (!isOpen(end) && string(end) <= upTo)
}

// isOpen reports whether a range_end means no upper bound.
func isOpen(end []byte) bool { return len(end) == 1 && end[0] == 0 }

// validRange reports whether a permission can be given on a range.
func validRange(key, end []byte) bool {
	return len(key) > 0 && (len(end) == 0 || isOpen(end) || bytes.Compare(key, end) < 0)
}
