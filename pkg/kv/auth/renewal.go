package auth

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/record"
)

// A token is valid while a record holds its hash and a later expiry time. All nodes see that record, and it survives
// restarts. A login writes it, and renewals move the time for as long as the token is in use.
const (
	// tokensPrefix, followed by a token's id, is the key of such a record. The value is the expiry time in decimal Unix
	// seconds.
	tokensPrefix = record.AuthPrefix + "tokens/"

	// RenewAfter is the time since a token's issue or last renewal after which its next use renews it. Until then, a
	// node gives the same token to each login of its user. So a client that logs in for each short job causes few writes.
	RenewAfter = 10 * time.Minute

	// maxRenewed is the number of a user's tokens beyond which none is renewed, because every change to the auth state
	// copies all tokens. Logins are never refused.
	maxRenewed = 10_000
	// maxPrunedBytes limits the ids of the expired tokens that one login or renewal deletes, to about a thousand usual
	// ones. A limit on their number would let long user names make the revision too large, and so refuse every login.
	maxPrunedBytes = 64 << 10
)

var errTooManyTokens = status.Errorf(codes.ResourceExhausted, "netsy: the user already has %d renewed tokens", maxRenewed)

// LoginRequest returns the request that records a NewToken, after CheckPassword has accepted the user's password in s.
func (s *State) LoginRequest(user, token string) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Authenticate: &pb.InternalAuthenticateRequest{Name: user, Password: encode(s.users[user].Password), SimpleToken: token}}
}

// Login returns the records for a LoginRequest. It fails if the password has changed since it was checked.
func (s *State) Login(r *pb.InternalAuthenticateRequest, now time.Time) ([]record.Record, error) {
	t, ok := parseToken(r.SimpleToken)
	id, _ := s.lookUp(t)
	switch {
	case !s.head.Enabled:
		return nil, rpctypes.ErrGRPCAuthNotEnabled
	case !ok, id == "", encode(s.users[t.user].Password) != r.Password:
		return nil, rpctypes.ErrGRPCAuthFailed
	}
	return s.setExpiry(id, t.ttl, now), nil
}

// SamePassword reports whether a user exists in both states, with the same password.
func (s *State) SamePassword(other *State, user string) bool {
	a, b := s.users[user], other.users[user]
	return a != nil && b != nil && bytes.Equal(a.Password, b.Password)
}

// Fresh reports whether a token is valid, and was issued less than RenewAfter ago.
func (s *State) Fresh(token string, now time.Time) bool {
	t, _ := parseToken(token)
	return s.owner(token, now) != nil && !t.renewalDue(t.until, now)
}

// Renewal returns the request that renews a token, and the name of the token's user. The request is nil if the token is
// invalid, or was issued or renewed less than RenewAfter ago.
func (s *State) Renewal(token string, now time.Time) (r *pb.InternalRaftRequest, user string) {
	t, ok := parseToken(token)
	_, expiry := s.lookUp(t)
	if !ok || !s.head.Enabled || now.Unix() >= expiry || !t.renewalDue(expiry, now) {
		return nil, ""
	}
	return &pb.InternalRaftRequest{Authenticate: &pb.InternalAuthenticateRequest{SimpleToken: token}}, t.user
}

func (t token) renewalDue(end int64, now time.Time) bool {
	return end <= now.Add(t.ttl-t.renewAfter()).Unix()
}

// renewAfter returns RenewAfter scaled to the token's lifetime. It is at least a second, the resolution of expiry
// times.
func (t token) renewAfter() time.Duration { return max(t.ttl/(TokenTTL/RenewAfter), time.Second) }

// RenewalInterval returns the time since a token's issue or last renewal after which its next use renews it.
func RenewalInterval(token string) time.Duration {
	t, _ := parseToken(token)
	return t.renewAfter()
}

// Renew returns the records that extend a token to its full lifetime, and that prune expired tokens. It returns none if
// no renewal is due, for example because another node asked first.
func (s *State) Renew(token string, now time.Time) ([]record.Record, error) {
	if r, _ := s.Renewal(token, now); r == nil {
		return nil, nil
	}
	t, _ := parseToken(token)
	others, sameUser := -1, idPrefix(t.user)
	for id, expiry := range s.expiries {
		if expiry > now.Unix() && strings.HasPrefix(id, sameUser) {
			others++
		}
	}
	if others >= maxRenewed {
		return nil, errTooManyTokens
	}
	id, _ := s.lookUp(t)
	return s.setExpiry(id, t.ttl, now), nil
}

// setExpiry returns the records that let the token with this id live for ttl, and that prune expired tokens.
func (s *State) setExpiry(id string, ttl time.Duration, now time.Time) []record.Record {
	var expired []string
	for other, expiry := range s.expiries {
		if other != id && expiry <= now.Unix() {
			expired = append(expired, other)
		}
	}
	slices.Sort(expired)
	c := &change{State: s}
	c.put(tokensPrefix+id, fmt.Append(nil, now.Add(ttl).Unix()))
	size := 0
	for _, other := range expired {
		if size += len(other); size > maxPrunedBytes {
			break
		}
		c.delete(tokensPrefix + other)
	}
	return c.records
}

func (s *State) applyExpiry(id string, r *record.Record) (err error) {
	if r.Deleted {
		delete(s.expiries, id)
		return nil
	}
	s.expiries[id], err = strconv.ParseInt(string(r.Value), 10, 64)
	return err
}
