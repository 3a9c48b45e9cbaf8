package keyspace

import (
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// Gathering builds the state of a load while its records are staged, which avoids reading the keys back. It caches no
// values.
type Gathering struct {
	keys []*item // includes internal keys, so that they are validated like client keys
	gone []*item
	auth *auth.State
	ages leaseAges
}

// NewGathering returns a Gathering without records.
func NewGathering() *Gathering { return &Gathering{auth: auth.New()} }

// Add takes the load's next records, and retains none of their memory.
func (g *Gathering) Add(recs []record.Record) error {
	for i := range recs {
		r := &recs[i]
		if auth.Concerns(r.Key) {
			if err := g.auth.Apply(r); err != nil {
				return &kvbase.LoadError{Revision: r.Revision, Why: err.Error()}
			}
		}
		e, err := kvbase.EntryOf(r)
		if err != nil {
			return err
		}
		g.ages.observe(e.Key, e.CreateRevision, e.Pos.Revision(), e.Version)
		if e.Deleted {
			g.gone = append(g.gone, itemOfEntry(&e, nil))
		} else {
			g.keys = append(g.keys, itemOfEntry(&e, nil))
		}
	}
	return nil
}

// Finish returns the final state. It returns a *LoadError if it finds a duplicate key or a tombstone at or below the
// purged revision.
func (g *Gathering) Finish(last, purged record.Revision) (*Snapshot, error) {
	t, items := newTree(), g.keys
	sortItems(items)
	for i, it := range items {
		if i+1 < len(items) && it.name == items[i+1].name { // superseded by the next item
			if next := items[i+1].pos.Revision(); next <= purged {
				return nil, notAState(next)
			}
		} else if !record.IsReserved(it.key()) {
			t.Load(it)
		}
	}
	for _, tombstone := range g.gone {
		if rev := tombstone.pos.Revision(); rev <= purged {
			return nil, notAState(rev)
		}
		if it := find(t, tombstone.key()); it != nil && it.pos < tombstone.pos {
			t.Delete(it)
		}
	}
	return &Snapshot{tree: t, rev: last, auth: g.auth, ages: g.ages}, nil
}

// CheckState makes the check of Gathering.Finish for a load that builds no state. each yields the load's records up to the
// purged revision. It takes about a second for a million records.
func CheckState(purged record.Revision, each func(func(*kvbase.Entry) error) error) error {
	state := stateBuilder{purged: purged, refuse: notAState}
	if err := each(state.add); err != nil {
		return err
	}
	return state.fold()
}

func notAState(rev record.Revision) error {
	return &kvbase.LoadError{Revision: rev, Why: "it is at or below the purged revision, but not a key's only record there, or a tombstone"}
}
