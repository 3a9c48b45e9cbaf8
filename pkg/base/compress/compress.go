// Package compress compresses single values for the disk and for replicas, where that pays.
//
// The format is an S2 block. Each value is compressed alone, because each is read alone. zstd would
// save more bytes, but takes several times as long to decode, and lists decode every value.
package compress

import (
	"fmt"
	"slices"

	"github.com/klauspost/compress/s2"
)

const (
	// minSize is the size below which a value rarely repeats enough of itself.
	minSize = 1 << 10
	// maxSize bounds what Decode allocates for damaged input. Only an import has larger values.
	maxSize = 64 << 20
)

// Append appends the compressed form of value to dst if that saves at least an eighth. Otherwise it
// appends nothing, and returns false. Either way the result may have grown, and can be reused.
func Append(dst, value []byte) (_ []byte, compressed bool) {
	if len(value) < minSize || len(value) > maxSize {
		return dst, false
	}
	dst = slices.Grow(dst, s2.MaxEncodedLen(len(value)))
	//lint:ignore SA1019 data directories hold values in this format
	n := len(s2.Encode(dst[len(dst):cap(dst)], value))
	if n > len(value)-len(value)/8 {
		return dst, false
	}
	return dst[:len(dst)+n], true
}

// Decode returns the value that Append compressed. It overwrites buffer if the value fits, and otherwise uses new memory.
func Decode(buffer, compressed []byte) ([]byte, error) {
	if n, err := s2.DecodedLen(compressed); err == nil && n > maxSize {
		return nil, fmt.Errorf("%w: it claims to hold %d bytes", s2.ErrCorrupt, n)
	}
	return s2.Decode(buffer, compressed)
}
