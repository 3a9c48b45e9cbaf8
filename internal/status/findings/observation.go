package findings

import (
	"time"

	"github.com/netsy-io/netsy/internal/status/clusterview"
)

// Observation is what is known of a cluster at one moment, and how old each part is.
type Observation struct {
	View  *clusterview.View
	Now   time.Time
	Asked time.Time // when the nodes were asked; zero: never
	Seen
	// Oldest is how long the oldest record waits for object storage; 0: none does; nil: the Primary didn't say.
	Oldest *time.Duration
}

// Seen says how the bucket was seen: when each part was last read (zero: never), and what follows.
type Seen struct {
	Leadership, Registered, End, Snapshots, Backup, Encryption, Reach time.Time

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
