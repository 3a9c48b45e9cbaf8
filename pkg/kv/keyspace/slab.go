package keyspace

import "unsafe"

// slabItems is the number of items in a slab. With only 64 items per slab, garbage collection takes more than twice as
// long.
const slabItems = 1024

// slabs allocates items in large arrays. The garbage collector has a cache miss for every separately allocated item,
// but scans an array sequentially, which is seven times as fast (BenchmarkMicroCollect).
//
// An array stays in memory as long as any of its items is reachable. So slabs are used only for a bounded set of items.
// New writes don't use them, because one long-lived key would keep a whole array of short-lived keys in memory.
type slabs struct {
	unused [8]any // the rest of the current slab for each size class, as a *[]roomy
}

// roomy is an item with an array of bytes for its key.
type roomy[Array any] struct {
	item
	room Array
}

// newRoomy returns an item and its key buffer, from a slab or, if s is nil, as a separate allocation.
func newRoomy[Array any](s *slabs) (*item, []byte) {
	var x *roomy[Array]
	if s == nil {
		x = new(roomy[Array])
	} else {
		class := unsafe.Sizeof(x.room) / 16 // the sizes are 16 bytes apart
		if s.unused[class] == nil {
			s.unused[class] = new([]roomy[Array])
		}
		unused := s.unused[class].(*[]roomy[Array])
		if len(*unused) == 0 {
			*unused = make([]roomy[Array], slabItems)
		}
		x, *unused = &(*unused)[0], (*unused)[1:]
	}
	return &x.item, unsafe.Slice((*byte)(unsafe.Pointer(&x.room)), unsafe.Sizeof(x.room))
}
