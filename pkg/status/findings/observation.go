package findings

import (
	"context"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// Observation holds everything known about a cluster at one moment, with the age of each part.
//
// It is the only input of the diagnosis, which makes no request. So netsyctl and the status page reach the same result
// from the same facts, and a test can describe any state as a value. Observe fills one from a single reading, and the
// page from parts of different ages.
//
// Diagnose runs the table checks, in which causes come before their effects. Each check returns findings. Trouble from
// a root cause ends the run, because findings about its effects would mislead. Report adds the verdict, which needs
// positive evidence for both healthy and down.
//
// A part that was never read has a zero time in Seen. A check must tell that from a part that was read and found empty.
type Observation struct {
	View  *clusterview.View
	Now   time.Time
	Asked time.Time // when the nodes were queried; zero if never
	clusterview.Seen
	clusterview.Clocks
	clusterview.Vacancy
	// Oldest is the age of the oldest record not yet in object storage. It is 0 if there is no such record, and nil if
	// the Primary didn't report it.
	Oldest *time.Duration

	// Unwritable is the error from the observer's own write to the bucket, unless it was merely denied permission.
	Unwritable error
	// NoKeyring is set if the nodes were not queried because the keyring was missing. The keyring may have been
	// restored by the time View was read.
	NoKeyring bool
	Disk      *Disk // nil unless a data directory was inspected

	Target advice.Target // names the cluster in commands
	URL    string        // the bucket's URL for --bucket; if empty, commands must not reveal buckets or addresses
}

// Disk is the data directory of a stopped node that has a history.
type Disk struct {
	Dir  string                  // absolute path of the data directory
	Seen registry.ClusterVersion // the last cluster.json that the node saw
}

// serves reports whether an active Primary answers.
func (s *Observation) serves() bool {
	return slices.ContainsFunc(s.View.Nodes, func(n clusterview.Node) bool {
		return n.State != nil && n.State.PrimaryState == "active" && Code(n.State.ReadyCode) != CodeHistory
	})
}

// nodesWhere returns the ids of the registered nodes that match.
func (s *Observation) nodesWhere(match func(*clusterview.Node) bool) (ids []string) {
	for i := range s.View.Nodes {
		if n := &s.View.Nodes[i]; n.Registered && match(n) {
			ids = append(ids, n.NodeID)
		}
	}
	return ids
}

func (s *Observation) anyNode(match func(*clusterview.Node) bool) bool {
	return len(s.nodesWhere(match)) > 0
}

// Unheard returns a node that is running but can't be queried because of a certificate problem, or nil. Its disk must
// not be declared lost.
func (s *Observation) Unheard() *clusterview.Asked {
	for i, n := range s.View.Answers {
		if n.Unheard() {
			return &s.View.Answers[i]
		}
	}
	return nil
}

// Fresh returns the observation for a View that was just collected.
func Fresh(v *clusterview.View, now time.Time) *Observation {
	s := &Observation{View: v, Now: now, Oldest: Oldest(v)}
	s.Seen = clusterview.Seen{Leadership: now, Renewed: now, Registered: now, End: now}
	if v.Asked {
		s.Asked = now
	}
	if v.Snapshot != nil || len(v.Problems) == 0 { // with no snapshot and a reported problem, the snapshot listing may have failed
		s.Snapshots = now
	}
	return s
}

// Observe reads everything once. A bucket without a cluster is not an error.
func Observe(ctx context.Context, o clusterview.Options) (*Observation, error) {
	r, err := clusterview.NewCollector(o).ReadAll(ctx)
	if err != nil {
		return nil, err
	}
	s := Fresh(r.View(o.ClusterID, o.Store.String()), time.Now())
	s.Clocks, s.Vacancy = r.Clocks, r.Vacancy
	if r.Seen.Trouble != nil {
		s.Seen = r.Seen
	}
	if r.Leadership != nil {
		s.DateLock(r.Leadership.LockAge)
	}
	return s, nil
}

// DateLock dates the last renewal of the elector's lock by the lock's age, because a single read
// can't show that renewals have stopped.
func (s *Observation) DateLock(age time.Duration) {
	e := s.View.Elector
	// If the nodes were asked and none answers, that also explains the silence of an elector inside one.
	if e == nil || (e.BuiltIn() && s.View.Asked && !s.anyNode(answered)) {
		return
	}
	if renewed := s.Leadership.Add(-age); renewed.Before(s.Renewed) {
		s.Renewed = renewed
	}
}

// LockLapsed reports whether the leading elector should have written its lock again by now, and how long ago it last did.
func (s *Observation) LockLapsed() (silent time.Duration, lapsed bool) {
	silent = s.Leadership.Sub(s.Renewed)
	if e := s.View.Elector; e != nil && e.Quiet {
		return silent, silent >= leaderlock.QuietFor+lapsedAfter
	}
	return silent, silent >= lapsedAfter
}

// TermKnown reports whether the observer knows which node is Primary, or that there is none.
func (s *Observation) TermKnown() bool { return !s.Leadership.IsZero() || s.Remembered }

// Oldest returns the age of the oldest record not yet in object storage, or nil if the Primary didn't report it.
func Oldest(v *clusterview.View) *time.Duration {
	if v.OldestUnflushedSeconds == nil {
		return nil
	}
	d := time.Duration(*v.OldestUnflushedSeconds * float64(time.Second))
	return &d
}
