package settings

import (
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
)

const (
	// ReportEvery is how often a process that is not a node renews its report, and a compactor that
	// keeps running reports a pass.
	ReportEvery = 5 * time.Minute

	// A schedule that isn't declared is taken from the gap between the last two runs. leastGap keeps
	// two runs by hand from passing for a tight schedule, and firstGap allows for a nightly one.
	leastGap = 30 * time.Minute
	firstGap = 12 * time.Hour
)

// Overdue reports whether something that happens at the given interval, and last did the given time
// ago, has been missed. It allows for one late or slow run.
func Overdue(since, every time.Duration) bool { return since > 2*every+time.Minute }

// Gone reports whether a process that is not a node has stopped reporting.
func Gone(p Process, now time.Time) bool {
	every := ReportEvery
	if p.Scheduled {
		every = firstGap
	}
	return p.Role != presence.Node && Overdue(now.Sub(p.Seen), every)
}

// Schedule returns the expected time between the runs of a process that a timer starts. declared is
// its --interval or 0, and previous the time of the run before, or zero.
func Schedule(declared time.Duration, previous, now time.Time) time.Duration {
	switch {
	case declared > 0:
		return declared
	case previous.IsZero():
		return firstGap
	}
	return max(now.Sub(previous), leastGap)
}
