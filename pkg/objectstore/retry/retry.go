// Package retry does operations on object storage again that had no effect: the pauses
// and the bounds that all who read from it share.
package retry

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/pause"
)

const (
	// Attempts bounds how often a read is tried, and retryTimeout for how long where answers
	// don't come. Then whoever asked decides, and may ask again.
	Attempts     = 10
	retryTimeout = 10 * time.Second
)

// Pause waits before attempt n+1 (n counts from 1), up to two seconds. It returns the context's
// error if that ends first.
func Pause(ctx context.Context, n int) error { return pause.Before(ctx, n) }

// Do does fn until it succeeds, fails for good, has been tried attempts times or for
// longer than ten seconds (attempts 0: no bound), or ctx ends. again is told of each
// attempt that will be followed by another.
func Do(ctx context.Context, attempts int, again func(attempt int, err error), fn func() error) error {
	began := time.Now()
	for n := 1; ; n++ {
		err := fn()
		if err == nil || !objectstore.Retryable(err) || n == attempts || attempts > 0 && time.Since(began) > retryTimeout || ctx.Err() != nil {
			return err
		}
		again(n, err)
		if cause := Pause(ctx, n); cause != nil {
			return errors.Join(cause, err)
		}
	}
}

// Request calls Do with the default limits, and without reporting the retries.
func Request(ctx context.Context, fn func() error) error {
	return Do(ctx, Attempts, func(int, error) {}, fn)
}

// Prove is objectstore.Probe for a process that starts, and as patient as one that runs: while
// object storage doesn't answer it tries again, and logs every few seconds what it waits for.
func Prove(ctx context.Context, s objectstore.Store, log hclog.Logger) error {
	watched := &deletes{Store: s}
	defer func() {
		if err := watched.refused.Load(); err != nil {
			log.Warn("object storage lets nothing be deleted: each start leaves small objects below probe/", "event", logevent.DeleteRefused, "error", *err)
		}
	}()
	backoff := wait.Backoff{First: time.Second, Longest: longestWait}
	for {
		err := Probe(ctx, watched, log)
		if !objectstore.Retryable(err) && !errors.Is(err, objectstore.ErrUnknownOutcome) || ctx.Err() != nil {
			return err
		}
		log.Warn("waiting for object storage", "event", logevent.StorageAwaited, "store", s.String(), "error", err)
		if cause := backoff.Wait(ctx); cause != nil {
			return errors.Join(cause, err)
		}
	}
}

// Probe is objectstore.Probe that logs every few seconds while the store keeps it waiting.
func Probe(ctx context.Context, s objectstore.Store, log hclog.Logger) error {
	waiting, done := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer done()
	wg.Go(func() {
		for began := time.Now(); wait.For(waiting, progressInterval) == nil; {
			log.Info("still testing object storage", "event", logevent.StorageAwaited, "store", s.String(),
				"waited", time.Since(began).Round(time.Second))
		}
	})
	return objectstore.Probe(ctx, s)
}

// progressInterval is longer than the probe of a healthy store takes.
const progressInterval = 3 * time.Second

// deletes remembers that a delete was refused for good, which ends no proof.
type deletes struct {
	objectstore.Store
	refused atomic.Pointer[error]
}

func (d *deletes) Delete(ctx context.Context, key string, cond objectstore.Condition) error {
	err := d.Store.Delete(ctx, key, cond)
	if errors.Is(err, objectstore.ErrPermanent) {
		d.refused.Store(&err)
	}
	return err
}

// longestWait is between two proofs, each of which is dozens of requests to a store in trouble.
const longestWait = 5 * time.Second
