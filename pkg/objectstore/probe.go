package objectstore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/objectstore/internal/pause"
)

// Probe returns these errors if a store lacks a guarantee that Netsy requires.
var (
	// ErrNoConditionalWrites means that two writers could both win the same slot, which would lose acknowledged data.
	ErrNoConditionalWrites = errors.New("conflicting conditional writes are not refused")
	// ErrUnordered means that listings are unreliable, so a starting node could miss part of the log.
	ErrUnordered = errors.New("listings are not in order")
)

const (
	// racers is the number of concurrent writers per object. Over many races, two are enough to expose a store that
	// checks and writes in separate steps. More would be slow on stores that sleep and retry when an object is locked:
	// SeaweedFS takes over two seconds for each additional writer.
	racers = 2
	// races is the number of races to create an object, and also the number of races to replace one.
	races = 8
	names = 2 * races
	// retryTimeout is how long the probe retries a request. It exceeds the one second that some stores require between
	// writes to a key, but is short enough for an interactive command.
	retryTimeout = 5 * time.Second
	// cleanUpTimeout bounds the deletion of the scratch objects, which continues after ctx is done. It allows for a
	// request or two, and is well below the 15 s after which a service manager kills the process.
	cleanUpTimeout = 2 * time.Second
)

// Probe verifies that the store provides the guarantees that Netsy depends on, using scratch objects that it deletes
// afterwards:
//
//   - When several writers create the same object, or replace the same version, exactly one succeeds. Otherwise Probe
//     returns ErrNoConditionalWrites.
//   - Listings are sorted and start after the requested key, even after deletions. Otherwise Probe returns
//     ErrUnordered.
//
// Any other error, such as bad credentials or a missing bucket, comes from the Store. Transient failures are retried
// for a few seconds. Every process should call Probe once at startup. Exercise tests the rest of the contract.
func Probe(ctx context.Context, s Store) error {
	p := newProbe(ctx, s, names)
	// Begin with a single listing, which gives the clearest error for a bad address, bucket, credentials or clock.
	if _, err := p.list(""); err != nil {
		return err
	}
	defer p.cleanUp()
	if err := p.runRaces(races); err != nil {
		return err
	}
	if err := p.ordered(); err != nil {
		return err
	}
	return p.checkListingAfterDeletes()
}

// Recheck is for a short job on a store that has passed Probe in another process. With an eighth of
// the writes, it finds bad credentials, and a proxy that drops the conditions of writes.
func Recheck(ctx context.Context, s Store) error {
	p := newProbe(ctx, s, 2)
	defer p.cleanUp()
	return p.runRaces(1)
}

// runRaces runs n races of each kind.
func (p *probe) runRaces(n int) error {
	var g errgroup.Group
	for i := range n {
		g.Go(func() error { return p.raceToCreate(p.key(i)) })
		g.Go(func() error { return p.raceToReplace(p.key(n + i)) })
	}
	return g.Wait()
}

type probe struct {
	ctx     context.Context
	s       Store
	prefix  string      // key prefix of the scratch objects
	created atomic.Bool // there may be objects to delete
	late    atomic.Bool // a write got no response and may still take effect
	// The scratch objects that cleanUp deletes are key(from) up to, but not including, key(to).
	from, to int
}

func newProbe(ctx context.Context, s Store, objects int) *probe {
	return &probe{ctx: ctx, s: s, prefix: "probe/" + rand.Text() + "-", to: objects}
}

func (p *probe) key(i int) string { return fmt.Sprintf("%s%02d", p.prefix, i) }

// raceToCreate has several writers create key.
func (p *probe) raceToCreate(key string) error {
	_, err := p.race(key, "create the same object", IfAbsent())
	return err
}

// raceToReplace creates key, and has several writers replace that version of it.
func (p *probe) raceToReplace(key string) error {
	created, err := p.put(key, content("write", 0), IfAbsent())
	if errors.Is(err, ErrPreconditionFailed) { // the write may have been sent twice
		created, _, err = p.readBack(key, "write")
		if err == nil && created == "" {
			return p.unfit(ErrNoConditionalWrites, "refuses every attempt to create an object")
		}
	}
	if err != nil {
		return p.diagnose(key, err)
	}
	replaced, err := p.race(key, "replace the same version of an object", IfMatch(created))
	if err == nil && replaced == created {
		err = p.unfit(ErrNoConditionalWrites, "gives different contents the same version")
	}
	return err
}

