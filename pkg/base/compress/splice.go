package compress

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/klauspost/compress/s2"
)

// A value passes through a message to the replicas, a frame of each node's journal, and each node's database. S2 blocks
// can be joined and taken apart again, so the value is compressed only for the first of these.

// A Part is a value within some longer data.
type Part struct {
	From, To   int    // where the value is in the data
	Compressed []byte // what Append has made of the value
}

// A Span locates the compressed bytes of a Part in a result of Splice.
type Span struct{ From, To int }

// A Splicer compresses data that contains values which are compressed already. The zero value is ready to use. It
// reuses its memory, so it is not safe for concurrent use.
type Splicer struct {
	scratch []byte
	spans   []Span
}

// Splice appends data to dst as one S2 block, and compresses only what lies between the parts, which must be in order.
// It returns where each part is in the result. Those spans are valid until the next call.
func (s *Splicer) Splice(dst, data []byte, parts []Part) ([]byte, []Span) {
	dst, s.spans = binary.AppendUvarint(dst, uint64(len(data))), s.spans[:0]
	done := 0
	for _, p := range parts {
		dst = s.appendGap(dst, data[done:p.From])
		from := len(dst)
		dst, done = append(dst, bodyOf(p.Compressed)...), p.To
		s.spans = append(s.spans, Span{from, len(dst)})
	}
	return s.appendGap(dst, data[done:]), s.spans
}

func (s *Splicer) appendGap(dst, gap []byte) []byte {
	s.scratch = slices.Grow(s.scratch[:0], s2.MaxEncodedLen(len(gap)))
	//lint:ignore SA1019 data directories and messages have this format
	return append(dst, bodyOf(s2.Encode(s.scratch[:cap(s.scratch)], gap))...)
}

// bodyOf returns a block without the length of its content, which comes first. The bodies of several blocks, one after
// the other, are the body of a block with all their contents.
func bodyOf(block []byte) []byte {
	_, n := binary.Uvarint(block)
	return block[n:]
}

// Extract returns the Compressed bytes of a Part, given a result of Splice, the part's span in it, and the length of
// the part's value.
func Extract(spliced []byte, at Span, length int) ([]byte, error) {
	if at.From < 0 || at.From >= at.To || at.To > len(spliced) {
		return nil, fmt.Errorf("%w: bytes %d to %d of %d can't be a value", s2.ErrCorrupt, at.From, at.To, len(spliced))
	}
	block := binary.AppendUvarint(make([]byte, 0, binary.MaxVarintLen32+at.To-at.From), uint64(length))
	if block = append(block, spliced[at.From:at.To]...); !pays(len(block), length) {
		return nil, fmt.Errorf("%w: a value of %d bytes is never compressed to %d", s2.ErrCorrupt, length, len(block))
	}
	return block, nil
}
