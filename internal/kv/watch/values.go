package watch

import (
	"iter"
	"sync"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// largeValue is the size from which a value is kept once for all watches. The API sends such
// values without copying them.
const largeValue = 16 << 10

// values holds the large values of all unsent events. Without it, each watch that reads a value
// from the history would keep a copy.
type values struct {
	mu   sync.Mutex // no other lock is taken while it is held
	held map[valueID]*heldValue
}

type valueID struct {
	key               string
	revision, version int64
}

type heldValue struct {
	kv   *mvccpb.KeyValue
	refs int
}

func idOf(kv *mvccpb.KeyValue) valueID { return valueID{string(kv.Key), kv.ModRevision, kv.Version} }

// large yields each large value of b with the index of its event, while holding v.mu.
func (v *values) large(b batch) iter.Seq2[int, *mvccpb.KeyValue] {
	return func(yield func(int, *mvccpb.KeyValue) bool) {
		if b.bytes < largeValue {
			return
		}
		v.mu.Lock()
		defer v.mu.Unlock()
		for i, e := range b.events {
			for _, kv := range [...]*mvccpb.KeyValue{e.Kv, e.PrevKv} {
				if kv != nil && len(kv.Value) >= largeValue && !yield(i, kv) {
					return
				}
			}
		}
	}
}

// cost returns the most memory that holding b would add. The large values of recent revisions are
// free, like those of live events: the ring limits how many there are.
func (v *values) cost(b batch, recent bool) int {
	bytes := b.bytes
	for _, kv := range v.large(b) {
		if recent || v.held[idOf(kv)] != nil {
			bytes -= len(kv.Value)
		}
	}
	return bytes
}

// hold makes b use the values that are already held, and returns the memory that b adds.
func (v *values) hold(b batch) int {
	bytes := b.bytes
	for i, kv := range v.large(b) {
		held := v.held[idOf(kv)]
		if held == nil {
			v.held[idOf(kv)] = &heldValue{kv: kv, refs: 1}
			continue
		}
		held.refs++
		bytes -= len(kv.Value)
		switch e := b.events[i]; kv { // other watches may share e, so it is replaced
		case held.kv:
		case e.Kv:
			b.events[i] = &mvccpb.Event{Type: e.Type, Kv: held.kv, PrevKv: e.PrevKv}
		default:
			b.events[i] = &mvccpb.Event{Type: e.Type, Kv: e.Kv, PrevKv: held.kv}
		}
	}
	return bytes
}

// release undoes hold, and returns the memory that becomes free.
func (v *values) release(b batch) int {
	bytes := b.bytes
	for _, kv := range v.large(b) {
		held := v.held[idOf(kv)]
		held.refs--
		if held.refs > 0 {
			bytes -= len(kv.Value)
		} else {
			delete(v.held, idOf(kv))
		}
	}
	return bytes
}
