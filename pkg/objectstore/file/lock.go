package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/netsy-io/netsy/pkg/base/wait"
)

const lockName = "~lock"

// lock excludes all other writers of the directory, in any process, while a write becomes visible and durable. The
// kernel releases it if its holder dies. It is held for one directory sync, never while an object's data is being
// written.
//
// The lock file contains a note that names the directory whose change may not be durable yet. If a holder is killed,
// the next holder finds the note and performs the sync. The note itself is never synced, because nothing is pending
// after a power loss.
type lock struct {
	path string
	turn chan struct{} // excludes other goroutines; the flock on f excludes other processes
	f    *os.File
}

func openLock(path string) (*lock, error) {
	f, err := createFile(path)
	if errors.Is(err, fs.ErrExist) {
		f, err = os.OpenFile(path, os.O_RDWR, 0)
	}
	if err != nil {
		return nil, err
	}
	return &lock{path: path, turn: make(chan struct{}, 1), f: f}, nil
}

// acquire blocks until it holds the lock or ctx is done.
func (l *lock) acquire(ctx context.Context) error {
	if err := l.takeTurn(ctx); err != nil {
		return err
	}
	err := l.flock(ctx)
	if err == nil {
		if err = l.stillThere(); err != nil {
			err = errors.Join(err, syscall.Flock(int(l.f.Fd()), syscall.LOCK_UN))
		}
	}
	if err != nil {
		<-l.turn
	}
	return err
}

func (l *lock) takeTurn(ctx context.Context) error {
	select {
	case l.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("waiting for the lock of the directory: %w", context.Cause(ctx))
	}
}

// reopen switches to the new lock file if the file at l.path has been replaced. In that case it runs the callback
// before any writer can use the new file.
func (l *lock) reopen(ctx context.Context, replaced func()) error {
	if err := l.takeTurn(ctx); err != nil {
		return err
	}
	defer func() { <-l.turn }()
	if l.stillThere() == nil {
		return nil
	}
	next, err := openLock(l.path)
	if err != nil {
		return err
	}
	replaced()
	old := l.f
	l.f = next.f
	return old.Close()
}

// flock polls, because a blocking flock can't be cancelled. The intervals are short because the lock is held only for a
// directory sync, about a millisecond.
func (l *lock) flock(ctx context.Context) error {
	backoff := wait.Backoff{First: 50 * time.Microsecond, Longest: 5 * time.Millisecond}
	for {
		err := syscall.Flock(int(l.f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return nil
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) && !errors.Is(err, syscall.EINTR) {
			return fmt.Errorf("lock %s: %w", l.path, err)
		}
		if cause := backoff.Wait(ctx); cause != nil {
			return fmt.Errorf("another process holds %s: %w", l.path, cause)
		}
	}
}

// stillThere fails if the store's directory has been removed or replaced. Without this check, every object would appear
// to be missing, and the lock would no longer exclude other processes.
func (l *lock) stillThere() error {
	mine, err := l.f.Stat()
	if err != nil {
		return err
	}
	there, err := os.Stat(l.path)
	if err != nil {
		return fmt.Errorf("%w: %w", errDirectoryGone, err)
	}
	if !os.SameFile(mine, there) {
		return fmt.Errorf("%w: %s is not the file that was opened", errDirectoryGone, l.path)
	}
	return nil
}

func (l *lock) release() error {
	err := syscall.Flock(int(l.f.Fd()), syscall.LOCK_UN)
	<-l.turn
	return err
}

// note returns the name of the directory whose sync is pending, as stored in the lock file. Only the lock's holder may
// read or write this note.
func (l *lock) note() (string, error) {
	b := make([]byte, 4096) // longer than any key
	n, err := l.f.ReadAt(b, 0)
	if err != nil && err != io.EOF {
		return "", err
	}
	return string(b[:n]), nil
}

func (l *lock) setNote(dir string) error {
	_, err := l.f.WriteAt([]byte(dir), 0)
	return err
}

func (l *lock) clearNote() error { return l.f.Truncate(0) }
