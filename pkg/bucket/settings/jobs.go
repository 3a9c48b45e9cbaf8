package settings

import (
	"cmp"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
)

// JobState is the condition of the compactor's passes, or of the copy. Status and the alerts share it.
type JobState string

const (
	JobOK       JobState = "ok"
	JobFailed   JobState = "failed"
	JobOverdue  JobState = "overdue"
	JobNeverRan JobState = "never_ran"
)

// firstRunBy is how long a job may take to report its first run. The packaged timer and the chart's
// CronJob start one within ten minutes.
const firstRunBy = 30 * time.Minute

// Await returns the document's Awaited, brought up to date with its reports.
func Await(doc *Document, now time.Time) (a Awaited) {
	var nodeCompacts, nodeCopies, copyWanted bool
	for _, p := range doc.Processes {
		builtIn := p.Role == presence.Node && p.Has(presence.Compactor)
		nodeCompacts = nodeCompacts || builtIn
		nodeCopies = nodeCopies || (builtIn && p.WantsCopy)
		copyWanted = copyWanted || p.WantsCopy
	}
	if !doc.Complete { // a node that has not reported may do both
		return a
	}
	if !nodeCompacts {
		a.Pass = cmp.Or(doc.Awaited.Pass, now)
	}
	if copyWanted && !nodeCopies {
		a.Copy = cmp.Or(doc.Awaited.Copy, now)
	}
	return a
}

// Unreported returns the state of a job that has reported no run. awaited is from Awaited.
func Unreported(awaited, now time.Time) JobState {
	if !awaited.IsZero() && now.Sub(awaited) > firstRunBy {
		return JobNeverRan
	}
	return JobOK
}

// PassState returns the state of the compactors outside the nodes. The last pass may be nil.
func PassState(last *Pass, awaited, now time.Time) JobState {
	switch {
	case last == nil:
		return Unreported(awaited, now)
	// A compactor that keeps running tries again within a minute, so one failure means little.
	case last.Failures > 1, last.Failures == 1 && last.Kind == Scheduled:
		return JobFailed
	case last.Kind == BuiltIn:
		return Unreported(cmp.Or(awaited, last.At.Add(firstRunBy)), now) // 0.6.0 records no awaited
	case Overdue(now.Sub(last.At), time.Duration(last.Every)*time.Second):
		return JobOverdue
	}
	return JobOK
}
