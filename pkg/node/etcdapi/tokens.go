package etcdapi

import (
	"context"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// renewalTimeout is the longest that a call waits for the renewal of its token.
	renewalTimeout = 2 * time.Second
	// renewalPause is how long a user's renewals are suspended after a renewal has failed. Otherwise each of the user's
	// serializable reads would wait for a Primary to renew the token, although the read itself needs no Primary.
	renewalPause = 30 * time.Second
)

// lastLogin holds the token that this node last issued to a user. Only the node's memory has it.
type lastLogin struct {
	turn  chan struct{} // semaphore; logins that come together wait for one write
	token string
}

// issueToken returns a token for a user whose password is right in the state checked. A new token takes a write, so the
// user's logins share one for auth.RenewAfter.
func (s *Server) issueToken(ctx context.Context, checked *auth.State, user string) (string, error) {
	entry, _ := s.lastLogins.LoadOrStore(user, &lastLogin{turn: make(chan struct{}, 1)})
	last := entry.(*lastLogin)
	select {
	case last.turn <- struct{}{}:
		defer func() { <-last.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	// A token that was issued for a newer password must not go to a caller who knew only the older one.
	if local := s.users(ctx, false); local.Fresh(last.token, time.Now()) && local.SamePassword(checked, user) {
		return last.token, nil
	}
	token := auth.NewToken(user, time.Now(), s.o.Logins.tokenTTL())
	if err := s.administer(ctx, checked.LoginRequest(user, token)); err != nil {
		return "", err
	}
	last.token = token
	return token, nil
}

// administer sends the node's own request to the Primary.
func (s *Server) administer(ctx context.Context, r *pb.InternalRaftRequest) error {
	_, err := s.onPrimary(auth.WithCaller(ctx, auth.Trusted), func(ctx context.Context, p Primary) (record.Revision, error) {
		return p.Administer(ctx, r)
	})
	return err
}

// useToken renews the caller's token, if any, which takes one write every auth.RenewAfter. If the write fails, the
// token stays valid until it expires, and a later call retries.
func (s *Server) useToken(ctx context.Context) {
	c := auth.CallerOf(ctx)
	if c.Token == "" {
		return
	}
	renewal, user := s.users(ctx, false).Renewal(c.Token, time.Now())
	if renewal == nil {
		return
	}
	if at, ok := s.renewalFailed.Load(user); ok && time.Since(at.(time.Time)) < renewalPause {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, renewalTimeout)
	defer cancel()
	if s.administer(ctx, renewal) != nil {
		s.renewalFailed.Store(user, time.Now())
	}
}

// keepToken renews the caller's token until stop is called. Long-lived calls need it, because they can't present a new
// token.
func (s *Server) keepToken(ctx context.Context) (stop func()) {
	c := auth.CallerOf(ctx)
	if c.Token == "" {
		return func() {}
	}
	interval := auth.RenewalInterval(c.Token) / 2
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for wait.For(ctx, interval) == nil {
			s.useToken(ctx)
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}
