package findings

import (
	"errors"
	"slices"
	"time"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/pkg/identity"
)

// Observation is what is known of a cluster at one moment, and how old each part is.
type Observation struct {
	View  *clusterview.View
	Now   time.Time
	Asked time.Time // when the nodes were asked; zero: never
	Seen
	// Oldest is how long the oldest record waits for object storage; 0: none does; nil: the Primary didn't say.
	Oldest *time.Duration

	// Unwritable is why the observer's own write to the bucket failed, unless it only lacks the permission.
	Unwritable error
	// NoKeyring is set if the nodes were not asked because the keyring was missing. It may be back in View.
	NoKeyring bool
	// ClockAhead is how far the clocks of the nodes that refuse the observer were ahead of the bucket's at their start,
	// and OwnClockAhead is the same for the observer. Zero: not measured.
	ClockAhead    map[string]time.Duration
	OwnClockAhead time.Duration

	Filled bool  // the bucket has no cluster yet, and only the snapshot of a restore, a rescue or an import
	Copy   *Copy // nil: the bucket is no copy of another one, or that is not known
	Disk   *Disk // nil: no data directory was looked at

	Target text.CommandTarget // names the cluster in commands
	URL    string             // of the bucket, as --bucket takes it; empty: no command may show a bucket or an address
}

// Copy describes a bucket that holds a copy of another one, and no cluster.
type Copy struct {
	Source string // the other bucket's name for people
	Moving bool   // a move has chosen it as the cluster's next home
}

// Disk is the data directory of a stopped node that has a history.
type Disk struct {
	Dir  string                  // absolute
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

// Unheard returns a node that runs, but can't be asked because of certificates, or nil. Its disk must not be given up.
func (s *Observation) Unheard() *clusterview.Asked {
	for i, n := range s.View.Answers {
		if n.Err != nil && (errors.Is(n.Err, clusterview.ErrLives) || identity.SaysExpired(n.Err.Error())) {
			return &s.View.Answers[i]
		}
	}
	return nil
}

func (s *Observation) recoverWith(flags ...string) string {
	return s.Target.Netsyctl(append([]string{"cluster", "recover"}, flags...)...)
}

// Seen says how the bucket was seen: when each part was last read (zero: never), and what follows.
type Seen struct {
	Leadership, Registered, End, Snapshots, Backup, Encryption, Reach, Checks time.Time

	// Renewed is since when the elector's lock has been seen as it is. It is older than the lock's
	// lifetime only if nobody renews it.
	Renewed time.Time
	// Trouble is why the bucket could not be read; nil: it could.
	Trouble error
	// Remembered: the term is what an elector told this process, newer than cluster.json as it was read.
	Remembered bool
}

// Fresh returns the observation of a View that was just made.
func Fresh(v *clusterview.View, now time.Time) *Observation {
	s := &Observation{View: v, Now: now, Oldest: Oldest(v), Seen: Seen{Leadership: now, Renewed: now, Registered: now, End: now}}
	if v.Asked {
		s.Asked = now
	}
	if v.Snapshot != nil || len(v.Problems) == 0 { // else it may not have been found
		s.Snapshots = now
	}
	return s
}

// TermKnown reports whether anything says who is Primary, or that nobody is.
func (s *Observation) TermKnown() bool { return !s.Leadership.IsZero() || s.Remembered }

// Oldest is how long the oldest record waits for object storage, by the Primary's word; nil: it didn't say.
func Oldest(v *clusterview.View) *time.Duration {
	if v.OldestUnflushedSeconds == nil {
		return nil
	}
	d := time.Duration(*v.OldestUnflushedSeconds * float64(time.Second))
	return &d
}
