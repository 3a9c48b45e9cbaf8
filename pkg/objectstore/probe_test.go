package objectstore_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

// rewrite changes requests on their way to the store.
func rewrite(change func(*fault.Request)) fault.Fault {
	return func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
		c := *r
		change(&c)
		return next(ctx, &c)
	}
}

// A server without KMS answers "not implemented" to each write, whatever its condition.
func TestProbeBlamesConditionsOnlyIfAPlainWriteSucceeds(t *testing.T) {
	refusal := objectstore.Errorf(objectstore.ErrPermanent, "put", "", "%w", errors.ErrUnsupported)
	refuse := func(context.Context, *fault.Request, fault.Next) (fault.Response, error) {
		return fault.Response{}, refusal
	}
	err := objectstore.Probe(t.Context(), fault.New(memstore.New(nil), fault.If(fault.Puts(""), refuse)))
	if !errors.Is(err, refusal) || errors.Is(err, objectstore.ErrNoConditionalWrites) {
		t.Errorf("got %v, want the server's own refusal", err)
	}
}

// TestProbeFindsOut checks that Probe detects each kind of defective store and deletes its scratch objects.
func TestProbeFindsOut(t *testing.T) {
	drop := func(absent bool) fault.Fault {
		return rewrite(func(r *fault.Request) {
			if r.Op == "put" && r.Cond.IsAbsent() == absent {
				r.Cond = objectstore.Always()
			}
		})
	}
	refuse := func(cause error) fault.Fault {
		return func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
			if r.Op == "put" && r.Cond != objectstore.Always() {
				return fault.Response{}, objectstore.Errorf(objectstore.ErrPermanent, r.Op, r.Key, "%w", cause)
			}
			return next(ctx, r)
		}
	}
	listing := func(change func(*objectstore.Page)) fault.Fault {
		return func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
			resp, err := next(ctx, r)
			if r.Op == "list" {
				change(&resp.Page)
			}
			return resp, err
		}
	}
	for name, c := range map[string]struct {
		f    fault.Fault
		lack error
		says string
	}{
		"creates over":        {drop(true), objectstore.ErrNoConditionalWrites, "lets several writers create the same object"},
		"swaps stale":         {drop(false), objectstore.ErrNoConditionalWrites, "lets several writers replace the same version"},
		"checks, then writes": {checksThenWrites(), objectstore.ErrNoConditionalWrites, "lets several writers create the same object"},
		"refuses and writes":  {refusesAndWrites, objectstore.ErrNoConditionalWrites, ""}, // the message depends on which writer is last
		"knows no conditions": {refuse(errors.ErrUnsupported), objectstore.ErrNoConditionalWrites, "refuses conditional writes"},
		"refuses conditions":  {refuse(errors.New("bad request")), objectstore.ErrNoConditionalWrites, "refuses conditional writes"},
		"same version for other bytes": {fault.If(fault.Puts(""), func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
			resp, err := next(ctx, r)
			resp.Version = "always the same"
			return resp, err
		}), objectstore.ErrNoConditionalWrites, ""},
		"ignores start-after": {rewrite(func(r *fault.Request) { r.StartAfter = "" }), objectstore.ErrUnordered, "lists the wrong objects after a given key"},
		"lists without order": {listing(func(p *objectstore.Page) { slices.Reverse(p.Objects) }), objectstore.ErrUnordered, "doesn't list objects in the order of their names"},
		"stops at deleted objects": {listing(func(p *objectstore.Page) {
			if len(p.Objects) == 1 {
				*p = objectstore.Page{}
			}
		}), objectstore.ErrUnordered, "after some were deleted"},
		"lists deleted objects": {listing(func(p *objectstore.Page) {
			if len(p.Objects) == 1 {
				p.Objects[0].Key = strings.TrimSuffix(p.Objects[0].Key, "08") + "00"
			}
		}), objectstore.ErrUnordered, "after some were deleted"},
		"lists less than all": {listing(func(p *objectstore.Page) { p.Objects = p.Objects[:len(p.Objects)/2] }), objectstore.ErrUnordered, "after a given key"},
	} {
		t.Run(name, func(t *testing.T) {
			mem := memstore.New(nil)
			err := objectstore.Probe(t.Context(), fault.New(mem, c.f))
			if !errors.Is(err, c.lack) || !errors.Is(err, objectstore.ErrPermanent) || !strings.Contains(err.Error(), c.says) || !strings.Contains(err.Error(), "docs/install/bucket.md") {
				t.Fatalf("probe: %v", err)
			}
			empty(t, mem)
		})
	}
}

