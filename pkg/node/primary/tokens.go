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

// dropSecretPause is the wait after a failed attempt to remove the signing secret.
const dropSecretPause = 10 * time.Second

// dropSigningSecret removes the secret with which an old release signed tokens. See auth.State.DropSecret.
func (u *users) dropSigningSecret(ctx context.Context) {
	if !u.cfg.Store.Snapshot().Auth().HasSecret() {
		return
	}
	for {
		_, err := u.term.proposeUncharged(ctx, nil, written(nil), func(w *keyspace.Working, s keyspace.Stamp) (any, *keyspace.Change, error) {
			ch, err := w.ChangeAuth(w.Auth().DropSecret(), s)
			return nil, ch, err
		})
		if err == nil {
			break
		}
		if wait.For(ctx, dropSecretPause) != nil {
			return
		}
	}
	u.cfg.Logger.Info("the secret with which an old release signed tokens is gone, and clients with a password log in again",
		"event", logevent.UsersChanged, "change", "DropSecret")
}