func (p *probe) put(key string, body []byte, cond Condition) (Version, error) {
	return withRetries(p.ctx, func() (Version, error) {
		began := time.Now()
		v, err := p.s.Put(p.ctx, key, body, cond)
		if err == nil || errors.Is(err, ErrPreconditionFailed) || errors.Is(err, ErrUnknownOutcome) {
			p.created.Store(true)
		}
		if errors.Is(err, ErrUnknownOutcome) || time.Since(began) >= pause.Hedge {
			p.late.Store(true)
		}
		return v, err
	})
}

// race has several writers put key concurrently under the same condition, and returns the winner's version.
func (p *probe) race(key, what string, cond Condition) (Version, error) {
	versions, errs := make([]Version, racers), make([]error, racers)
	var wg sync.WaitGroup
	for i := range racers {
		wg.Go(func() { versions[i], errs[i] = p.put(key, content(what, i), cond) })
	}
	wg.Wait()
	result, i := classify(errs)
	switch result {
	case severalWon:
		return "", p.unfit(ErrNoConditionalWrites, "lets several writers "+what)
	case unanswered, failed:
		return "", p.diagnose(key, errs[i])
	}
	// The object must contain the winner's data. If no writer saw a success, a client library may have sent a write
	// twice and returned the second response.
	v, ours, err := p.readBack(key, what)
	switch {
	case err != nil:
		return "", err
	case !ours:
		return "", p.unfit(ErrNoConditionalWrites, "refuses every attempt to "+what)
	case result == oneWon && v != versions[i]:
		return "", p.unfit(ErrNoConditionalWrites, "applies writes that it reports as refused")
	}
	return v, nil
}

type outcome int

const (
	oneWon     outcome = iota
	severalWon         // the store checks the condition non-atomically, or not at all
	allRefused         // every write that got a response was refused
	unanswered         // too few responses to decide
	failed             // a write failed for a reason other than its condition
)

// classify determines the outcome of a race from the writers' errors, and returns the index of the deciding one. A
// throttled write proves nothing, and is ignored if one other write succeeded and another was refused.
func classify(errs []error) (o outcome, which int) {
	won, refused, unclear, throttled := -1, 0, -1, -1
	for i, err := range errs {
		switch {
		case err == nil && won >= 0:
			return severalWon, i
		case err == nil:
			won = i
		case errors.Is(err, ErrPreconditionFailed):
			refused++
		case errors.Is(err, ErrUnknownOutcome):
			unclear = i
		case Retryable(err):
			throttled = i
		}
	}
	for i, err := range errs {
		if err != nil && !errors.Is(err, ErrPreconditionFailed) && !errors.Is(err, ErrUnknownOutcome) && !Retryable(err) {
			return failed, i
		}
	}
	switch {
	case throttled >= 0 && (won < 0 || refused == 0):
		return failed, throttled
	case refused == 0:
		return unanswered, unclear
	case won >= 0:
		return oneWon, won
	default:
		return allRefused, 0
	}
}

func content(what string, i int) []byte { return fmt.Appendf(nil, "netsy probe: %s, %d", what, i) }

// readBack reads key, and reports whether its contents were written by one of the writers in the named race.
func (p *probe) readBack(key, what string) (v Version, ours bool, err error) {
	var body []byte
	info, err := withRetries(p.ctx, func() (info Info, err error) {
		body, info, err = ReadAll(p.ctx, p.s, key, 1<<10)
		return info, err
	})
	if errors.Is(err, ErrNotFound) {
		return "", false, nil
	}
	for i := range racers {
		ours = ours || string(body) == string(content(what, i))
	}
	return info.Version, ours, err
}

// diagnose returns ErrNoConditionalWrites if the store accepts without a condition the write that it refused with err.
// Otherwise it returns err: "not implemented" can also mean another part of the request, such as its encryption.
func (p *probe) diagnose(key string, err error) error {
	if !errors.Is(err, ErrPermanent) {
		return err
	}
	if _, plain := p.s.Put(p.ctx, key, content("write", 0), Always()); plain != nil {
		return err
	}
	p.created.Store(true)
	return p.unfit(ErrNoConditionalWrites, fmt.Sprintf("refuses conditional writes (%v)", err))
}

func (p *probe) list(after string) (Page, error) {
	return withRetries(p.ctx, func() (Page, error) { return p.s.List(p.ctx, p.prefix, after, 0) })
}