// checksThenWrites simulates a store that checks the condition and writes in two separate steps.
func checksThenWrites() fault.Fault {
	var looked sync.WaitGroup
	looked.Add(2)
	return func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
		if r.Op != "put" || !strings.HasSuffix(r.Key, "-00") || !r.Cond.IsAbsent() {
			return next(ctx, r)
		}
		looked.Done()
		looked.Wait()
		c := *r
		c.Cond = objectstore.Always()
		return next(ctx, &c)
	}
}

// refusesAndWrites reports a failed precondition but performs the write anyway.
func refusesAndWrites(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
	resp, err := next(ctx, r)
	if errors.Is(err, objectstore.ErrPreconditionFailed) && r.Op == "put" {
		c := *r
		c.Cond = objectstore.Always()
		_, _ = next(ctx, &c)
	}
	return resp, err
}

// TestProbeDeletes checks that Probe accepts a store that ignores conditions on deletes.
func TestProbeDeletes(t *testing.T) {
	mem := memstore.New(nil)
	s := fault.New(mem, rewrite(func(r *fault.Request) {
		if r.Op == "delete" {
			r.Cond = objectstore.Always()
		}
	}))
	if err := objectstore.Probe(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	empty(t, mem)
}

// TestProbeEcho checks that Probe tolerates client library retries, which turn successes into failed preconditions.
func TestProbeEcho(t *testing.T) {
	mem := memstore.New(nil)
	if err := objectstore.Probe(t.Context(), fault.New(mem, fault.EchoedRetry())); err != nil {
		t.Error(err)
	}
	empty(t, mem)
}

// TestProbePatience checks that Probe retries any request after a transient failure, but not after a permanent one.
func TestProbePatience(t *testing.T) {
	requests := 0
	count := fault.New(memstore.New(nil), fault.Hook(func(*fault.Request) { requests++ }))
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		s := fault.New(count, func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
			mu.Lock()
			defer mu.Unlock()
			return next(ctx, r)
		})
		if err := objectstore.Probe(t.Context(), s); err != nil {
			t.Fatal(err)
		}
	})
	all := func(*fault.Request) bool { return true }
	for nth := 1; nth <= requests; nth++ {
		for kind, want := range map[error]error{objectstore.ErrUnavailable: nil, objectstore.ErrPermanent: objectstore.ErrPermanent} {
			synctest.Test(t, func(t *testing.T) {
				mem := memstore.New(nil)
				op := "" // the operation that fails
				fail := func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
					op = r.Op
					return fault.Fail(kind)(ctx, r, next)
				}
				err := objectstore.Probe(t.Context(), fault.New(mem, fault.Nth(all, nth, 1, fail)))
				if op == "delete" {
					want = nil // a leftover object is harmless
				} else if kind == objectstore.ErrUnavailable {
					empty(t, mem)
				}
				if !errors.Is(err, want) || (err == nil) != (want == nil) {
					t.Errorf("%v at request %d: %v", kind, nth, err)
				}
			})
		}
	}
	for _, kind := range []error{objectstore.ErrUnavailable, objectstore.ErrUnknownOutcome} {
		synctest.Test(t, func(t *testing.T) {
			s := fault.New(memstore.New(nil), fault.If(fault.Puts(""), fault.Fail(kind)))
			began := time.Now()
			err := objectstore.Probe(t.Context(), s)
			if took := time.Since(began); !errors.Is(err, kind) || errors.Is(err, objectstore.ErrNoConditionalWrites) || took > 10*time.Second {
				t.Errorf("after %v: %v", took, err)
			}
		})
	}
}

