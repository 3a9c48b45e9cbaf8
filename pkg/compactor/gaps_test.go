package compactor

import (
	"slices"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestGapKeepsItsSnapshotsWithinTheWindow(t *testing.T) {
	midnight := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	var list []classified
	for hour := range 9 { // the checkpoints are at the revisions 10 and 70
		l := snapshot.Listed{Revision: record.Revision(10 + 10*hour), Modified: midnight.Add(time.Duration(hour) * time.Hour)}
		list = append(list, classified{Listed: l, state: intact})
	}
	o := Options{Retention: time.Hour, Keep: 2, RestoreWindow: day, gaps: []registry.Gap{{After: 30, Before: 40}}}
	for age, want := range map[time.Duration][]record.Revision{day: {20, 50, 60}, 2 * day: {10, 20, 30, 40, 50, 60}} {
		l := o.limits(list, midnight.Add(age))
		deletes := func(s Step, r record.Revision) bool { return s.Key == objectlog.SnapshotKey(r) }
		if got := l.freeSnapshots(list); !slices.EqualFunc(got, want, deletes) {
			t.Errorf("after %v: %v, want %v", age, got, want)
		}
	}
}
