package block

import (
	"encoding/binary"
	"slices"

	"github.com/netsy-io/netsy/pkg/base/compress"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
)

// fragment is a value, or one of the two parts of a value that was split at the end of a block. A value block is a
// sequence of fragments. Each is encoded as the delta of its position, its length and part, and its bytes.
type fragment struct {
	pos        kvbase.Pos
	part       valuePart
	compressed bool // the value was compressed before it was split
	bytes      []byte
}

type valuePart uint8

const (
	wholeValue  valuePart = iota
	headOfValue           // the last fragment of its block
	restOfValue           // the first fragment of the next block

	partBits = 2
	// compressedMark precedes the length and part of a compressed fragment. No part has this number.
	compressedMark = 3
)

func appendFragmentHeader(b []byte, prev kvbase.Pos, f fragment) []byte {
	b = binary.AppendUvarint(b, uint64(f.pos-prev))
	if f.compressed {
		b = append(b, compressedMark)
	}
	return binary.AppendUvarint(b, uint64(len(f.bytes))<<partBits|uint64(f.part))
}

// nextFragment decodes the next fragment into f, which must hold the previous one. For the first fragment, f.pos must
// be the block's floor. It returns false at the end of the block, or if the block is malformed.
func (d *decoder) nextFragment(f *fragment) bool {
	if len(d.rest) == 0 {
		return false
	}
	f.pos += kvbase.Pos(d.uvarint())
	n := d.uvarint()
	if f.compressed = n == compressedMark; f.compressed {
		n = d.uvarint()
	}
	f.part, f.bytes = valuePart(n&(1<<partBits-1)), d.bytes(n>>partBits)
	return !d.failed
}

// split cuts the last n bytes off the whole value f.
func (f fragment) split(n int) (head, rest fragment) {
	at := len(f.bytes) - n
	return fragment{f.pos, headOfValue, f.compressed, f.bytes[:at]},
		fragment{f.pos, restOfValue, f.compressed, f.bytes[at:]}
}

// value returns the whole value f as its client wrote it. It overwrites buffer if the value fits, and otherwise uses new memory.
func (f fragment) value(buffer []byte) ([]byte, error) {
	if !f.compressed {
		return append(buffer[:0], f.bytes...), nil
	}
	value, err := compress.Decode(buffer, f.bytes)
	if err != nil {
		return nil, &DamageError{Near: f.pos, What: "a value can't be decompressed: " + err.Error()}
	}
	return value, nil
}

// ValuePacker packs values into blocks. A value that doesn't fit into the open block is cut where it fills the block's
// last page, and its rest begins the next block.
type ValuePacker struct{ packer }

// add packs the whole value f. SQLite stores a block in whole pages, so add ends each block exactly at the end of a page.
func (p *ValuePacker) add(f fragment) {
	firstPage := p.isolate(f)
	overflow := p.sizeWith(f) - firstPage // what the block would put on overflow pages
	switch onLastPage := overflow % OverflowSize; {
	case overflow < 0: // the first page has room for more
		p.put(f)
	case onLastPage == 0: // f fills the last page exactly
		p.put(f)
		p.flush()
	case onLastPage >= len(f.bytes): // not even the first byte of f would be on a full page
		p.flush()
		p.add(f)
	default: // the bytes that would begin another page go to the next block instead
		head, rest := f.split(onLastPage)
		p.put(head)
		p.flush()
		p.begin(IDAt(f.pos) + 1)
		p.put(rest)
	}
}

// isolate gives f a block of its own if it needs overflow pages. A block is read whole, so the
// readers of f's neighbours would otherwise read those pages too. The new block shares its first
// page with the previous block if it can. isolate returns the room for f's block in that page.
func (p *ValuePacker) isolate(f fragment) (room int) {
	p.begin(IDAt(f.pos))
	if len(p.open.Data) == 0 || p.sizeWith(f) < Size+OverflowSize {
		return Size
	}
	room = Size - len(p.open.Data) - secondRowSize
	p.flush()
	p.begin(IDAt(f.pos))
	if room < MinLocalSize {
		return Size
	}
	return room
}

// sizeWith returns the size that the open block would have with f.
func (p *ValuePacker) sizeWith(f fragment) int {
	var header [2*binary.MaxVarintLen64 + 1]byte
	return len(p.open.Data) + len(appendFragmentHeader(header[:0], p.open.Last, f)) + len(f.bytes)
}

// put appends f to the open block, whether it fits or not.
func (p *ValuePacker) put(f fragment) {
	p.begin(IDAt(f.pos))
	p.open.Data = append(appendFragmentHeader(p.open.Data, p.open.Last, f), f.bytes...)
	p.open.Last = f.pos
}

