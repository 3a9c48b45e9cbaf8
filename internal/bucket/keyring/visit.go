package keyring

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// OpenReadOnly returns a bucket, or a copy of one, with its keys. It is for netsyctl and the copier, which are no members of the
// cluster and never write its keyring. setting names a master key as for ParseMaster, and may be empty.
//
// OpenReadOnly doesn't fail, because much works without keys. If they can't be opened, whatever needs one fails and says why.
// Without a setting no request is made until then.
func OpenReadOnly(ctx context.Context, st objectstore.Store, setting string) objectstore.Store {
	v := &visitor{store: st, setting: setting}
	if setting != "" {
		_, _ = v.open(ctx) // so that forged plain files are refused from the first read on
	}
	return encryption.With(st, v)
}

// Of returns the keyring of a store from OpenReadOnly, or of a server's store. It returns ErrNoKeyring if there is none. If no
// master key was given, the Ring's errors name the keys that are needed.
func Of(ctx context.Context, st objectstore.Store) (*Ring, error) {
	switch keys := encryption.Of(st).(type) {
	case *Ring:
		return keys, nil
	case *visitor:
		return keys.open(ctx)
	}
	return nil, ErrNoKeyring
}

// visitor opens a keyring once there is one, and once its master key works.
type visitor struct {
	store   objectstore.Store
	setting string

	mu       sync.Mutex
	ring     *Ring // as far as it could be opened: after a failure, without secrets
	isCopy   bool
	failure  error
	failedAt time.Time
}

func (v *visitor) open(ctx context.Context) (*Ring, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	// Each of many files would otherwise wait for the same KMS.
	if v.failure != nil && time.Since(v.failedAt) < missPause {
		return nil, v.failure
	}
	if v.failure == nil && v.ring != nil {
		return v.ring, nil
	}
	switch err := v.load(ctx); {
	case errors.Is(err, ErrNoKeyring): // not remembered: no plain file may be written once a keyring encrypts
		return nil, err
	case err != nil:
		v.failure, v.failedAt = err, time.Now()
		return nil, err
	}
	v.failure = nil
	return v.ring, nil
}

func (v *visitor) load(ctx context.Context) error {
	d, isCopy, err := find(ctx, v.store)
	if err != nil {
		return err
	}
	home := v.store
	if isCopy {
		home = nil
	}
	if v.ring, err = newRing(home, d, nil); err != nil {
		return err
	}
	v.isCopy = isCopy
	master, err := ParseMaster(v.setting)
	if err != nil {
		return fmt.Errorf("%w; %w", err, v.ring.errNoMaster())
	}
	ring, err := open(ctx, home, d, master)
	if err == nil {
		v.ring = ring
	}
	return err
}

// state returns what open has found so far. The Ring is nil if that is nothing.
func (v *visitor) state() (_ *Ring, isCopy bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.ring, v.isCopy
}

func (v *visitor) Key(ctx context.Context, id datafile.KeyID) (*datafile.Key, error) {
	r, err := v.open(ctx)
	if errors.Is(err, ErrNoKeyring) {
		return nil, fmt.Errorf("%w: %s", ErrLost, putItBack)
	} else if err != nil {
		return nil, err
	}
	if _, isCopy := v.state(); isCopy {
		return r.keyInCopy(ctx, v.store, id)
	}
	return r.Key(ctx, id)
}

func (v *visitor) EncryptedFrom() record.Revision {
	switch r, isCopy := v.state(); {
	case r == nil:
		return 0
	case isCopy: // which may keep plain files that the cluster has retired
		return r.Document().EncryptedFrom
	default:
		return r.EncryptedFrom()
	}
}

// Encrypting is for encryption.Begun.
func (v *visitor) Encrypting() bool {
	r, _ := v.state()
	return r != nil && r.Encrypting()
}

// WriteKey allows a plain file in a bucket without a keyring only if nothing suggests that there should be one.
func (v *visitor) WriteKey(ctx context.Context) (*datafile.Key, error) {
	r, err := v.open(ctx)
	if err == nil {
		return r.WriteKey(ctx)
	}
	if !errors.Is(err, ErrNoKeyring) {
		return nil, err
	}
	switch head, err := registry.ReadHead(ctx, v.store); {
	case objectstore.Retryable(err):
		return nil, err
	case head.Encrypted:
		return nil, fmt.Errorf("%w: %s", ErrLost, putItBack)
	case v.setting != "":
		return nil, fmt.Errorf("a master key is given, but %s has no %s, so the file would be plain: "+
			"start the servers with the key first, or leave out %s", v.store, Key, settingName)
	}
	return nil, nil
}
