package storeclock

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/base/transport"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func expect(t *testing.T, what string, got, want time.Time) {
	t.Helper()
	if !got.Equal(want) {
		t.Errorf("%s is %v, want %v", what, got, want)
	}
}

func TestLowerBoundsIgnoreThisMachinesClock(t *testing.T) {
	for _, skew := range []time.Duration{-time.Hour, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			var c Clock
			c.Listen(t.Context())
			expect(t, "Reached, before any object", c.Reached(), time.Time{})
			expect(t, "ReachedByNow, before any object", c.ReachedByNow(), time.Time{})

			start := time.Now().Add(skew)
			c.Saw(start)
			c.Saw(start.Add(-time.Hour))
			time.Sleep(time.Minute)
			expect(t, "Reached", c.Reached(), start)
			expect(t, "ReachedByNow", c.ReachedByNow(), start.Add(time.Minute))

			c.Saw(start.Add(time.Second))
			expect(t, "Reached, after a newer object", c.Reached(), start.Add(time.Second))
			expect(t, "ReachedByNow, which was already later", c.ReachedByNow(), start.Add(time.Minute))
		})
	}
}

func TestProbe(t *testing.T) {
	now := time.Unix(1e9, 0)
	st := memstore.New(func() time.Time { return now })
	var c Clock
	c.Probe(t.Context(), fault.New(st, fault.Fail(objectstore.ErrPermanent)))
	expect(t, "Reached, after a refused probe", c.Reached(), time.Time{})
	c.Probe(t.Context(), st)
	expect(t, "Reached", c.Reached(), now)
	if page, err := st.List(t.Context(), "", "", 0); err != nil || len(page.Objects) > 0 {
		t.Errorf("the bucket has %v (%v), want nothing", page.Objects, err)
	}
}

func TestEstimateWithoutADate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Clock
		asked := time.Now()
		c.Listen(t.Context())
		time.Sleep(time.Minute) // a slow answer must not age the objects in it
		expect(t, "Estimate", c.Estimate(), asked)
	})
}

func TestDateIsOnlyAnEstimate(t *testing.T) {
	testutil.RealTime(t)
	date := time.Unix(4e9, 0)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", date.UTC().Format(http.TimeFormat))
	}))
	defer server.Close()
	var c Clock
	request, err := http.NewRequestWithContext(c.Listen(t.Context()), http.MethodHead, server.URL, nil)
	testutil.Must(t, err)
	response, err := new(transport.Transport).RoundTrip(request)
	testutil.Must(t, err)
	testutil.Must(t, response.Body.Close())
	expect(t, "Estimate", c.Estimate(), date)
	expect(t, "Reached", c.Reached(), time.Time{})
	expect(t, "ReachedByNow", c.ReachedByNow(), time.Time{})
}
