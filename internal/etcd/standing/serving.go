package standing

import (
	"context"
	"time"

	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/standby"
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
