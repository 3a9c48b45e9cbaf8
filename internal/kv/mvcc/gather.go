package mvcc

import (
	"github.com/netsy-io/netsy/internal/kv/auth"
	"github.com/netsy-io/netsy/pkg/record"
)

// gathering makes the state of a load while its records are staged. That spares reading the keys back.
type gathering struct {
	keys   []*item // Netsy's own keys, too: they are checked as others are
	gone   []*item
	values entering
	auth   *auth.State
}

func (g *gathering) add(recs []record.Record) error {
	for i := range recs {
		r := &recs[i]
		if auth.Concerns(r.Key) {
			if err := g.auth.Apply(r); err != nil {
				return &LoadError{Revision: r.Revision, Why: err.Error()}
			}
		}
		pos, err := packPos(r.Revision, r.Sub)
		if err != nil {
			return err
		}
		if r.Deleted {
			it := itemOf(r.Key)
			it.pos = pos
			g.gone = append(g.gone, it)
			continue
		}
		kv := keyValue(r)
		if len(kv.Value) == 0 {
			kv.Value = nil
		}
		it, _ := newItem(pos, kv)
		g.keys = append(g.keys, it)
		if !record.IsReserved(it.key()) {
			g.values.add(turn{new: it})
		}
	}
	return nil
}

// finish returns the state at the end, or a *LoadError if what is at or below purged isn't a state.
func (g *gathering) finish(purged record.Revision) (*tree, error) {
	defer g.values.flush()
	t, items := newTree(), g.keys
	sortItems(items)
	for i, it := range items {
		if i+1 < len(items) && it.name == items[i+1].name { // the next one took its place
			if next := items[i+1].pos.revision(); next <= purged {
				return nil, notAState(next)
			}
			g.values.add(turn{old: it})
		} else if !record.IsReserved(it.key()) {
			t.Load(it)
		}
	}
	for _, tombstone := range g.gone {
		if rev := tombstone.pos.revision(); rev <= purged {
			return nil, notAState(rev)
		}
		if it := find(t, tombstone.key()); it != nil && it.pos < tombstone.pos {
			t.Delete(it)
			g.values.add(turn{old: it})
		}
	}
	return t, nil
}

// drop forgets what was gathered.
func (g *gathering) drop() { g.values.cache.clear() }

func notAState(rev record.Revision) error {
	return &LoadError{Revision: rev, Why: "it is at or below the purged revision, but not a key's only record there, or a tombstone"}
}
