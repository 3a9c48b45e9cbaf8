package watch

import (
	"bytes"
	"iter"
	"slices"
	"sort"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/kv/kvsize"
)

// decodedEvent is the memory of an event with its two KeyValues, without their keys and values.
const decodedEvent = 320

// A block holds consecutive events of one large revision, with or without previous values. All watches send the same
// block and the same encoding of it. Its events never change once a watch has it.
type block struct {
	events    []*mvccpb.Event
	offsets   []int // of each event in the encoding, and of the encoding's end
	low, high int   // the events with the lowest and the highest key

	sortOnce sync.Once
	byKey    []int32 // the events in the order of their keys

	encodeOnce sync.Once
	encoded    []byte
	packed     bool // the events' keys and values point into encoded

	// Guarded by Hub.mu.
	pins int  // its runs in unsent responses
	pool pool // where it counts, while it is pinned
}

// newBlock returns a block that takes over the given slice.
func newBlock(events []*mvccpb.Event) *block {
	b := &block{events: events, offsets: make([]int, len(events)+1)}
	for i, e := range events {
		b.offsets[i+1] = b.offsets[i] + kvsize.Field(kvsize.Event(e))
		if bytes.Compare(e.Kv.Key, b.key(b.low)) < 0 {
			b.low = i
		}
		if bytes.Compare(e.Kv.Key, b.key(b.high)) > 0 {
			b.high = i
		}
	}
	return b
}

// cutBlocks divides events into blocks of at most limit bytes, or of one event. The blocks share no memory, so a watch
// that needs one doesn't keep the others alive.
func cutBlocks(events []*mvccpb.Event, limit int) []*block {
	var blocks []*block
	from, size := 0, 0
	for i, e := range events {
		n := kvsize.Event(e) + eventOverhead
		if i > from && size+n > limit {
			blocks = append(blocks, newBlock(slices.Clone(events[from:i])))
			from, size = i, 0
		}
		size += n
	}
	return append(blocks, newBlock(slices.Clone(events[from:])))
}

func (b *block) key(i int) []byte { return b.events[i].Kv.Key }
func (b *block) whole() Run       { return Run{b, 0, len(b.events)} }

// within yields the index of each event whose key is in s, in order. Each key of a large revision may have a watch of
// its own, so they search an index that the first of them builds.
func (b *block) within(s span) iter.Seq[int] {
	b.sortOnce.Do(func() {
		b.byKey = make([]int32, len(b.events))
		for i := range b.byKey {
			b.byKey[i] = int32(i)
		}
		slices.SortFunc(b.byKey, func(i, j int32) int { return bytes.Compare(b.key(int(i)), b.key(int(j))) })
	})
	key := func(i int) []byte { return b.key(int(b.byKey[i])) }
	first := sort.Search(len(b.byKey), func(i int) bool { return string(key(i)) >= s.lo })
	end := sort.Search(len(b.byKey), func(i int) bool { return !s.open && string(key(i)) >= s.hi })
	found := slices.Clone(b.byKey[first:end])
	slices.Sort(found)
	return func(yield func(int) bool) {
		for _, i := range found {
			if !yield(int(i)) {
				return
			}
		}
	}
}

// withoutPrevious returns a block of the same changes without previous values.
func (b *block) withoutPrevious() *block {
	if !slices.ContainsFunc(b.events, func(e *mvccpb.Event) bool { return e.PrevKv != nil }) {
		return b
	}
	bare := make([]*mvccpb.Event, len(b.events))
	for i, e := range b.events {
		bare[i] = &mvccpb.Event{Type: e.Type, Kv: e.Kv}
	}
	return newBlock(bare)
}

// memory returns the bytes that b takes once it is encoded.
func (b *block) memory() int {
	size := b.whole().size()
	if len(b.events) > 1 && !b.packed {
		size *= 2
	}
	return size + len(b.events)*decodedEvent
}

// encoding returns the events as a field of a WatchResponse. It returns nil for a single event, whose values a sender
// can refer to without any copy.
func (b *block) encoding() []byte {
	if len(b.events) == 1 {
		return nil
	}
	b.encodeOnce.Do(func() {
		b.encoded, _ = proto.Marshal(&pb.WatchResponse{Events: b.events}) // events have no field that can be invalid
	})
	return b.encoded
}

// pack encodes b, and frees its keys and values by pointing them into the encoding. Nobody else may have the events.
func (b *block) pack() {
	if b.encoding() == nil {
		return
	}
	for i, e := range b.events {
		rest := b.encoded[b.offsets[i]:]
		move := func(field *[]byte) {
			if n := len(*field); n > 0 {
				rest = rest[bytes.Index(rest, *field):]
				*field, rest = rest[:n:n], rest[n:]
			}
		}
		for _, kv := range [...]*mvccpb.KeyValue{e.Kv, e.PrevKv} {
			if kv != nil {
				move(&kv.Key)
				move(&kv.Value)
			}
		}
	}
	b.packed = true
}

// A Run is a series of events that a response shares with those of other watches.
type Run struct {
	block    *block
	from, to int
}

// Events returns the run's events, which must not be modified.
func (r Run) Events() []*mvccpb.Event { return r.block.events[r.from:r.to:r.to] }

// Encoding returns the bytes that the events add to the encoding of a WatchResponse, which must not be modified. If it
// returns nil, the run has a single event, which the caller should encode without copying its values.
func (r Run) Encoding() []byte {
	all := r.block.encoding()
	if all == nil {
		return nil
	}
	return all[r.block.offsets[r.from]:r.block.offsets[r.to]]
}

// size returns the length of the run's encoding.
func (r Run) size() int { return r.block.offsets[r.to] - r.block.offsets[r.from] }

// detached returns the run's events in a form that doesn't keep the block's encoding in memory.
func (r Run) detached() []*mvccpb.Event {
	if !r.block.packed {
		return r.Events()
	}
	var copied pb.WatchResponse
	if err := proto.Unmarshal(r.Encoding(), &copied); err != nil {
		panic("watch: decoding a block: " + err.Error())
	}
	return copied.Events
}
