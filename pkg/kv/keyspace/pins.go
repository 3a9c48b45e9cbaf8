package keyspace

import (
	"sync/atomic"

	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// maxPins is the number of concurrent lists whose later pages are as cheap as the first. A pin only retains the data that
// has changed since, and compaction drops it.
const maxPins = 16

// A pin is the state of some keys at a revision. Its tree may have any state of the other keys.
type pin struct {
	rev    record.Revision
	keys   kvbase.KeyRange
	tree   *tree
	undone int // the keys in which a state rebuilt from the history differed from the current one
}

// pins keeps the states of lists that their limit has cut short. The oldest pin is replaced first. There is no lock: losing a
// pin to a race only costs time.
type pins struct {
	slots [maxPins]atomic.Pointer[pin]
	added atomic.Uint64
}

func (p *pins) add(state *pin) {
	if p.at(state.rev, state.keys) == nil {
		p.slots[p.added.Add(1)%maxPins].Store(state)
	}
}

// trim drops the oldest rebuilt states until the rest have at most the given number of undone keys. The newest pin stays.
// Otherwise a client that reads first pages at many past revisions would leave a whole tree behind for each.
func (p *pins) trim(most int) {
	newest, undone := p.added.Load(), 0
	for age := range uint64(maxPins) {
		slot := &p.slots[(newest-age)%maxPins]
		if state := slot.Load(); state != nil && state.undone > 0 {
			if undone += state.undone; undone > most && age > 0 {
				slot.CompareAndSwap(state, nil)
			}
		}
	}
}

// at returns a pin that has the state of the keys at rev, or nil.
func (p *pins) at(rev record.Revision, keys kvbase.KeyRange) *pin {
	for i := range p.slots {
		if state := p.slots[i].Load(); state != nil && state.rev == rev && state.keys.Covers(keys) {
			return state
		}
	}
	return nil
}

// dropBelow drops the pins below the compaction revision rev.
func (p *pins) dropBelow(rev record.Revision) {
	for i := range p.slots {
		if state := p.slots[i].Load(); state != nil && state.rev < rev {
			p.slots[i].CompareAndSwap(state, nil)
		}
	}
}