// TestProbeThrottled checks that Probe takes little more than two seconds on a store that allows one write or delete
// per key per second.
func TestProbeThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := memstore.New(nil)
		s := fault.New(mem, fault.OneWriteASecond())
		began := time.Now()
		if err := objectstore.Probe(t.Context(), s); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("it took %v", took)
		}
		empty(t, mem)
	})
}

func empty(t *testing.T, s objectstore.Store) {
	t.Helper()
	page, err := s.List(t.Context(), "", "", 0)
	if err != nil || len(page.Objects) != 0 {
		t.Fatalf("the probe left %+v, %v", page.Objects, err)
	}
}

// TestProbeGivenUp checks that Probe cleans up after cancellation, but for no longer than two seconds.
func TestProbeGivenUp(t *testing.T) {
	for _, answers := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			mem := memstore.New(nil)
			s := fault.New(mem, func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
				switch {
				case r.Op == "get":
					stop()
					return fault.Response{}, ctx.Err()
				case r.Op == "delete" && !answers:
					<-ctx.Done()
					return fault.Response{}, ctx.Err()
				}
				return next(ctx, r)
			})
			began := time.Now()
			err := objectstore.Probe(ctx, s)
			if !errors.Is(err, context.Canceled) {
				t.Errorf("%v", err)
			}
			if took := time.Since(began); took > 2*time.Second {
				t.Errorf("it took %v", took)
			}
			if answers {
				empty(t, mem)
			}
		})
	}
}

func TestAccepts(t *testing.T) {
	mem := memstore.New(nil)
	if err := objectstore.Accepts(t.Context(), mem, 0); err != nil {
		t.Fatal(err)
	}
	empty(t, mem)
	full := fault.New(mem, fault.If(fault.Puts(""), fault.Fail(objectstore.ErrPermanent)))
	if err := objectstore.Accepts(t.Context(), full, 0); !errors.Is(err, objectstore.ErrPermanent) {
		t.Fatal(err)
	}
}

// TestProbeContendedLocks simulates a store like SeaweedFS, where a writer sleeps once for each writer ahead of it.
// Probe must incur only one such sleep.
func TestProbeContendedLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		ahead := map[string]time.Duration{}
		s := fault.New(memstore.New(nil), fault.If(fault.Puts(""), fault.Hook(func(r *fault.Request) {
			mu.Lock()
			wait := ahead[r.Key+r.Cond.String()]
			ahead[r.Key+r.Cond.String()] += 2 * time.Second
			mu.Unlock()
			time.Sleep(wait)
		})))
		began := time.Now()
		if err := objectstore.Probe(t.Context(), s); err != nil || time.Since(began) > 2*time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

// TestProbeLostAnswer checks that Probe succeeds when the response to any one write is lost.
func TestProbeLostAnswer(t *testing.T) {
	for nth := 1; nth <= 40; nth++ {
		synctest.Test(t, func(t *testing.T) {
			lose := func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
				_, _ = next(ctx, r)
				return fault.Fail(objectstore.ErrUnknownOutcome)(ctx, r, next)
			}
			if err := objectstore.Probe(t.Context(), fault.New(memstore.New(nil), fault.Nth(fault.Puts(""), nth, 1, lose))); err != nil {
				t.Errorf("write %d: %v", nth, err)
			}
		})
	}
}

// TestProbeLateWrite covers an unanswered write that recreates its object after the probe has deleted it.
func TestProbeLateWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var late fault.Late
		first := func(r *fault.Request) bool { return r.Op == "put" && strings.HasSuffix(r.Key, "-00") }
		landed := false
		land := fault.After(func(r *fault.Request, _ error) {
			if r.Op == "delete" && strings.HasSuffix(r.Key, "-00") {
				landed, _ = late.Land(t.Context())
			}
		})
		err := objectstore.Probe(t.Context(), fault.New(memstore.New(nil), land, fault.Once(first, late.Fault())))
		if err != nil || !landed {
			t.Errorf("the write has landed: %t, and the probe says: %v", landed, err)
		}
	})
}
