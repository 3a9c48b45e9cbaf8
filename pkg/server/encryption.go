package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/server/rekey"
)

// localKeyringPoll is how often the keyring is read from a directory, where requests cost nothing.
const localKeyringPoll = 2 * time.Second

// openKeys attaches the keyring to the process's store, or checks that the bucket needs no keyring. It waits for the
// bucket and the KMS. The process must call proc.leave when it stops, even if openKeys failed.
func (proc *process) openKeys(ctx context.Context, role presence.Role) error {
	master, err := proc.masterKey()
	if err != nil || proc.decision.WithoutKey {
		return err
	}
	o := keyring.Options{
		Store: proc.store, Master: master, Role: role, Name: proc.compactorID(), Dir: proc.DataDir, Logger: proc.log.Named("keyring"),
		Waiting: proc.status.setKeyWait, WithoutNodes: proc.options.followsEtcd,
	}
	if master != nil {
		o.Metrics = keyring.NewMetrics(proc.metrics)
	}
	if proc.Cluster.Storage.Provider == config.ProviderFile {
		o.Poll = localKeyringPoll
	}
	err = proc.awaitStorage(ctx, func() (err error) {
		if master == nil {
			return keyring.CheckPlain(ctx, proc.store, proc.DataDir)
		}
		proc.keys, err = keyring.Join(ctx, adjusted(o, proc.options.Adjust.Keyring))
		return err
	})
	switch {
	case errors.Is(err, keyring.ErrWrongKey), errors.Is(err, encryption.ErrKeyNeeded):
		return &Misconfigured{err}
	case proc.keys != nil:
		proc.store = encryption.With(proc.store, proc.keys)
	}
	return err
}

// readKeys is like openKeys, for a command that runs once. It doesn't wait for the bucket or the KMS, and never creates
// a keyring.
func (proc *process) readKeys(ctx context.Context) error {
	master, err := proc.masterKey()
	if err != nil {
		return err
	}
	if master == nil {
		return keyring.CheckPlain(ctx, proc.store, proc.savedKeyringDir())
	}
	ring, err := keyring.Open(ctx, proc.store, master)
	if errors.Is(err, keyring.ErrNoKeyring) {
		head, headErr := registry.ReadHead(ctx, proc.store)
		switch {
		case errors.Is(headErr, registry.ErrNotFound): // there is nothing to compact
			return nil
		case headErr != nil:
			return headErr
		case head.Encrypted:
			return keyring.ErrLost
		}
		return fmt.Errorf("a master key is given, but %w, so a snapshot would be plain: start the nodes with the key first, "+
			"or leave out --encryption-key (NETSY_ENCRYPTION_KEY)", err)
	} else if err == nil {
		proc.store = encryption.With(proc.store, ring)
	}
	return err
}

// masterKey returns the process's master key, or nil if it has none.
func (proc *process) masterKey() (keyring.Master, error) {
	setting := proc.Cluster.Encryption.Key
	master, err := keyring.ParseMaster(setting)
	if st, statErr := os.Stat(setting); err == nil && statErr == nil && st.Mode().Perm()&0o004 != 0 {
		proc.log.Warn(setting+" can be read by everyone on this machine: chmod 600 "+setting,
			"event", logevent.SettingDoubtful, "setting", "NETSY_ENCRYPTION_KEY")
	}
	return master, err
}

// trackKeys tracks changes to the keyring until ctx is done or the process's master key is retired.
func (proc *process) trackKeys(ctx context.Context) error {
	if proc.decision.WithoutKey {
		return proc.awaitKeyring(ctx)
	}
	if proc.keys == nil {
		return nil
	}
	if err := proc.keys.Run(ctx); err != nil {
		return &Misconfigured{err}
	}
	return nil
}

// addKeyHooks gives a node what it needs if its store has keys attached.
func addKeyHooks(ctx context.Context, o *node.Options) {
	store, log := o.Store, o.Logger.With("node_id", o.NodeID).Named("primary")
	if encryption.Of(store) != nil {
		o.WhilePrimary = func(ctx context.Context, term *primary.Term) { rekey.Run(ctx, term, store, log) }
	}
	if ring, err := keyring.Of(ctx, store); err == nil {
		o.Keyring = nodeKeyring{ring, store}
	}
}

// nodeKeyring implements node.Keyring.
type nodeKeyring struct {
	ring  *keyring.Ring
	store objectstore.Store
}

func (k nodeKeyring) Bytes() []byte { return k.ring.Document().Bytes() }

func (k nodeKeyring) CheckStored(ctx context.Context) error {
	_, err := keyring.Read(ctx, k.store)
	return err
}
