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

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Options describe the server that joins a keyring. Store, Master, Role and Name are required.
type Options struct {
	Store  objectstore.Store
	Master Master
	Role   presence.Role
	Name   string
	// WithoutNodes makes the process take the steps that nodes otherwise do.
	WithoutNodes bool

	Dir     string        // optional directory for a local copy of the keyring: a node's data directory
	Poll    time.Duration // interval between reads while the keyring is stable; the default is a minute
	Waiting func(error)   // called with the reason while the master key is unavailable, and with nil afterwards
	Logger  hclog.Logger
	Metrics *Metrics
}

// masterTimeout limits one attempt to open or create the keyring, so that a starting server can report a hanging KMS.
const masterTimeout = 30 * time.Second

// kmsRefusals is the number of consecutive refusals after which a KMS key counts as wrong. A single refusal may be an
// intermittent failure.
const kmsRefusals = 6

// Join opens the keyring for a server, creating it if necessary. It waits while the master key is unavailable. The
// caller must then call Run, and Leave when it stops. Join is safe to retry after an object storage error.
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
		transient := errors.As(err, new(*UnavailableError))
		if wrong, ok := errors.AsType[*WrongKeyError](err); ok && wrong.Cause != nil {
			refusals++
			transient = refusals < kmsRefusals
		} else {
			refusals = 0
		}
		if !transient || ctx.Err() != nil {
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

// Check returns the error that Join would fail with or wait on. It writes nothing.
func Check(ctx context.Context, o Options) error {
	_, err := openForServer(ctx, o, dryCreate)
	return err
}

func join(ctx context.Context, o Options) (*Ring, error) {
	r, err := openForServer(ctx, o, Create)
	if err != nil {
		return nil, err
	}
	r.log, r.server = o.Logger, &server{Options: o, changed: make(chan struct{}, 1)}
	if err := r.sync(ctx); err != nil {
		return nil, err
	}
	if !r.Encrypting() {
		// The keyring may have been rolled back. Once encryption has begun, it must continue.
		t, err := findTraces(ctx, bucket.Inspect(ctx, o.Store))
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
func openForServer(ctx context.Context, o Options, create func(context.Context, objectstore.Store, Master) (*Ring, error)) (*Ring, error) {
	ctx, cancel := context.WithTimeout(ctx, masterTimeout)
	defer cancel()
	saved := readSaved(o.Dir)
	if saved == nil {
		return create(ctx, o.Store, o.Master)
	}
	found, err := Read(ctx, o.Store)
	switch {
	case errors.Is(err, ErrNoKeyring), errors.Is(err, ErrDamaged), err == nil && saved.Follows(found):
		r, err := open(ctx, o.Store, saved, o.Master)
		if errors.Is(err, ErrWrongKey) && !saved.Encrypting() { // the local copy is left over from an abandoned attempt to enable encryption
			return create(ctx, o.Store, o.Master)
		}
		return r, err
	case err != nil:
		return nil, err
	case found.same(saved) || found.Follows(saved) || !saved.Encrypting():
		r, err := open(ctx, o.Store, found, o.Master)
		if err != nil {
			return nil, err
		}
		known, _ := r.identity.open(saved) // opening fails if the master key was added after the local copy was saved
		return r, refuseFork(found, saved, known.signer)
	}
	return nil, fmt.Errorf("%w: it doesn't continue %s, which this node used last. If the bucket was restored or replaced on purpose, "+
		"move the data directory aside; if not, copy that file to the bucket", ErrForeign, filepath.Join(o.Dir, Key))
}

// readSaved returns the local copy in dir, or nil if it is missing or invalid.
func readSaved(dir string) *Document {
	if dir == "" {
		return nil
	}
	b, err := os.ReadFile(filepath.Join(dir, Key))
	if err != nil {
		return nil
	}
	d, _ := Parse(b) // ignore the error: a damaged local copy is replaced by the bucket's keyring
	return d
}

func save(dir string, d *Document) error {
	if err := fsutil.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return fsutil.Replace(filepath.Join(dir, Key), bytes.NewReader(d.raw), 0o600)
}

// CheckPlain replaces Join for a server without a master key. It returns an error if the bucket is encrypted, or was
// when this node last ran. dir is as in Options.
func CheckPlain(ctx context.Context, st objectstore.Store, dir string) error {
	if saved := readSaved(dir); saved != nil && saved.Encrypting() {
		return fmt.Errorf("%w (according to %s; for another cluster, name another data directory)",
			&WrongKeyError{Needed: saved.Masters}, filepath.Join(dir, Key))
	}
	head, err := registry.ReadHead(ctx, st)
	if objectstore.Retryable(err) {
		return err
	}
	if !head.Encrypted && !errors.Is(err, registry.ErrNotFound) {
		return nil // an unreadable cluster.json is reported later in startup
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
	return nil // this also covers a read that is denied by a bucket policy written before keyrings existed
}
