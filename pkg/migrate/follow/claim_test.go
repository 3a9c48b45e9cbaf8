package follow

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestOnlyTheWriterWrites(t *testing.T) {
	states := map[registry.CutoverState]bool{
		registry.CutoverFollowing: true, registry.CutoverAborted: true, registry.CutoverPending: false, registry.CutoverDone: false,
	}
	for state, isOpen := range states {
		for _, since := range []time.Time{{}, time.Now()} {
			for _, writer := range []string{"", "me", "other"} {
				for _, stopped := range []string{"", "why"} {
					doc := registry.Cutover{State: state, Followed: registry.Followed{Since: since, Writer: writer, Stopped: stopped}}
					want := isOpen && !since.IsZero() && writer == "me" && stopped == ""
					if err := checkWriter(doc, "me"); (err == nil) != want {
						t.Errorf("checkWriter(%+v) returned %v, want success: %t", doc, err, want)
					}
				}
			}
		}
	}
}

func TestWriterIsActive(t *testing.T) {
	type Report = etcdfollower.Report
	now := time.Now()
	long := now.Add(-time.Hour)
	for name, c := range map[string]struct {
		report Report
		writer string
		taken  time.Time
		holds  bool
	}{
		"working":         {Report{At: now, Synced: now}, "a", long, true},
		"copying":         {Report{At: now}, "a", long, true},
		"a short fault":   {Report{At: now, Synced: now, Error: "x"}, "a", long, true},
		"a long fault":    {Report{At: now, Synced: long, Error: "x"}, "a", long, false},
		"inherited":       {Report{At: now, Synced: long, Error: "x"}, "a", now, true},
		"dead":            {Report{At: long, Synced: long}, "a", long, false},
		"after an outage": {Report{At: long, Synced: long}, "a", now, true},
		"exited":          {Report{At: now, Synced: now, Exited: true}, "a", now, false},
		"new":             {Report{At: long}, "b", now, true},
		"never reported":  {Report{At: now, Synced: now}, "b", long, false},
		"after an abort":  {Report{At: now, Synced: now}, "", now, false},
	} {
		c.report.Writer = "a"
		if got := writerIsActive(c.report, c.writer, now.Sub(c.taken), DefaultInterval, now); got != c.holds {
			t.Errorf("%s: writerIsActive is %t, want %t", name, got, c.holds)
		}
	}
}

// No revision leaves the gaps, however many there are, and whether or not their snapshots arrive.
func TestGaps(t *testing.T) {
	var history registry.Followed
	for end := record.Revision(0); end < 1000; end += 10 {
		for _, before := range []record.Revision{end + 3, end + 5} { // the first snapshot is never stored
			history.AddGap(registry.Gap{After: end, Before: before})
			if pendingGap(history, end) == nil || pendingGap(history, before-1) == nil || pendingGap(history, before) != nil {
				t.Fatalf("the gap after %d: %v", end, history.Gaps)
			}
		}
		if was, is := history.Origin(end), history.Origin(end+7); was != max(end-5, 0) || is != end+5 {
			t.Fatalf("the origin is %d and then %d: %v", was, is, history.Gaps)
		}
		for lost := record.Revision(4); lost < end+5; lost += 10 {
			if !history.Lacks(lost) || history.Lacks(end) || len(history.Gaps) > 16 {
				t.Fatalf("revision %d: %v", lost, history.Gaps)
			}
		}
	}
}

func TestObservedTimeIgnoresOtherClocks(t *testing.T) {
	now := time.Now()
	for _, ahead := range []time.Duration{-time.Hour, 0, time.Hour} {
		var s observedTime
		stamp, later := now.Add(ahead), now.Add(time.Minute)
		first := s.observe(stamp, now)
		testutil.Equal(t, "the first age", now.Sub(first), max(-ahead, 0))
		testutil.Equal(t, "the date of the same write", s.observe(stamp, later), first)
		testutil.Equal(t, "the date of the next write", s.observe(stamp.Add(time.Second), later), later)
	}
}
