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
	// renewalPause is how long a user's tokens are left alone after a renewal has failed, so that the user's other
	// calls don't wait in vain: a serializable read needs no Primary.
	renewalPause = 30 * time.Second
)

// useToken keeps the token of the caller of ctx alive, if there is one. That takes a write every auth.RenewAfter. If
// the write fails, the token is still good for the rest of its time, and a later call tries again.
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

// keepToken keeps the caller's token alive until stop is called. It is for calls that stay open, which have no way to
// bring a new one.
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