// PackValues implements Table.Pack for the value table. If only one part of a split value is in the given blocks,
// that part is left unchanged. The first block keeps its id, so that SQLite updates the row in place.
func PackValues(blocks []Block, drop func(kvbase.Pos) bool) ([]Block, error) {
	var (
		p    ValuePacker
		head fragment // the first part of a split value, held until its second part is read
	)
	p.begin(blocks[0].ID)
	for _, b := range blocks {
		d := decoder{rest: b.Data}
		for f := (fragment{pos: b.Floor()}); d.nextFragment(&f); {
			switch {
			case drop(f.pos):
			case head.part == headOfValue:
				whole, err := join(head, f)
				if err != nil {
					return nil, err
				}
				p.add(whole)
				head = fragment{}
			case f.part == headOfValue:
				head = f
			case f.part == restOfValue:
				p.put(f)
			default:
				p.add(f)
			}
		}
		if err := d.err(&b); err != nil {
			return nil, err
		}
	}
	if head.part == headOfValue {
		p.isolate(head)
		p.put(head)
	}
	return p.take(), nil
}

// ValueSpace returns the fewest bytes that a value of the given stored length takes in blocks.
func ValueSpace(length int) int64 { return int64(length) + 2 }

// EachValue calls fn with the position and the length of each value that is entirely within the consecutive blocks.
func EachValue(blocks []Block, fn func(pos kvbase.Pos, length int)) error {
	var head fragment
	for _, b := range blocks {
		d := decoder{rest: b.Data}
		for f := (fragment{pos: b.Floor()}); d.nextFragment(&f); {
			switch {
			case f.part == wholeValue:
				fn(f.pos, len(f.bytes))
			case f.part == headOfValue:
				head = f
			case f.pos == head.pos:
				fn(f.pos, len(head.bytes)+len(f.bytes))
			}
		}
		if err := d.err(&b); err != nil {
			return err
		}
	}
	return nil
}

// join reassembles a split value from its two consecutive fragments. It appends to head.bytes.
func join(head, next fragment) (fragment, error) {
	if next.pos != head.pos || next.part != restOfValue {
		return fragment{}, &DamageError{Near: head.pos, What: "the rest of a value is missing"}
	}
	return fragment{head.pos, wholeValue, head.compressed, append(head.bytes, next.bytes...)}, nil
}

// Value returns a copy of the value of the record at pos, or nil if the value is empty. The copy overwrites buffer if it
// fits. c must be a cursor on a value table.
func (c *Cursor) Value(buffer []byte, pos kvbase.Pos) (value []byte, found bool, err error) {
	if err := c.seek(pos); err != nil || !c.Valid {
		return nil, false, err
	}
	f, err := c.fragment(pos)
	switch {
	case err != nil || f.pos != pos:
		return nil, false, err
	case f.part == restOfValue:
		return nil, false, &DamageError{Near: pos, What: "the beginning of a value is missing"}
	case len(f.bytes) == 0:
		return nil, true, nil
	case f.part == wholeValue:
		value, err = f.value(buffer)
		return value, err == nil, err
	}
	// Copy the head, because moving the cursor may invalidate the block's data.
	c.joined = append(slices.Grow(c.joined[:0], len(f.bytes)+OverflowSize), f.bytes...)
	f.bytes = c.joined
	var rest fragment
	if err = c.Next(); err == nil && c.Valid {
		rest, err = c.fragment(pos)
	}
	if err == nil {
		f, err = join(f, rest)
	}
	if err == nil {
		value, err = f.value(buffer)
	}
	return value, err == nil, err
}

// fragment returns the fragment at pos in the cursor's block, or the zero fragment if there is none. It goes on from the
// fragment that it returned last, because a block may have a thousand tiny values, which a list reads in order.
func (c *Cursor) fragment(pos kvbase.Pos) (fragment, error) {
	if c.decoded.bytes == 0 || pos <= c.decoded.last {
		c.decoded = decodedPart{last: c.Block.Floor()}
	}
	d := decoder{rest: c.Block.Data[c.decoded.bytes:]}
	for f := (fragment{pos: c.decoded.last}); d.nextFragment(&f) && f.pos <= pos; {
		if f.pos == pos {
			c.decoded = decodedPart{bytes: len(c.Block.Data) - len(d.rest), last: pos}
			return f, nil
		}
	}
	return fragment{}, d.err(&c.Block)
}

// A decodedPart is the beginning of a block of values, up to the end of the fragment at last.
type decodedPart struct {
	bytes int
	last  kvbase.Pos
}
