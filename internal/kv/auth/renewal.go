package auth

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/record"
)

// A token stays valid while it is in use. Its signed expiry time can't change, so the extended time is stored in a
// record, which all nodes see and which survives restarts.
const (
	// tokensPrefix, followed by a token without its signature, is the key of such a record. The value is the expiry
	// time in decimal Unix seconds.
	tokensPrefix = record.AuthPrefix + "tokens/"

	// RenewAfter is the time since a token's issue or last renewal after which its next use renews it. So a client that
	// logs in for each short job causes no writes.
	RenewAfter = 10 * time.Minute

	// maxRenewed limits the number of renewed tokens per user, because every change to the auth state copies all
	// renewed tokens.
	maxRenewed = 10_000
	// maxPruned limits the records of expired tokens that one renewal deletes.
	maxPruned = 1000
)

var errTooManyTokens = status.Errorf(codes.ResourceExhausted, "netsy: the user already has %d renewed tokens", maxRenewed)

// Renewal returns the request that renews a token, and the name of the token's user. The request is nil if the token is
// invalid, or was issued or renewed less than RenewAfter ago.
func (s *State) Renewal(token string, now time.Time) (r *pb.InternalRaftRequest, user string) {
	t, ok := parseToken(token)
	if !ok || !t.renewalDue(s.expiry(t), now) || !s.head.Enabled || s.owner(token, now) == nil {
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
	var ended []string
	others, sameUser := 0, encode([]byte(t.user))+"."
	for id, end := range s.renewed {
		switch {
		case id == t.id:
		case end <= now.Unix():
			ended = append(ended, id)
		case strings.HasPrefix(id, sameUser):
			others++
		}
	}
	if others >= maxRenewed {
		return nil, errTooManyTokens
	}
	c := &change{State: s}
	c.put(tokensPrefix+t.id, fmt.Append(nil, now.Add(t.ttl).Unix()))
	slices.Sort(ended)
	for _, id := range ended[:min(len(ended), maxPruned)] {
		c.delete(tokensPrefix + id)
	}
	return c.records, nil
}

// expiry returns when a token expires, in Unix seconds.
func (s *State) expiry(t token) int64 { return max(t.until, s.renewed[t.id]) }

func (s *State) applyRenewal(id string, r *record.Record) (err error) {
	if r.Deleted {
		delete(s.renewed, id)
		return nil
	}
	s.renewed[id], err = strconv.ParseInt(string(r.Value), 10, 64)
	return err
}
