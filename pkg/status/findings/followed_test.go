package findings

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func TestVerdictOfFollowed(t *testing.T) {
	type view = clusterview.Followed
	now := time.Now()
	for says, c := range map[string]struct {
		want   Verdict
		change func(*view)
	}{
		"up to 1 s behind":      {Healthy, func(*view) {}},
		"last report, 45 s ago": {Healthy, func(v *view) { v.Follower.At, v.Follower.Interval = now.Add(-45*time.Second), time.Minute }},
		"was aborted":           {Healthy, func(v *view) { v.Document.Cutover.State = registry.CutoverAborted }},
		"still copying":         {Degraded, func(v *view) { v.Follower.Synced = now.Add(-time.Hour) }},
		"users or roles":        {Degraded, func(v *view) { v.Follower.OldUsers = true }},
		"upkeep fails":          {Degraded, func(v *view) { v.Follower.UpkeepError = "x" }},
		"follower's clock":      {Degraded, func(v *view) { v.Follower.Ahead = -time.Hour }},
		"machine's clock":       {Degraded, func(v *view) { v.Follower = v.Follower.WrittenAt(now.Add(time.Hour)) }},
		"cluster.json":          {Degraded, func(v *view) { v.DocumentLost = true }},
		"has a gap":             {Degraded, func(v *view) { v.Gaps = []registry.Gap{{Ended: now}} }},
		"keyring.json":          {Down, func(v *view) { v.KeyringLost = true }},
		"ended this prefix":     {Down, func(v *view) { v.Document.Cutover.State = registry.CutoverRevoked }},
		"has died":              {Down, func(v *view) { v.Follower = v.Follower.WrittenAt(now.Add(-time.Hour)) }},
		"are missing":           {Down, func(v *view) { v.Reach.Since = nil }},
		"can't be restored":     {Down, func(v *view) { v.Follower.Damaged = true }},
		"for the first copy":    {Down, func(v *view) { v.Reach.Since, v.Follower.Revision = nil, 0 }},
	} {
		v := &view{
			Follower: etcdfollower.Report{At: now, Synced: now, Revision: 7},
			Reach:    &clusterview.RestoreWindow{Since: &clusterview.Moment{}},
		}
		c.change(v)
		got := OfFollowed(v, now).Report
		if got.Verdict != c.want {
			t.Errorf("%s: got %s, want %s", says, got.Verdict, c.want)
		}
		if !strings.Contains(fmt.Sprint(got), says) {
			t.Errorf("got %v, want %q", got, says)
		}
	}
}
