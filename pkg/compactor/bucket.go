package compactor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// retryingStore makes, and retries, the compactor's direct requests to object storage.
type retryingStore struct{ store objectstore.Store }

func (b retryingStore) page(ctx context.Context, after string) (p objectstore.Page, err error) {
	err = retry.Request(ctx, func() error {
		p, err = b.store.List(ctx, objectlog.ChunkPrefix, after, 0)
		return err
	})
	return p, err
}

// slots lists the slots up to revision upTo, and passes them to fn a page at a time, with slot.next filled in.
func (b retryingStore) slots(ctx context.Context, upTo record.Revision, fn func([]slot) error) error {
	after, held := "", []slot(nil) // held is the previous page's last slot, whose successor isn't known yet
	for {
		p, err := b.page(ctx, after)
		if err != nil {
			return err
		}
		batch := held
		for _, o := range p.Objects {
			first, err := objectlog.ParseChunkKey(o.Key)
			if err != nil {
				return err
			}
			if n := len(batch); n > 0 {
				batch[n-1].next = first
			}
			if first > upTo {
				return fn(batch)
			}
			batch, after = append(batch, slot{first: first, info: o}), o.Key
		}
		if !p.More || len(p.Objects) == 0 {
			return fn(batch)
		}
		n := len(batch) - 1
		if err := fn(batch[:n]); err != nil {
			return err
		}
		held = []slot{batch[n]}
	}
}

// tail summarizes the chunks listed after a revision.
type tail struct {
	chunks int
	size   int64
	first  objectstore.Info
	last   slot
}

func (b retryingStore) tail(ctx context.Context, after record.Revision) (t tail, err error) {
	startAfter := ""
	if after > 0 {
		startAfter = objectlog.ChunkKey(after)
	}
	for {
		p, err := b.page(ctx, startAfter)
		if err != nil {
			return tail{}, err
		}
		for _, o := range p.Objects {
			if t.chunks++; t.chunks == 1 {
				t.first = o
			}
			if t.last.first, err = objectlog.ParseChunkKey(o.Key); err != nil {
				return tail{}, err
			}
			t.last.info, startAfter = o, o.Key
			t.size += o.Size
		}
		if !p.More || len(p.Objects) == 0 {
			return t, nil
		}
	}
}

// damagedError reports a chunk that can't be decoded.
type damagedError struct {
	key string
	err error
}

func (e *damagedError) Error() string { return fmt.Sprintf("compactor: %q: %v", e.key, e.err) }
func (e *damagedError) Unwrap() error { return e.err }

// facts reads a chunk's header and first record. An interrupted download looks like damage, so it reports damage only
// after a second attempt.
func (b retryingStore) facts(ctx context.Context, s slot) (f facts, err error) {
	for range 2 {
		err = retry.Request(ctx, func() error {
			f, err = b.factsOnce(ctx, s)
			return err
		})
		if damaged := (*damagedError)(nil); !errors.As(err, &damaged) {
			return f, err
		}
	}
	return f, err
}

func (b retryingStore) factsOnce(ctx context.Context, s slot) (facts, error) {
	o, err := b.store.Get(ctx, s.info.Key)
	if err != nil {
		return facts{}, err
	}
	defer o.Body.Close() // abandons the rest of a large chunk
	f, err := factsOf(o, s.first, anyPlain(encryption.Keys(ctx, b.store)))
	switch {
	case err == nil:
		return f, nil
	case objectlog.Damaged(err):
		return facts{}, &damagedError{s.info.Key, err}
	case errors.Is(err, datafile.ErrKey):
		return facts{}, fmt.Errorf("compactor: %q: %w", s.info.Key, err)
	default:
		return facts{}, objectstore.Errorf(objectstore.ErrUnavailable, "get", s.info.Key, "reading the body: %w", err)
	}
}

// anyPlain returns a wrapper of the given keys that accepts all unencrypted files. A deposed Primary or an attacker may
// have written such a file to a freed slot, and the compactor must be able to remove it. Records read with these keys
// never reach a snapshot.
func anyPlain(keys datafile.Keys) datafile.Keys {
	if keys == nil {
		return nil
	}
	return plainAllowed{keys}
}

type plainAllowed struct{ datafile.Keys }

func (plainAllowed) EncryptedFrom() record.Revision { return 0 }

func factsOf(o *objectstore.Object, first record.Revision, keys datafile.Keys) (facts, error) {
	r, err := datafile.NewReaderWithKeys(o.Body, keys)
	if err != nil {
		return facts{}, err
	}
	defer r.Close()
	f := facts{first: first, info: o.Info, header: r.Header()}
	switch {
	case f.header.Kind != datafile.Chunk:
		return facts{}, fmt.Errorf("%w: it is a %v", objectlog.ErrMisplaced, f.header.Kind)
	case f.header.Tombstone():
		return f, nil
	}
	rec, err := r.Next()
	if err != nil {
		return facts{}, err
	}
	if rec.Revision != first {
		return facts{}, fmt.Errorf("%w: its first revision is %d", objectlog.ErrMisplaced, rec.Revision)
	}
	f.startsTerm = startsTerm(&f.header, &rec)
	return f, nil
}

// modified returns the time of an object's last write, by the store's clock.
func (b retryingStore) modified(ctx context.Context, key string) (t time.Time, err error) {
	err = retry.Request(ctx, func() error {
		info, err := b.store.Stat(ctx, key)
		t = info.Modified
		return err
	})
	return t, err
}

// stepResult is the outcome of a Step.
type stepResult uint8

const (
	done      stepResult = iota
	overtaken            // the object was already deleted or replaced
	uncertain            // the step may have taken effect, or still might, which is harmless
)

func (f stepResult) String() string { return [...]string{"done", "overtaken", "uncertain"}[f] }

// execute performs one step, provided that the object still has the version that the step was planned for.
func (b retryingStore) execute(ctx context.Context, s Step) (stepResult, error) {
	err := retry.Request(ctx, func() error {
		if s.Action != Tombstone {
			return b.store.Delete(ctx, s.Key, objectstore.IfMatch(s.Version))
		}
		body, err := datafile.EncodeTombstone(s.header)
		if err != nil {
			return err
		}
		_, err = b.store.Put(ctx, s.Key, body, objectstore.IfMatch(s.Version))
		return err
	})
	switch {
	case err == nil:
		return done, nil
	case errors.Is(err, objectstore.ErrPreconditionFailed), errors.Is(err, objectstore.ErrNotFound):
		return overtaken, nil
	case errors.Is(err, objectstore.ErrUnknownOutcome):
		return uncertain, nil
	default:
		return uncertain, fmt.Errorf("compactor: %v: %w", s, err)
	}
}
