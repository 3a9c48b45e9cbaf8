package etcdapi

import (
	"context"
	"sync"
	"time"

	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/kv/auth"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// renewalTimeout is the longest that a call waits for the renewal of its token.
	renewalTimeout = 2 * time.Second
	// renewalPause is how long a user's renewals are suspended after a renewal has failed. Otherwise each of the user's
	// serializable reads would wait for a Primary to renew the token, although the read itself needs no Primary.
	renewalPause = 30 * time.Second
)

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
	own, cancel := context.WithTimeout(auth.WithCaller(ctx, auth.Trusted), renewalTimeout)
	defer cancel()
	_, err := onPrimary(own, s, func(ctx context.Context, p Primary) (record.Revision, error) {
		return p.Administer(ctx, renewal)
	})
	if err != nil {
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
