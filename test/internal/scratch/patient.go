package scratch

import (
	"bytes"
	"context"
	"errors"
	"io"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// patience is how long a Patient store repeats a request.
const patience = 20 * time.Second

// Patient returns a store that repeats requests which fail for a moment. Every real service fails a few of thousands, and
// Netsy repeats those too. A failure that lasts becomes permanent, so that no test repeats it for ever at the user's cost.
func Patient(st objectstore.Store) objectstore.Store { return patient{st} }

type patient struct{ objectstore.Store }

// repeat also reports whether an earlier attempt may have taken effect.
func repeat[T any](ctx context.Context, op, key string, send func() (T, error)) (v T, inDoubt bool, err error) {
	for began, n := time.Now(), 1; ; n++ {
		v, err = send()
		unknown := errors.Is(err, objectstore.ErrUnknownOutcome)
		temporary := unknown || objectstore.Retryable(err)
		if !temporary || ctx.Err() != nil {
			return v, inDoubt, err
		}
		if time.Since(began) > patience {
			return v, inDoubt, objectstore.Errorf(objectstore.ErrPermanent, op, key, "it has failed for %v: %v", patience, err)
		}
		inDoubt = inDoubt || unknown
		if retry.Pause(ctx, n) != nil {
			return v, inDoubt, err
		}
	}
}

func (p patient) Get(ctx context.Context, key string) (*objectstore.Object, error) {
	o, _, err := repeat(ctx, "get", key, func() (*objectstore.Object, error) { return p.Store.Get(ctx, key) })
	return o, err
}

func (p patient) GetRange(ctx context.Context, key string, offset, length int64) (*objectstore.Object, error) {
	o, _, err := repeat(ctx, "get", key, func() (*objectstore.Object, error) { return p.Store.GetRange(ctx, key, offset, length) })
	return o, err
}

func (p patient) Stat(ctx context.Context, key string) (objectstore.Info, error) {
	info, _, err := repeat(ctx, "stat", key, func() (objectstore.Info, error) { return p.Store.Stat(ctx, key) })
	return info, err
}

func (p patient) List(ctx context.Context, prefix, startAfter string, limit int) (objectstore.Page, error) {
	page, _, err := repeat(ctx, "list", prefix, func() (objectstore.Page, error) { return p.Store.List(ctx, prefix, startAfter, limit) })
	return page, err
}

func (p patient) Delete(ctx context.Context, key string, cond objectstore.Condition) error {
	_, _, err := repeat(ctx, "delete", key, func() (any, error) { return nil, p.Store.Delete(ctx, key, cond) })
	return err
}

func (p patient) Put(ctx context.Context, key string, body []byte, cond objectstore.Condition) (objectstore.Version, error) {
	return p.write(ctx, key, bytes.NewReader(body), func() (objectstore.Version, error) { return p.Store.Put(ctx, key, body, cond) })
}

func (p patient) PutStream(ctx context.Context, key string, body io.ReadSeeker, size int64, cond objectstore.Condition) (objectstore.Version, error) {
	return p.write(ctx, key, body, func() (objectstore.Version, error) { return p.Store.PutStream(ctx, key, body, size, cond) })
}

// write repeats a write. If an attempt got no answer and the next fails its condition, the first may have succeeded. So
// write then reads the object back, as Netsy does.
func (p patient) write(ctx context.Context, key string, body io.ReadSeeker, send func() (objectstore.Version, error)) (objectstore.Version, error) {
	v, inDoubt, refusal := repeat(ctx, "put", key, send)
	if !inDoubt || !errors.Is(refusal, objectstore.ErrPreconditionFailed) {
		return v, refusal
	}
	if _, err := body.Seek(0, io.SeekStart); err != nil {
		return "", err
	}
	sent, err := io.ReadAll(body)
	if err != nil {
		return "", err
	}
	stored, info, err := objectstore.ReadAll(ctx, p, key, int64(len(sent)))
	if err == nil && bytes.Equal(stored, sent) {
		return info.Version, nil
	}
	return "", refusal
}
