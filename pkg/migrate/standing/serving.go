package standing

import (
	"context"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/standby"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// servingReported is how long a node reports that it serves. It outlasts the cutover's wait.
const servingReported = 15 * time.Minute

// ReportServing tells the cutover when a node has become ready, and later withdraws the report.
func ReportServing(ctx context.Context, reporter *standby.Reporter, ready func() bool) {
	for !ready() {
		if wait.For(ctx, attemptPace.poll) != nil {
			return
		}
	}
	reporter.Update(func(r *standby.Report) { r.Set(standby.Serving, nil) })
	if wait.For(ctx, servingReported) == nil {
		reporter.Close(nil)
	}
}

// IsAwaited reports whether a cutover may still be waiting for a node that starts in its cluster,
// because the node has left a report, or another process keeps one. Such a node was restarted or
// replaced around the hand-over. It must report too, because the cutover's permissions don't let it
// ask the nodes. It outlasts an outage of the bucket.
func IsAwaited(ctx context.Context, store objectstore.Store, name string) bool {
	var roster standby.Roster
	_ = retry.Do(ctx, 0, func(int, error) {}, func() (err error) { // without a roster, no cutover can read a report either
		roster, err = standby.Read(ctx, store)
		return err
	})
	return slices.ContainsFunc(roster, func(r standby.Report) bool {
		isOwn := r.Role == presence.Node && r.Name == name
		return isOwn || r.State != standby.Silent
	})
}
