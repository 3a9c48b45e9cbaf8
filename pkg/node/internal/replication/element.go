package replication

import "github.com/netsy-io/netsy/pkg/base/compress"

// An element of a message is a record, a compressed record, or a large deletion. The first byte
// tells them apart: no protobuf message begins with the 0 of a deletion, or with compressedMark.
const compressedMark = 1

// compressor compresses the records for which that pays. Clouds bill the traffic between zones.
type compressor struct{ scratch []byte }

// compress overwrites an encoded record with its element, and returns the element.
func (c *compressor) compress(msg []byte) []byte {
	var pays bool
	if c.scratch, pays = compress.Append(c.scratch[:0], msg); !pays {
		return msg
	}
	return append(append(msg[:0], compressedMark), c.scratch...)
}

// decompress undoes compressor.compress. It returns other elements unchanged.
func decompress(element []byte) ([]byte, error) {
	if len(element) == 0 || element[0] != compressedMark {
		return element, nil
	}
	return compress.Decode(nil, element[1:])
}
