package datafile

import (
	"errors"
	"fmt"
	"math"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// Messages are encoded and decoded directly with protowire, because records are on the hot path, and because the
// checksum covers the exact bytes, which can then be encoded once and spliced. Tests compare this encoding with the
// generated code's.

func appendInt(b []byte, num protowire.Number, v int64) []byte { return appendUint(b, num, uint64(v)) }

func appendUint(b []byte, num protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, num, protowire.VarintType), v)
}

func appendBool(b []byte, num protowire.Number, v bool) []byte {
	return appendUint(b, num, protowire.EncodeBool(v))
}

func appendBytes[T []byte | string](b []byte, num protowire.Number, v T) []byte {
	if len(v) == 0 {
		return b
	}
	b = protowire.AppendVarint(protowire.AppendTag(b, num, protowire.BytesType), uint64(len(v)))
	return append(b, v...)
}

// appendTime appends t as a google.protobuf.Timestamp; the zero time is absent.
func appendTime(b []byte, num protowire.Number, t time.Time) []byte {
	if t.IsZero() {
		return b
	}
	s, n := t.Unix(), int64(t.Nanosecond())
	b = protowire.AppendTag(b, num, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(sizeInt(1, s)+sizeInt(2, n)))
	return appendInt(appendInt(b, 1, s), 2, n)
}

func sizeInt(num protowire.Number, v int64) int {
	if v == 0 {
		return 0
	}
	return protowire.SizeTag(num) + protowire.SizeVarint(uint64(v))
}

// cutChecksum splits an encoded header or record into its leading crc and the bytes that the crc covers. An absent crc
// is zero.
func cutChecksum(msg []byte) (crc uint64, body []byte, err error) {
	if len(msg) == 0 || msg[0] != byte(1<<3|protowire.VarintType) {
		return 0, msg, nil
	}
	crc, n := protowire.ConsumeVarint(msg[1:])
	if n < 0 {
		return 0, nil, corrupt(ErrMalformed, "field 1 (crc): %w", protowire.ParseError(n))
	}
	return crc, msg[1+n:], nil
}

func verifyChecksum(crc uint64, body []byte) error {
	if got := checksum(body); got != crc {
		return corrupt(ErrChecksum, "message says %016x, its bytes have %016x", crc, got)
	}
	return nil
}

// fields iterates over the fields of one message. Every field must be known, unique and in ascending order, as all
// writers of this format produce them. It is strict because a skipped field could be neither validated nor preserved.
type fields struct {
	rest []byte
	num  protowire.Number // the current field; later fields must have higher numbers
	typ  protowire.Type
	err  error
}

// next moves to the next field. It returns false at the end and after an error.
func (f *fields) next() bool {
	if f.err != nil || len(f.rest) == 0 {
		return false
	}
	num, typ, n := protowire.ConsumeTag(f.rest)
	switch {
	case n < 0:
		f.err = corrupt(ErrMalformed, "after field %d: %w", f.num, protowire.ParseError(n))
		return false
	case num <= f.num:
		f.err = corrupt(ErrMalformed, "field %d follows field %d", num, f.num)
		return false
	}
	f.num, f.typ, f.rest = num, typ, f.rest[n:]
	return true
}

func (f *fields) unknown() {
	f.fail(errors.New("unknown field"))
}

func (f *fields) fail(err error) {
	if f.err == nil {
		f.err = corrupt(ErrMalformed, "field %d: %w", f.num, err)
	}
}

func (f *fields) uint() uint64 {
	if f.typ != protowire.VarintType {
		f.fail(errors.New("not a varint"))
		return 0
	}
	v, n := protowire.ConsumeVarint(f.rest)
	if n < 0 {
		f.fail(protowire.ParseError(n))
		return 0
	}
	f.rest = f.rest[n:]
	return v
}

func (f *fields) int() int64 { return int64(f.uint()) }

// natural reads an integer that must be in the range [0, limit].
func (f *fields) natural(limit int64) int64 {
	v := f.int()
	if v < 0 || v > limit {
		f.fail(errors.New("out of range"))
	}
	return v
}

func (f *fields) count() int64 { return f.natural(math.MaxInt64) }

func (f *fields) bool() bool { return f.natural(1) == 1 }

// bytes reads a length-delimited field. The result aliases the message.
func (f *fields) bytes() []byte {
	if f.typ != protowire.BytesType {
		f.fail(errors.New("not length-delimited"))
		return nil
	}
	v, n := protowire.ConsumeBytes(f.rest)
	if n < 0 {
		f.fail(protowire.ParseError(n))
		return nil
	}
	f.rest = f.rest[n:]
	return v[:len(v):len(v)]
}

// fixed reads a bytes field that must have exactly the given size.
func (f *fields) fixed(size int) []byte {
	v := f.bytes()
	if len(v) != size {
		f.fail(fmt.Errorf("%d bytes, not %d", len(v), size))
	}
	return v
}

// text reads a string field. If the field equals the argument, it returns the argument to avoid an allocation.
func (f *fields) text(known string) string {
	v := f.bytes()
	if string(v) == known {
		return known
	}
	if !utf8.Valid(v) {
		f.fail(errors.New("not valid UTF-8"))
	}
	return string(v)
}

// Bounds of google.protobuf.Timestamp: years 1 to 9999.
const (
	minSeconds = -62135596800
	maxSeconds = 253402300799
)

func (f *fields) time() time.Time {
	in := fields{rest: f.bytes()}
	var s, n int64
	for in.next() {
		switch in.num {
		case 1:
			s = in.int()
		case 2:
			n = in.natural(999_999_999)
		default:
			in.unknown()
		}
	}
	if in.err != nil {
		f.fail(in.err)
	}
	if s < minSeconds || s > maxSeconds {
		f.fail(errors.New("time outside the years 1 to 9999"))
	}
	return time.Unix(s, n).UTC()
}

// validTime reports whether t can be encoded.
func validTime(t time.Time) bool {
	return t.IsZero() || (t.Unix() >= minSeconds && t.Unix() <= maxSeconds)
}
