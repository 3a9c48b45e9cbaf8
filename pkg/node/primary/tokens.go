package primary

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/record"
)

// recordToken records a login, which names its user, or else a renewal. Only a node sends either: for a login it has
// checked the password. No quota applies, so that root can log in to free space.
func (u *users) recordToken(ctx context.Context, r *pb.InternalAuthenticateRequest) (record.Revision, error) {
	_, err := u.term.propose(ctx, nil, written(nil), authorize(ctx, auth.Access.Root, func(w *keyspace.Working, s keyspace.Stamp) (_ any, _ *keyspace.Change, err error) {
		var recs []record.Record
		if r.Name != "" {
			recs, err = w.Auth().Login(r, s.Now)
		} else {
			recs, err = w.Auth().Renew(r.SimpleToken, s.Now)
		}
		if err != nil {
			return nil, nil, err
		}
		ch, err := w.ChangeAuth(recs, s)
		return nil, ch, err
	}))
	return u.cfg.Store.Snapshot().Revision(), err
}

// signingSecret returns a new secret if a registered node accepts only signed tokens, and otherwise nil.
//
// Auth must be able to start while the bucket is away, so it then starts without a secret. A node that needs one asks
// by enabling Auth again. That request must fail instead, or the node would repeat it without a pause.
func (u *users) signingSecret(ctx context.Context) ([]byte, error) {
	starting := !u.cfg.Store.Snapshot().Auth().Enabled()
	if starting {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, u.cfg.Replication.QuorumTimeout)
		defer cancel()
	}
	switch needed, err := u.cfg.NeedsSignedTokens(ctx); {
	case err != nil && !starting:
		return nil, err
	case err != nil || !needed:
		return nil, nil
	}
	return auth.NewSecret(), nil
}

// noteSigningSecret wakes dropSigningSecret.
func (u *users) noteSigningSecret() {
	select {
	case u.secretAdded <- struct{}{}:
	default:
	}
}

// signingCheckInterval is how often the Primary reads the nodes' versions while there is a signing secret.
const signingCheckInterval = 10 * time.Second

// dropSigningSecret removes the signing secret as soon as no registered node needs it. Until then, anyone who can read
// the bucket or a backup can compute root's token.
func (u *users) dropSigningSecret(ctx context.Context) {
	if u.cfg.Store.Snapshot().Auth().CanSign() {
		u.noteSigningSecret()
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-u.secretAdded:
		}
		for !u.tryToDropSecret(ctx) {
			if wait.For(ctx, signingCheckInterval) != nil {
				return
			}
		}
	}
}

// tryToDropSecret reports whether the secret is gone.
func (u *users) tryToDropSecret(ctx context.Context) bool {
	if needed, err := u.cfg.NeedsSignedTokens(ctx); err != nil || needed {
		return false
	}
	dropped, err := u.term.proposeUncharged(ctx, nil, written(nil), func(w *keyspace.Working, s keyspace.Stamp) (any, *keyspace.Change, error) {
		ch, err := w.ChangeAuth(w.Auth().DropSecret(), s)
		return ch != nil, ch, err
	})
	if err == nil && dropped.(bool) {
		u.cfg.Logger.Info("all nodes are upgraded, so the secret that signed tokens is gone, and clients with a password log in again",
			"event", logevent.UsersChanged, "change", "DropSecret")
	}
	return err == nil
}
