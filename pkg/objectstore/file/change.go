package file

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"syscall"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// errNoChange is returned by the callback of Store.change when there is nothing to do.
var errNoChange = errors.New("nothing to change")

// change runs fn under the lock, and makes the result durable before any reader can return it. fn creates, replaces or
// removes one name. Its error is returned to the caller, so it must be an *objectstore.Error. Once the name has
// changed, fn may fail only with ErrUnknownOutcome.
func (s *Store) change(ctx context.Context, op, key string, fn func(current *generation) error) (err error) {
	if err := s.acquire(ctx, op, key); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.release(op, key)) }()
	current, err := s.current(key)
	if err != nil {
		return noEffect(op, key, err)
	}
	dir := parentOf(s.prefix + key)
	if err := s.lock.setNote(dir); err != nil {
		return noEffect(op, key, errors.Join(err, s.lock.clearNote()))
	}
	err = fn(current)
	if err != nil && !errors.Is(err, objectstore.ErrUnknownOutcome) {
		clearErr := s.lock.clearNote() // a stale note only costs an extra sync
		if errors.Is(err, errNoChange) {
			return nil
		}
		return errors.Join(err, clearErr)
	}
	if syncErr := s.syncPending(); syncErr != nil {
		return objectstore.Errorf(objectstore.ErrUnknownOutcome, op, key, "the change is visible but may not be durable: %w", errors.Join(err, syncErr))
	}
	return err
}

// awaitDurable returns once every change that was visible before the call is durable, so that no caller acts on a
// change that a power loss could undo.
func (s *Store) awaitDurable(ctx context.Context, op, key string) error {
	if err := s.acquire(ctx, op, key); err != nil {
		return err
	}
	return s.release(op, key)
}

// acquire takes the lock, and completes any sync that a crashed holder left pending.
func (s *Store) acquire(ctx context.Context, op, key string) error {
	if err := s.lock.acquire(ctx); err != nil {
		return noEffect(op, key, err)
	}
	if err := s.syncPending(); err != nil {
		return noEffect(op, key, errors.Join(fmt.Errorf("finishing an earlier change: %w", err), s.lock.release()))
	}
	return nil
}

func (s *Store) release(op, key string) error {
	if err := s.lock.release(); err != nil {
		return objectstore.Errorf(objectstore.ErrUnknownOutcome, op, key, "releasing the lock: %w", err)
	}
	return nil
}

// syncPending syncs the directory named in the lock's note, if any. If the note can't be cleared, the next holder syncs
// again.
func (s *Store) syncPending() error {
	dir, err := s.lock.note()
	if err != nil || dir == "" {
		return err
	}
	if !filepath.IsLocal(dir) {
		return s.lock.clearNote() // the note was torn by a power loss, after which nothing is pending
	}
	err = s.sys.syncDir(filepath.Join(s.dir, filepath.FromSlash(dir)))
	if err != nil && !isAbsent(err) && !errors.Is(err, syscall.EINVAL) && !errors.Is(err, syscall.ENAMETOOLONG) {
		return err
	}
	return s.lock.clearNote() // either the sync succeeded, or the note is torn and names no directory
}
