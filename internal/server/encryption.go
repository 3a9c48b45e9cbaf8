package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/config"
)

// localKeyringPoll is how often the keyring is read from a directory, where requests cost nothing.
const localKeyringPoll = 2 * time.Second

// openKeys attaches the keyring to the process's store, or checks that the bucket needs no keyring. It waits for the
// bucket and the KMS. The process must call d.leave when it stops, even if openKeys failed.
func (d *process) openKeys(ctx context.Context, role keyring.Role) error {
	master, err := d.masterKey()
	if err != nil || d.decision.WithoutKey {
		return err
	}
	o := keyring.Options{
		Store: d.store, Master: master, Role: role, Name: d.compactorID(), Dir: d.DataDir, Logger: d.log.Named("keyring"),
		Waiting: d.setKeyWait, WithoutNodes: d.options.followsEtcd,
	}
	if master != nil {
		o.Metrics = keyring.NewMetrics(d.metrics)
	}
	if d.Cluster.Storage.Provider == config.ProviderFile {
		o.Poll = localKeyringPoll
	}
	err = d.awaitStorage(ctx, func() (err error) {
		if master == nil {
			return keyring.CheckPlain(ctx, d.store, d.DataDir)
		}
		d.keys, err = keyring.Join(ctx, adjusted(o, d.options.Adjust.Keyring))
		return err
	})
	switch {
	case errors.Is(err, keyring.ErrWrongKey), errors.Is(err, encryption.ErrKeyNeeded):
		return &Misconfigured{err}
	case d.keys != nil:
		d.store = encryption.With(d.store, d.keys)
	}
	return err
}

// readKeys is like openKeys, for a command that runs once. It doesn't wait for the bucket or the KMS, and never creates
// a keyring.
func (d *process) readKeys(ctx context.Context) error {
	master, err := d.masterKey()
	if err != nil {
		return err
	}
	if master == nil {
		return keyring.CheckPlain(ctx, d.store, d.DataDir)
	}
	ring, err := keyring.Open(ctx, d.store, master)
	if errors.Is(err, keyring.ErrNoKeyring) {
		head, headErr := registry.ReadHead(ctx, d.store)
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
		d.store = encryption.With(d.store, ring)
	}
	return err
}

// masterKey returns the process's master key, or nil if it has none.
func (d *process) masterKey() (keyring.Master, error) {
	setting := d.Cluster.Encryption.Key
	master, err := keyring.ParseMaster(setting)
	if st, statErr := os.Stat(setting); err == nil && statErr == nil && st.Mode().Perm()&0o004 != 0 {
		d.log.Warn(setting+" can be read by everyone on this machine: chmod 600 "+setting,
			"event", logevent.SettingDoubtful, "setting", "NETSY_ENCRYPTION_KEY")
	}
	return master, err
}

// setKeyWait records why startup is waiting for the master key. A nil cause clears the reason.
func (d *process) setKeyWait(cause error) {
	if cause == nil {
		d.awaited.Store(nil)
		return
	}
	reason := "waiting for the master key: " + cause.Error()
	d.awaited.Store(&reason)
	d.setStatus(reason)
}

// followKeys tracks changes to the keyring until ctx is done or the process's master key is retired.
func (d *process) followKeys(ctx context.Context) error {
	if d.decision.WithoutKey {
		return d.awaitKeyring(ctx)
	}
	if d.keys == nil {
		return nil
	}
	if err := d.keys.Run(ctx); err != nil {
		return &Misconfigured{err}
	}
	return nil
}
