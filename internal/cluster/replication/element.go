package replication

import (
	"github.com/netsy-io/netsy/internal/base/compress"
	"github.com/netsy-io/netsy/internal/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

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
	return compress.Decode(element[1:])
}

// encodings are the kinds of element that a replica accepts, in addition to plain records.
type encodings struct{ deletions, compressed bool }

// adapt rewrites the elements that a replica of an earlier version doesn't accept.
func (accepts encodings) adapt(elements [][]byte) (out [][]byte, err error) {
	if accepts.deletions && accepts.compressed {
		return elements, nil
	}
	for _, element := range elements {
		if rangedel.Is(element) && !accepts.deletions {
			out, err = appendTombstones(out, element)
		} else {
			element, err = decompress(element)
			out = append(out, element)
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// appendTombstones appends a plain record for each key of a large deletion.
func appendTombstones(out [][]byte, deletion []byte) ([][]byte, error) {
	d, err := rangedel.Open(deletion)
	if err != nil {
		return nil, err
	}
	recs, err := rangedel.Unpack([]record.Record{d.Record()})
	for i := range recs {
		out = append(out, datafile.AppendRecord(nil, &recs[i]))
	}
	return out, err
}
