package findings

import (
	"errors"
	"slices"
	"time"

	"github.com/netsy-io/netsy/internal/base/advice"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/status/clusterview"
)

// Observation holds everything known about a cluster at one moment, with the age of each part.
type Observation struct {
	View  *clusterview.View
	Now   time.Time
	Asked time.Time // when the nodes were queried; zero if never
	Seen
	// Oldest is the age of the oldest record not yet in object storage. It is 0 if there is no such record, and nil if
	// the Primary didn't report it.
	Oldest *time.Duration

	// Unwritable is the error from the observer's own write to the bucket, unless it was merely denied permission.
	Unwritable error
	// NoKeyring is set if the nodes were not queried because the keyring was missing. The keyring may have been
	// restored by the time View was read.
	NoKeyring bool
	// ClockAhead holds, for each node that rejects the observer, how far its clock was ahead of the bucket's when it
	// started. OwnClockAhead is the observer's offset. Zero means not measured.
	ClockAhead    map[string]time.Duration
	OwnClockAhead time.Duration
	// ClockAheadNow has the current offset of such a node, if it holds the electors' lock.
	ClockAheadNow map[string]time.Duration

	Filled bool // the bucket has no cluster yet, and only the snapshot of a restore, a rescue or an import
	// Waiting names the nodes that are registered in a bucket without a cluster, and have no history.
	Waiting []string
	Unused  bool  // the bucket has no history and no registration
	Copy    *Copy // nil unless the bucket is known to be a copy
	Disk    *Disk // nil unless a data directory was inspected

	Target advice.Target // names the cluster in commands
	URL    string        // the bucket's URL for --bucket; if empty, commands must not reveal buckets or addresses
}

// Copy describes a bucket that holds a copy of another one, and no cluster.
type Copy struct {
	Source string // the display name of the source bucket
	Moving bool   // the bucket is the destination of a move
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
		if errors.Is(n.Err, clusterview.ErrCertificateRejected) || n.Cause().IsExpiry() {
			return &s.View.Answers[i]
		}
	}
	return nil
}

// Seen records when each part of the bucket was last read, and with what result. A zero time means never.
type Seen struct {
	Leadership, Registered, End, Snapshots, Backup, Encryption, Reach, Checks, Policy time.Time

	// Renewed is when the current version of the elector's lock was first seen. It is older than the lock's lifetime
	// only if the lock is no longer being renewed.
	Renewed time.Time
	// Trouble is the error from reading the bucket, if any.
	Trouble error
	// Remembered is true if the term was learned from an elector, and is newer than the last read of cluster.json.
	Remembered bool
}

// Fresh returns the observation for a View that was just collected.
func Fresh(v *clusterview.View, now time.Time) *Observation {
	s := &Observation{View: v, Now: now, Oldest: Oldest(v), Seen: Seen{Leadership: now, Renewed: now, Registered: now, End: now}}
	if v.Asked {
		s.Asked = now
	}
	if v.Snapshot != nil || len(v.Problems) == 0 { // with no snapshot and a reported problem, the snapshot listing may have failed
		s.Snapshots = now
	}
	return s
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
