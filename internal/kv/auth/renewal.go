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

// A token that is in use lives on. Its own end is signed and can't change, so a record holds the later one, where all
// nodes see it, also after a restart.
const (
	// tokensPrefix, followed by a token without its signature, is the key of such a record. The value is the token's
	// end in Unix seconds, in decimal.
	tokensPrefix = record.AuthPrefix + "tokens/"

	// RenewAfter is how long after it was made or renewed a token is renewed by its next use. A client that logs in
	// for each job causes no write.
	RenewAfter = 10 * time.Minute

	// maxRenewed bounds the renewed tokens of one user, since each change of users copies them all.
	maxRenewed = 10_000
	// maxPruned bounds the records of ended tokens that one renewal deletes.
	maxPruned = 1000
)

var errTooManyTokens = status.Errorf(codes.ResourceExhausted, "netsy: the user has %d renewed tokens already", maxRenewed)

// Renewal returns the request that renews a token, and the name of the token's user. The request is nil if the token
// isn't good, or was made or renewed less than RenewAfter ago.
func (s *State) Renewal(token string, now time.Time) (r *pb.InternalRaftRequest, user string) {
	t, ok := parseToken(token)
	if !ok || !t.renewalDue(s.end(t), now) || !s.head.Enabled || s.owner(token, now) == nil {
		return nil, ""
	}
	return &pb.InternalRaftRequest{Authenticate: &pb.InternalAuthenticateRequest{SimpleToken: token}}, t.user
}

func (t token) renewalDue(end int64, now time.Time) bool {
	return end <= now.Add(t.ttl-t.renewAfter()).Unix()
}

// renewAfter is RenewAfter, in proportion to the token's own lifetime. It is at least the second in which ends are counted.
func (t token) renewAfter() time.Duration { return max(t.ttl/(TokenTTL/RenewAfter), time.Second) }

// RenewalInterval returns how long after it was made or renewed a token is renewed by its next use.
func RenewalInterval(token string) time.Duration {
	t, _ := parseToken(token)
	return t.renewAfter()
}

// Renew returns the records that make a token good for its lifetime from now on, and that delete those of tokens that have
// ended. There are none if Renewal has no request for it: another node may have asked first.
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

// end returns when a token ends, in Unix seconds.
func (s *State) end(t token) int64 { return max(t.until, s.renewed[t.id]) }

func (s *State) applyRenewal(id string, r *record.Record) (err error) {
	if r.Deleted {
		delete(s.renewed, id)
		return nil
	}
	s.renewed[id], err = strconv.ParseInt(string(r.Value), 10, 64)
	return err
}
