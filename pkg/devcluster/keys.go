package devcluster

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// keyringPoll is short, because requests to a directory cost nothing.
const keyringPoll = 250 * time.Millisecond

// keyedStore is the store of one part of the cluster. Each part opens the keyring for itself, as a process would.
type keyedStore struct {
	store objectstore.Store
	ring  *keyring.Ring // nil: the cluster has no master key
}

// openKeys opens the keyring for one part. dir is a node's data directory.
func (c *Cluster) openKeys(ctx context.Context, st objectstore.Store, role keyring.Role, name, dir string) (keyedStore, error) {
	master, err := keyring.ParseMaster(c.o.EncryptionKey)
	if master == nil {
		return keyedStore{store: st}, errors.Join(err, keyring.CheckPlain(ctx, st, dir))
	}
	ring, err := keyring.Join(ctx, keyring.Options{
		Store: st, Master: master, Role: role, Name: name, Dir: dir, Poll: keyringPoll, Logger: c.o.Logger.Named(name),
	})
	if err != nil {
		return keyedStore{}, err
	}
	return keyedStore{encryption.With(st, ring), ring}, nil
}

// following returns a function that calls run, and follows the keyring until run has returned.
func (k keyedStore) following(run func(context.Context) error) func(context.Context) error {
	if k.ring == nil {
		return run
	}
	return func(ctx context.Context) error {
		defer k.ring.Leave(ctx)
		g, ctx := errgroup.WithContext(ctx)
		following, stop := context.WithCancel(ctx)
		defer stop()
		g.Go(func() error { return k.ring.Run(following) })
		g.Go(func() error {
			defer stop()
			return run(ctx)
		})
		return g.Wait()
	}
}
