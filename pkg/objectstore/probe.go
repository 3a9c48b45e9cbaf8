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

// What a store may lack that Netsy can't do without. Each is found by Probe.
var (
	// ErrNoConditionalWrites: two writers could both win the same slot, and acknowledged data be lost.
	ErrNoConditionalWrites = errors.New("conflicting conditional writes are not refused")
	// ErrUnordered: a node that starts could miss part of the log.
	ErrUnordered = errors.New("listings are not in order")
)

const (
	// racers write one object at the same time. Two are enough to find a store that checks and writes
	// in two steps, if there are many races. More would be slow where a writer that finds the object
	// locked sleeps before it tries again: SeaweedFS takes over two seconds for each further writer.
	racers = 2
	// races is how many objects are created by racers, and how many others are replaced by them.
	races = 8
	names = 2 * races
	// retryTimeout is how long a request of the probe is repeated: longer than the second that some
	// stores want between two writes of one name, short for somebody who waits for a command.
	retryTimeout = 5 * time.Second
	// cleanUpTimeout is how long deleting the scratch objects may go on, also once ctx has ended:
	// a request or two, and short against the 15 s after which a service manager kills.
	cleanUpTimeout = 2 * time.Second
)

// Probe proves on scratch objects, which it deletes, that the store does what Netsy rests on: of
// several writers that create an object, or replace one version of it, exactly one succeeds, and
// listings are in order and begin after the key they are asked to, also after deletions. It returns ErrNoConditionalWrites
// or ErrUnordered if not; any other error (unreachable, credentials, no such bucket) is the Store's
// own. What is throttled or briefly unavailable is asked again for a few seconds.
// Run it once at the start of every process.
func Probe(ctx context.Context, s Store) error {
	p := newProbe(ctx, s, names)
	// This says best what is wrong with an address, a bucket, credentials or a clock, before many
	// requests at once do.
	if _, err := p.list(""); err != nil {
		return err
	}
	defer p.cleanUp()
	var g errgroup.Group
	for i := range races {
		g.Go(func() error { return p.raceToCreate(p.key(i)) })
		g.Go(func() error { return p.raceToReplace(p.key(races + i)) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if err := p.ordered(); err != nil {
		return err
	}
	return p.listsPastDeleted()
}

type probe struct {
	ctx     context.Context
	s       Store
	prefix  string      // of the scratch objects
	created atomic.Bool // there may be objects to delete
	late    atomic.Bool // a write got no answer, and may yet take effect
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
	if errors.Is(err, ErrPreconditionFailed) { // the echo of a write that was sent twice
		created, _, err = p.holder(key, "write")
		if err == nil && created == "" {
			return p.unfit(ErrNoConditionalWrites, "lets nobody create an object")
		}
	}
	if err != nil {
		return p.explained(key, err)
	}
	replaced, err := p.race(key, "replace the same version of an object", IfMatch(created))
	if err == nil && replaced == created {
		err = p.unfit(ErrNoConditionalWrites, "gives other contents the same version")
	}
	return err
}

func (p *probe) put(key string, body []byte, cond Condition) (Version, error) {
	return again(p.ctx, func() (Version, error) {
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

// race has several writers do the same to key at the same time, and returns the version of the one
// that won.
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
		return "", p.explained(key, errs[i])
	}
	// The object must hold what the winner wrote. Where nobody was told that he won, a client
	// library may have sent a write twice, and passed on the second answer.
	v, ours, err := p.holder(key, what)
	switch {
	case err != nil:
		return "", err
	case !ours:
		return "", p.unfit(ErrNoConditionalWrites, "lets nobody "+what)
	case result == oneWon && v != versions[i]:
		return "", p.unfit(ErrNoConditionalWrites, "refuses writes and does them all the same")
	}
	return v, nil
}

type outcome int

const (
	oneWon     outcome = iota
	severalWon         // the store checks and writes in two steps, or doesn't check
	allRefused         // or refused and unanswered
	unanswered         // too few answers to tell
	failed             // for a reason that isn't a condition
)

// classify says what the answers to writes that exclude each other show, and which of them shows it.
// One that the store couldn't take shows nothing, and isn't needed where one succeeded and another was refused.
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

// holder reads key back, and reports whether one of the writers that were to do what wrote it.
func (p *probe) holder(key, what string) (v Version, ours bool, err error) {
	var body []byte
	info, err := again(p.ctx, func() (info Info, err error) {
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

// explained returns err, or says that the store doesn't know conditions: some answer so with "not
// implemented", others with any refusal, and take the same write without a condition.
func (p *probe) explained(key string, err error) error {
	unsupported := errors.Is(err, errors.ErrUnsupported)
	if !unsupported && errors.Is(err, ErrPermanent) {
		_, plain := p.s.Put(p.ctx, key, content("write", 0), Always())
		unsupported = plain == nil
	}
	if unsupported {
		p.created.Store(true)
		return p.unfit(ErrNoConditionalWrites, "refuses conditional writes")
	}
	return err
}

func (p *probe) list(after string) (Page, error) {
	return again(p.ctx, func() (Page, error) { return p.s.List(p.ctx, p.prefix, after, 0) })
}

// ordered lists the second half of the scratch objects.
func (p *probe) ordered() error {
	page, err := p.list(p.key(races - 1))
	if err != nil {
		return err
	}
	if len(page.Objects) != races {
		return p.unfit(ErrUnordered, "lists other objects than those after a key")
	}
	for i, o := range page.Objects {
		if o.Key != p.key(races+i) {
			return p.unfit(ErrUnordered, "doesn't list objects in the order of their names")
		}
	}
	return nil
}

// listsPastDeleted deletes the first half of the scratch objects, and asks for a page of one. A store with
// versioning may count what was deleted against the page, and end the listing early.
func (p *probe) listsPastDeleted() error {
	if p.delete(p.ctx, 0, races) != nil {
		return p.ctx.Err() // a process may run without the permission to delete
	}
	p.from = races
	page, err := again(p.ctx, func() (Page, error) { return p.s.List(p.ctx, p.prefix, "", 1) })
	if err != nil {
		return err
	}
	if len(page.Objects) == 1 && page.More {
		// A late write may have created a deleted object again.
		if first := page.Objects[0].Key; first == p.key(races) || first < p.key(races) && p.late.Load() {
			return nil
		}
	}
	return p.unfit(ErrUnordered, "lists the wrong objects after some were deleted (if the bucket has versioning, try one without)")
}

// unfit says that the store can't hold a cluster, why, and what to do.
func (p *probe) unfit(lack error, does string) error {
	hint := fmt.Sprintf("%s %s, so a cluster's data would not be safe there: use a store that docs/buckets.md lists", p.s, does)
	if lack == ErrNoConditionalWrites {
		hint += ", and no proxy that drops If-None-Match and If-Match (if the bucket has versioning, try one without)"
	}
	return &Error{Kind: ErrPermanent, Op: "probe", Key: p.prefix, Err: lack, Hint: hint}
}

// cleanUp deletes the scratch objects. One that is left does no harm, so nothing depends on it.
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
		g.Go(func() error {
			_, err := again(ctx, func() (struct{}, error) { return struct{}{}, p.s.Delete(ctx, p.key(i), Always()) })
			return err
		})
	}
	return g.Wait()
}

// again repeats a request while the store is unavailable or the outcome is unknown. A write that took
// effect the first time is refused the second time, which the probe allows for.
func again[T any](ctx context.Context, request func() (T, error)) (T, error) {
	for began, n := time.Now(), 1; ; n++ {
		v, err := request()
		transient := Retryable(err) || errors.Is(err, ErrUnknownOutcome)
		if !transient || time.Since(began) > retryTimeout || pause.Before(ctx, min(n, 4)) != nil {
			return v, err
		}
	}
}

// Writable fails unless an object can be created now. It is a look, where Probe is a proof.
func Writable(ctx context.Context, s Store) error {
	p := newProbe(ctx, s, 1)
	defer p.cleanUp()
	_, err := s.Put(ctx, p.key(0), content("write", 0), IfAbsent())
	p.created.Store(err == nil)
	if errors.Is(err, ErrUnknownOutcome) { // one attempt only: the store is in trouble, and the object probably absent
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTimeout)
		defer cancel()
		_ = s.Delete(ctx, p.key(0), Always())
	}
	return err
}
