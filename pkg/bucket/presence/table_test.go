package presence

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

var table = Table{Prefix: "t/", Renewal: time.Minute}

func TestListExpiredGoesByTheNewestObject(t *testing.T) {
	start := time.Unix(1e9, 0) // by this machine's clock, all objects are decades old
	now := start
	st := memstore.New(func() time.Time { return now })
	for key, after := range map[string]time.Duration{
		"t/dead": 0, "t/nested/object": 0, "other": 0, "t/just-alive": time.Second, "t/newest": 3*time.Minute + time.Second,
	} {
		now = start.Add(after)
		_, err := st.Put(t.Context(), key, []byte("x"), objectstore.Always())
		testutil.Must(t, err)
	}
	expired, err := table.ListExpired(t.Context(), st)
	if err != nil || len(expired) != 1 || expired[0].Key != "t/dead" {
		t.Errorf("got %v (%v), want only t/dead", expired, err)
	}
}

func TestSweepsOutlastThePredecessors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var last time.Duration
		table.SweepPredecessors(t.Context(), func() bool { last = time.Since(start); return false })
		testutil.Equal(t, "the time of the last sweep", last, table.Expiry()+2*table.Renewal)

		sweeps := 0
		table.SweepPredecessors(t.Context(), func() bool { sweeps++; return sweeps == 2 })
		testutil.Equal(t, "the number of sweeps, if the second is done", sweeps, 2)
	})
}