// ordered checks that a listing of the second half of the scratch objects is complete and sorted.
func (p *probe) ordered() error {
	page, err := p.list(p.key(races - 1))
	if err != nil {
		return err
	}
	if len(page.Objects) != races {
		return p.unfit(ErrUnordered, "lists the wrong objects after a given key")
	}
	for i, o := range page.Objects {
		if o.Key != p.key(races+i) {
			return p.unfit(ErrUnordered, "doesn't list objects in the order of their names")
		}
	}
	return nil
}

// checkListingAfterDeletes refuses a store whose listing can end early. A versioned store may count the markers of deleted
// objects against a page's size, and then call the empty page the last one. A node would take that for the end of the log.
// So the probe deletes the first half of its scratch objects, and asks for one key: it must get the first of the second half.
func (p *probe) checkListingAfterDeletes() error {
	if p.delete(p.ctx, 0, races) != nil {
		return p.ctx.Err() // nil unless cancelled: a process without the permission to delete skips this check
	}
	p.from = races
	page, err := withRetries(p.ctx, func() (Page, error) { return p.s.List(p.ctx, p.prefix, "", 1) })
	if err != nil {
		return err
	}
	if len(page.Objects) == 1 && page.More {
		// A late write may have created a deleted object again.
		if first := page.Objects[0].Key; first == p.key(races) || (first < p.key(races) && p.late.Load()) {
			return nil
		}
	}
	return p.unfit(ErrUnordered, "lists the wrong objects after some were deleted (if the bucket has versioning, try one without)")
}

// unfit returns an error that explains why the store can't hold a cluster, and what to do about it.
func (p *probe) unfit(lack error, does string) error {
	hint := fmt.Sprintf("%s %s, so a cluster's data would not be safe there: use a store that docs/install/bucket.md lists", p.s, does)
	if lack == ErrNoConditionalWrites {
		hint += ", and no proxy that drops If-None-Match and If-Match (if the bucket has versioning, try one without)"
	}
	return &Error{Kind: ErrPermanent, Op: "probe", Key: p.prefix, Err: lack, Hint: hint}
}

// cleanUp deletes the scratch objects on a best-effort basis. Leftovers are harmless.
func (p *probe) cleanUp() {
	if !p.created.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(p.ctx), cleanUpTimeout)
	defer cancel()
	_ = p.delete(ctx, p.from, p.to)
}

func (p *probe) delete(ctx context.Context, from, to int) error {
	var g errgroup.Group
	for i := from; i < to; i++ {
		g.Go(func() error { return p.remove(ctx, p.key(i), Always()) })
	}
	return g.Wait()
}

func (p *probe) remove(ctx context.Context, key string, cond Condition) error {
	_, err := withRetries(ctx, func() (struct{}, error) { return struct{}{}, p.s.Delete(ctx, key, cond) })
	return err
}

// withRetries retries a request while the store is unavailable or the outcome is unknown. If a write's first attempt
// took effect, its retry is refused, which the probe tolerates.
func withRetries[T any](ctx context.Context, request func() (T, error)) (T, error) {
	for began, n := time.Now(), 1; ; n++ {
		v, err := request()
		transient := Retryable(err) || errors.Is(err, ErrUnknownOutcome)
		if !transient || time.Since(began) > retryTimeout || pause.Before(ctx, min(n, 4)) != nil {
			return v, err
		}
	}
}

// Accepts checks that an object of at least size bytes can be created now. Unlike Probe, it doesn't verify the store's
// guarantees.
func Accepts(ctx context.Context, s Store, size int) error {
	cleanUp, err := TryWrite(ctx, s, size)
	cleanUp()
	return err
}

// TryWrite is like Accepts, for callers that time the write. They must call cleanUp, which deletes
// the object even if ctx is done. Some stores throttle that for a second after the write.
func TryWrite(ctx context.Context, s Store, size int) (cleanUp func(), err error) {
	body := content("write", 0)
	body = append(body, make([]byte, max(size-len(body), 0))...)
	p := newProbe(ctx, s, 1)
	_, err = s.Put(ctx, p.key(0), body, IfAbsent())
	p.created.Store(err == nil)
	if errors.Is(err, ErrUnknownOutcome) { // delete without retries: the store is failing, and the object is probably absent
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTimeout)
		defer cancel()
		_ = s.Delete(ctx, p.key(0), Always())
	}
	return p.cleanUp, err
}
