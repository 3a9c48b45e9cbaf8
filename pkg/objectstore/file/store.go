// Package file implements objectstore.Store on a local directory. It is the default for development and single-machine
// use. Processes on one machine can safely share a directory, but machines on a network file system can't.
//
// Each object is a plain file at {directory}/{key prefix}/{key} that contains exactly the object's bytes, so ordinary
// tools can inspect it and an operator can copy one in. The store's internal files have names that aren't valid keys:
//
//	~lock   locked with flock while a write becomes visible
//	~tmp/   objects that are still being written
//
// DESIGN.md explains why acknowledged writes survive a power loss.
package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Config identifies the directory that holds the objects.
type Config struct {
	// Dir is the directory; it is created if it is missing.
	Dir string
	// Prefix is prepended to every key, as a subdirectory.
	Prefix string
}

// Store is an objectstore.Store backed by a directory.
type Store struct {
	dir    string // absolute
	prefix string // "" or ending in a slash
	lock   *lock
	dirs   *dirs
	spares *spares
	sys    sys
	now    func() time.Time
}

var (
	_ objectstore.Store    = (*Store)(nil)
	_ objectstore.Reopener = (*Store)(nil)
)

// Open creates the directory if necessary, removes temporary files left by crashed processes, and verifies that the
// file system has the features that the store needs. The Store holds one file descriptor for as long as it is
// reachable, and two after its second write.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	return open(ctx, cfg, realSys())
}

func open(ctx context.Context, cfg Config, sys sys) (*Store, error) {
	prefix, err := objectstore.CleanKeyPrefix(cfg.Prefix)
	if err != nil {
		return nil, &objectstore.Error{Kind: objectstore.ErrPermanent, Op: "open", Key: cfg.Dir, Err: err}
	}
	if cfg.Dir == "" {
		return nil, objectstore.Errorf(objectstore.ErrPermanent, "open", "", "no directory is given")
	}
	dir, err := filepath.Abs(cfg.Dir)
	if err != nil {
		return nil, noEffect("open", cfg.Dir, err)
	}
	s := &Store{dir: dir, prefix: prefix, sys: sys, now: time.Now}
	if err := s.prepare(); err != nil {
		return nil, noEffect("open", dir, err)
	}
	if err := s.selfTest(ctx); err != nil {
		return nil, noEffect("open", dir, err)
	}
	s.spares = newSpares()
	return s, nil
}

// prepare creates the directory and the store's internal files.
func (s *Store) prepare() error {
	if err := fsutil.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	if err := makeDir(filepath.Join(s.dir, tempDir)); err != nil {
		return err
	}
	s.dirs = newDirs(s.sys, s.dir)
	var err error
	if s.lock, err = openLock(filepath.Join(s.dir, lockName)); err != nil {
		return err
	}
	return removeLeftovers(filepath.Join(s.dir, tempDir))
}

// Reopen resumes using a directory that was emptied or replaced. It doesn't create a missing directory, which may be on
// a disk that isn't mounted.
func (s *Store) Reopen(ctx context.Context) error {
	if err := makeDir(filepath.Join(s.dir, tempDir)); err != nil {
		return noEffect("reopen", s.dir, err)
	}
	if err := s.lock.reopen(ctx, s.dirs.forget); err != nil {
		return noEffect("reopen", s.dir, err)
	}
	return nil
}

func (s *Store) String() string { return "file://" + filepath.Join(s.dir, s.prefix) }

func (s *Store) path(key string) string {
	return filepath.Join(s.dir, filepath.FromSlash(s.prefix+key))
}

// Get opens the whole object.
func (s *Store) Get(ctx context.Context, key string) (*objectstore.Object, error) {
	return s.GetRange(ctx, key, 0, -1)
}

// GetRange opens part of an object. The object is durable by the time the call returns.
func (s *Store) GetRange(ctx context.Context, key string, offset, length int64) (*objectstore.Object, error) {
	if err := objectstore.CheckRange(ctx, key, offset); err != nil {
		return nil, err
	}
	f, info, err := s.openObject(key)
	// Wait even if the object is missing, because its deletion may not be durable yet.
	if err := s.awaitDurable(ctx, "get", key); err != nil {
		closeIf(f)
		return nil, err
	}
	if err != nil {
		return nil, readError("get", key, err)
	}
	offset = min(offset, info.Size)
	if length < 0 || length > info.Size-offset {
		length = info.Size - offset
	}
	body := &body{section: io.NewSectionReader(f, offset, length), f: f, key: key}
	return &objectstore.Object{Info: info, Body: body}, nil
}

func (s *Store) openObject(key string) (*os.File, objectstore.Info, error) {
	f, err := os.Open(s.path(key))
	if err != nil {
		return nil, objectstore.Info{}, err
	}
	fi, err := f.Stat()
	if err == nil && !fi.Mode().IsRegular() {
		err = fs.ErrNotExist
	}
	if err != nil {
		f.Close()
		return nil, objectstore.Info{}, err
	}
	return f, infoOf(key, fi), nil
}

// Stat describes an object.
func (s *Store) Stat(ctx context.Context, key string) (objectstore.Info, error) {
	if err := objectstore.CheckRead(ctx, "stat", key); err != nil {
		return objectstore.Info{}, err
	}
	fi, err := os.Lstat(s.path(key))
	if err == nil && !fi.Mode().IsRegular() {
		err = fs.ErrNotExist
	}
	if err := s.awaitDurable(ctx, "stat", key); err != nil {
		return objectstore.Info{}, err
	}
	if err != nil {
		return objectstore.Info{}, readError("stat", key, err)
	}
	return infoOf(key, fi), nil
}

func infoOf(key string, fi fs.FileInfo) objectstore.Info {
	return objectstore.Info{Key: key, Size: fi.Size(), Version: generationOf(fi).version(), Modified: fi.ModTime()}
}

// body is an open object. A read error is retryable: the file may be read again.
type body struct {
	section *io.SectionReader
	f       *os.File
	key     string
}

func (b *body) Read(p []byte) (int, error) {
	n, err := b.section.Read(p)
	if err != nil && err != io.EOF {
		err = &objectstore.Error{Kind: objectstore.ErrUnavailable, Op: "get", Key: b.key, Err: err}
	}
	return n, err
}

func (b *body) Close() error { return b.f.Close() }

func closeIf(f *os.File) {
	if f != nil {
		f.Close()
	}
}

// isAbsent reports whether err means that no object exists at a path: either the path is missing, or one of its parents
// is a file.
func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

func readError(op, key string, err error) error {
	if isAbsent(err) {
		return &objectstore.Error{Kind: objectstore.ErrNotFound, Op: op, Key: key, Err: fmt.Errorf("no such object: %w", err)}
	}
	return noEffect(op, key, err)
}

func parentOf(name string) string {
	if parent, _, ok := strings.CutLast(name, "/"); ok {
		return parent
	}
	return "."
}
