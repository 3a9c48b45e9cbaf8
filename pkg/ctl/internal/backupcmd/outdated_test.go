package backupcmd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
)

func TestExportSaysHowOldItIs(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		report  etcdfollower.Report
		lostEnd bool
		want    string
	}{
		{etcdfollower.Report{At: now, Synced: now}, false, "the last seconds"},
		{etcdfollower.Report{At: now, Synced: now.Add(-time.Hour)}, false, "last known to be up to date"},
		{etcdfollower.Report{At: now, Synced: now, Ahead: -time.Hour}, false, "last known to be up to date"}, // a copy
		{etcdfollower.Report{At: now, Synced: now, Revision: 7}, true, "went up to 7"},
		{etcdfollower.Report{At: now, Synced: now, OldUsers: true}, false, "auth enable"},
		{etcdfollower.Report{}, false, "no follower reports"},
	} {
		if got := fmt.Sprint(followerWarnings(c.report, c.lostEnd, now)); !strings.Contains(got, c.want) {
			t.Errorf("got %s, want %q", got, c.want)
		}
	}
}
