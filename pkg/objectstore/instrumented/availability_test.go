package instrumented

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

func failure(kind error) error {
	e := &objectstore.Error{Kind: kind, Op: "get", Key: "k", Err: fmt.Errorf("around: %w", errors.New("why"))}
	if kind == objectstore.ErrPermanent {
		e.Hint = "repair it"
	}
	return fmt.Errorf("around: %w", e)
}

// TestReach applies one request per row, and checks the state after each.
func TestReach(t *testing.T) {
	unavailable, unknown, permanent := failure(objectstore.ErrUnavailable), failure(objectstore.ErrUnknownOutcome), failure(objectstore.ErrPermanent)
	var r Availability
	for i, c := range []struct {
		at    int // seconds
		op    string
		err   error
		since int // start of the outage, or 0 if none
		lasts bool
		what  string
	}{
		{1, "get", unavailable, 1, false, "doesn't answer"},
		{3, "list", permanent, 1, false, "refuses requests"},
		{4, "get", unavailable, 1, true, "doesn't answer"},
		{5, "get", fmt.Errorf("%w: %w", objectstore.ErrUnavailable, context.Canceled), 1, true, "doesn't answer"}, // cancelled by the caller
		{6, "stat", failure(objectstore.ErrNotFound), 0, false, ""},
		{10, "put", unknown, 10, false, "takes no writes"}, // a full bucket
		{12, "get", nil, 10, false, "takes no writes"},
		{13, "delete", nil, 10, false, "takes no writes"},
		{14, "put", failure(objectstore.ErrPreconditionFailed), 10, false, "takes no writes"},
		{15, "put", unknown, 10, true, "takes no writes"},
		{16, "get", unavailable, 10, true, "doesn't answer"},
		{17, "put", permanent, 10, true, "refuses requests"},
		{17, "stat", nil, 10, true, "refuses writes"},
		{17, "put", nil, 0, false, ""},
		{20, "put", unknown, 20, false, "takes no writes"},
		{21, "get", unavailable, 21, false, "doesn't answer"},
		{24, "get", unavailable, 21, true, "doesn't answer"},
		{25, "get", nil, 20, false, "takes no writes"},
		{34, "get", nil, 20, false, "takes no writes"},
		{35, "get", nil, 0, false, ""}, // no further write was attempted
		{40, opCreate, unknown, 40, false, "takes no writes"},
		{42, "put", nil, 40, false, "takes no writes"}, // overwrites still succeed
		{43, opCreate, unknown, 40, true, "takes no writes"},
		{44, opCreate, nil, 0, false, ""},
	} {
		now := time.Unix(int64(c.at), 0)
		r.note(now, c.op, c.err)
		o := r.Away()
		if (o.Err != nil) != (c.since > 0) || c.since > 0 && !o.Since.Equal(time.Unix(int64(c.since), 0)) || o.Lasts() != c.lasts {
			t.Errorf("%d: %+v: %+v", i, c, o)
		}
		why := "why"
		if strings.Contains(c.what, "refuses") {
			why = "repair it"
		}
		if says := fmt.Sprintf("object storage %s since 00:00:%02d UTC: %s", c.what, c.since, why); c.since > 0 && o.Describe() != says {
			t.Errorf("%d: %s, want %s", i, o.Describe(), says)
		}
	}
}

func TestLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Availability
		for _, took := range []time.Duration{lateAfter - 1, lateAfter + 1} {
			answered := r.await()
			time.Sleep(took)
			during := r.Late()
			if answered(); during != (took > lateAfter) || r.Late() {
				t.Errorf("a read of %v: late %t before its answer, and %t after", took, during, r.Late())
			}
		}
	})
}

func TestOnlyAnOutageCountsAsAFailure(t *testing.T) {
	for kind, want := range map[error]bool{
		objectstore.ErrUnavailable: true, objectstore.ErrUnknownOutcome: true,
		objectstore.ErrNotFound: false, objectstore.ErrPreconditionFailed: false, objectstore.ErrPermanent: false,
	} {
		var a Availability
		a.note(time.Now(), "put", failure(kind))
		a.note(time.Now(), "put", nil)
		if got := a.HasFailed(); got != want {
			t.Errorf("after %q and a success, HasFailed returns %t, want %t", kind, got, want)
		}
	}
}
