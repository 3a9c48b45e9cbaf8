package keyring

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Options describe the server that joins a keyring. Store, Master, Role and Name are required.
type Options struct {
	Store  objectstore.Store
	Master Master
	Role   Role
	Name   string

	Dir     string        // where a copy of the keyring is kept: a node's data directory; empty: nowhere
	Poll    time.Duration // between reads of the keyring while nothing is changing; 0: a minute
	Waiting func(error)   // is told why the master key can't be used yet, and nil once it can
	Logger  hclog.Logger
	Metrics *Metrics
}

// masterTimeout bounds one attempt to open or make the keyring, so that a start can say that a KMS hangs.
const masterTimeout = 30 * time.Second

// kmsRefusals is in how many attempts in a row a KMS must refuse the keyring before its key counts as wrong. A KMS that
// fails some of its requests can look like that once.
const kmsRefusals = 6

// Join opens the keyring for a server, and makes one if the bucket has none. It waits while the master key is
// unavailable. The caller then calls Run, and Leave when it stops. After an error of object storage Join may be called again.
func Join(ctx context.Context, o Options) (*Ring, error) {
	o.Poll = cmp.Or(o.Poll, time.Minute)
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	if o.Waiting == nil {
		o.Waiting = func(error) {}
	}
	backoff := wait.Backoff{First: 300 * time.Millisecond, Longest: 5 * time.Second}
	for refusals := 0; ; {
		r, err := join(ctx, o)
		mayMend := errors.As(err, new(*UnavailableError))
		if wrong, ok := errors.AsType[*WrongKeyError](err); ok && wrong.Cause != nil {
			refusals++
			mayMend = refusals < kmsRefusals
		} else {
			refusals = 0
		}
		if !mayMend || ctx.Err() != nil {
			o.Waiting(nil)
			return r, err
		}
		o.Waiting(err)
		o.Logger.Warn("waiting for the master key; check that the KMS plugin runs, and that it reaches its KMS",
			"event", logevent.MasterKeyAwaited, "error", err)
		if cause := backoff.Wait(ctx); cause != nil {
			return nil, errors.Join(cause, err)
		}
	}
}

func join(ctx context.Context, o Options) (*Ring, error) {
	r, err := openForServer(ctx, o)
	if err != nil {
		return nil, err
	}
	r.log, r.server = o.Logger, &server{Options: o, changed: make(chan struct{}, 1)}
	if err := r.sync(ctx); err != nil {
		return nil, err
	}
	if !r.Encrypting() {
		// The keyring may be an old version that somebody has put back. If encryption ever began, it goes on.
		t, err := findTraces(ctx, o.Store)
		if err == nil && t.encrypted != "" {
			err = r.begin(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	return r, r.report(ctx, nil)
}

// openForServer opens the bucket's keyring, or the copy on the disk if the bucket's is missing, damaged or older.
func openForServer(ctx context.Context, o Options) (*Ring, error) {
	ctx, cancel := context.WithTimeout(ctx, masterTimeout)
	defer cancel()
	saved := readSaved(o.Dir)
	if saved == nil {
		return Create(ctx, o.Store, o.Master)
	}
	found, err := Read(ctx, o.Store)
	switch {
	case errors.Is(err, ErrNoKeyring), errors.Is(err, ErrDamaged), err == nil && saved.Follows(found):
		r, err := open(ctx, o.Store, saved, o.Master)
		if errors.Is(err, ErrWrongKey) && !saved.Encrypting() { // left from an attempt that was given up
			return Create(ctx, o.Store, o.Master)
		}
		return r, err
	case err != nil:
		return nil, err
	case found.same(saved) || found.Follows(saved) || !saved.Encrypting():
		r, err := open(ctx, o.Store, found, o.Master)
		if err != nil {
			return nil, err
		}
		known, _ := r.identity.open(saved) // it fails if the master key is newer than the copy
		return r, refuseFork(found, saved, known.signer)
	}
	return nil, fmt.Errorf("%w: it doesn't continue %s, which this node used last. If the bucket was restored or replaced on purpose, "+
		"start with an empty data directory; if not, copy that file to the bucket", ErrForeign, filepath.Join(o.Dir, Key))
}

// readSaved returns the copy in dir, or nil if there is none that can be used.
func readSaved(dir string) *Document {
	if dir == "" {
		return nil
	}
	b, err := os.ReadFile(filepath.Join(dir, Key))
	if err != nil {
		return nil
	}
	d, _ := Parse(b) // a damaged copy is replaced by the bucket's
	return d
}

func save(dir string, d *Document) error {
	if err := fsutil.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return fsutil.Replace(filepath.Join(dir, Key), bytes.NewReader(d.raw), 0o600)
}

// CheckPlain is Join for a server without a master key. It returns an error if the bucket is
// encrypted, or was when this node last ran. dir is as in Options.
func CheckPlain(ctx context.Context, st objectstore.Store, dir string) error {
	if saved := readSaved(dir); saved != nil && saved.Encrypting() {
		return fmt.Errorf("%w (so says %s; for another cluster, start with an empty data directory)",
			&WrongKeyError{Needed: saved.Masters}, filepath.Join(dir, Key))
	}
	head, err := registry.ReadHead(ctx, st)
	if objectstore.Retryable(err) {
		return err
	}
	if !head.Encrypted && !errors.Is(err, registry.ErrNotFound) {
		return nil // the process itself reports a cluster.json that it can't read
	}
	switch d, err := Read(ctx, st); {
	case objectstore.Retryable(err):
		return err
	case err == nil && (head.Encrypted || d.Encrypting()):
		return &WrongKeyError{Needed: d.Masters}
	case head.Encrypted:
		return encryption.ErrKeyNeeded
	case errors.Is(err, ErrDamaged), errors.Is(err, ErrUnsupported):
		return err
	}
	return nil // also if the permissions are those from before there were keyrings
}
