package server

import (
	"context"
	"errors"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
)

// Electors and compactors get the master key first in a rolling restart, but they make no keyring in a plain cluster's
// bucket (admission.Decision). They work without the key, and start again with it once there is a keyring.

// keyringAwaitedEvery delays the switch to encryption only a little, and costs about 0.20 USD a month on S3.
const keyringAwaitedEvery = 5 * time.Second

var errKeyringMade = errors.New("the bucket now has a keyring")

// awaitKeyring returns errKeyringMade once the bucket has a keyring, or nil when ctx ends. It also waits for a KMS that
// is down, because otherwise all electors would stop electing at once to wait for it.
func (d *process) awaitKeyring(ctx context.Context) error {
	master, err := keyring.ParseMaster(d.Cluster.Encryption.Key)
	if err != nil {
		return err
	}
	keyring.NewMetrics(d.metrics).SetPending()
	d.log.Warn("the cluster is not encrypted: this process uses its master key once a node has been restarted with it",
		"event", logevent.EncryptionPending)
	for wait.For(ctx, keyringAwaitedEvery) == nil {
		attempt, cancel := context.WithTimeout(ctx, bucketTimeout)
		_, err := keyring.Open(attempt, d.store, master)
		cancel()
		switch {
		case err == nil, errors.Is(err, keyring.ErrWrongKey): // the start refuses a wrong key
			return errKeyringMade
		case !errors.Is(err, keyring.ErrNoKeyring) && ctx.Err() == nil:
			d.log.Warn("the keyring can't be opened; this process goes on without it", "event", logevent.MasterKeyAwaited, "error", err)
		}
	}
	return nil
}

// callsForKey reports whether err has ended a process because it worked without its key.
func callsForKey(err error) bool {
	return errors.Is(err, errKeyringMade) || errors.Is(err, encryption.ErrKeyNeeded)
}

// againWithKey calls run, and calls it again if it has ended for the lack of a key that the process has.
func againWithKey(ctx context.Context, o Options, run func() error) error {
	backoff := wait.Backoff{First: 10 * time.Millisecond, Longest: time.Minute}
	for {
		err := run()
		if o.Settings.Cluster.Encryption.Key == "" || !callsForKey(err) || errors.As(err, new(*Misconfigured)) {
			return err
		}
		o.Logger.Info("starting again, with the master key", "event", logevent.EncryptionPending, "reason", err)
		if backoff.Wait(ctx) != nil {
			return nil
		}
	}
}
