package retry

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/pause"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func unavailable() error {
	return objectstore.Errorf(objectstore.ErrUnavailable, "get", "k", "injected")
}

func TestDo(t *testing.T) {
	permanent := objectstore.Errorf(objectstore.ErrPermanent, "get", "k", "injected")
	unknown := objectstore.Errorf(objectstore.ErrUnknownOutcome, "put", "k", "injected")
	for name, c := range map[string]struct {
		errs     []error // errors of the first attempts; later attempts succeed
		attempts int
		calls    int
		want     error
	}{
		"success":         {nil, 3, 1, nil},
		"third time":      {[]error{unavailable(), unavailable()}, 3, 3, nil},
		"given up":        {[]error{unavailable(), unavailable(), unavailable()}, 3, 3, objectstore.ErrUnavailable},
		"permanent":       {[]error{permanent}, 3, 1, objectstore.ErrPermanent},
		"unknown outcome": {[]error{unknown}, 3, 1, objectstore.ErrUnknownOutcome},
		"no bound":        {make([]error, 0), 0, 1, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls, told := 0, 0
			err := Do(t.Context(), c.attempts, func(n int, _ error) { told++ }, func() error {
				calls++
				if calls <= len(c.errs) {
					return c.errs[calls-1]
				}
				return nil
			})
			if calls != c.calls || told != calls-1 || !errors.Is(err, c.want) {
				t.Errorf("%s: %d calls, told of %d: %v", name, calls, told, err)
			}
		})
	}
}

// TestPatience checks that slow failures hit the time limit before the limit on attempts.
func TestPatience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		err := Do(t.Context(), Attempts, func(int, error) {}, func() error {
			calls++
			time.Sleep(retryTimeout / 2)
			return unavailable()
		})
		if calls != 2 || !errors.Is(err, objectstore.ErrUnavailable) {
			t.Errorf("%d calls: %v", calls, err)
		}
	})
}

func TestEndsWithItsContext(t *testing.T) {
	why := errors.New("why")
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancelCause(t.Context())
		err := Do(ctx, 0, func(int, error) { cancel(why) }, unavailable)
		if !errors.Is(err, why) || !errors.Is(err, objectstore.ErrUnavailable) {
			t.Error(err)
		}
	})
}

func TestPausesGrowAndAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for n := 1; n < 50; n++ {
			began := time.Now()
			if err := Pause(t.Context(), n); err != nil {
				t.Fatal(err)
			}
			if d, most := time.Since(began), min(pause.Longest, pause.First<<min(n-1, 10)); d < most/2 || d > most {
				t.Errorf("pause %d took %v", n, d)
			}
		}
	})
}

// TestProve checks that startup survives an outage of several minutes and logs why it is waiting, but fails immediately
// on a permanent error.
func TestProve(t *testing.T) {
	for _, kind := range []error{objectstore.ErrUnavailable, objectstore.ErrUnknownOutcome} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			began := time.Now()
			s := fault.New(memstore.New(nil), func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
				if time.Since(began) < 3*time.Minute && r.Op != "list" {
					return fault.Fail(kind)(ctx, r, next)
				}
				return next(ctx, r)
			})
			err := Prove(t.Context(), s, hclog.New(&hclog.LoggerOptions{Output: &log}))
			if took := time.Since(began); err != nil || took < 3*time.Minute || took > 4*time.Minute || !strings.Contains(log.String(), "event=storage_awaited") {
				t.Errorf("after %v: %v\n%s", took, err, log.String())
			}
		})
	}
	s := fault.New(memstore.New(nil), fault.Fail(objectstore.ErrPermanent))
	if err := Prove(t.Context(), s, hclog.NewNullLogger()); !errors.Is(err, objectstore.ErrPermanent) {
		t.Error(err)
	}
}

// TestProveWithoutDeletes checks that a missing delete permission is logged once and doesn't prevent startup.
func TestProveWithoutDeletes(t *testing.T) {
	var log bytes.Buffer
	s := fault.New(memstore.New(nil), fault.If(fault.Ops("", "delete"), fault.Fail(objectstore.ErrPermanent)))
	err := Prove(t.Context(), s, hclog.New(&hclog.LoggerOptions{Output: &log}))
	if err != nil || strings.Count(log.String(), "event=delete_refused") != 1 {
		t.Errorf("%v\n%s", err, log.String())
	}
}

func TestProveSaysThatItWaits(t *testing.T) {
	for delay, lines := range map[time.Duration]int{0: 0, 7100 * time.Millisecond: 7} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			s := fault.New(memstore.New(nil), fault.If(fault.Ops("", "list"), fault.Hook(func(*fault.Request) { time.Sleep(delay) })))
			err := Prove(t.Context(), s, hclog.New(&hclog.LoggerOptions{Output: &log}))
			if err != nil || strings.Count(log.String(), "event=storage_awaited") != lines {
				t.Errorf("listings of %v: %v\n%s", delay, err, log.String())
			}
		})
	}
}

func TestRequestRetriesAndGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		calls := 0
		err := Request(ctx, func() error { calls++; return unavailable() })
		if calls < 2 || calls > Attempts || !errors.Is(err, objectstore.ErrUnavailable) {
			t.Errorf("%d calls: %v", calls, err)
		}
	})
}
