// Package journal makes a small batch of revisions durable with one write and one sync, until the database takes it.
// It treats the batches as bytes. See DESIGN.md.
package journal

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/klauspost/compress/s2"

	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// Size is the size of a journal's file.
	Size = 2 << 20
	// MaxData limits the data of a frame. A database stores a larger batch with little overhead.
	MaxData = 64 << 10

	// sectorSize divides the offset of every frame.
	sectorSize = 512
)

// A Salt marks the frames that belong to a database. Frames with another salt don't exist for a reader.
type Salt uint64

// NoSalt is the salt of a database that depends on no frame.
const NoSalt Salt = 0

// A Frame holds the revisions from After+1 to Last.
type Frame struct {
	After, Last record.Revision
	Data        []byte
}

// The offsets of the fields of an encoded frame.
const (
	saltAt     = 0
	checksumAt = 8
	lengthAt   = 12
	afterAt    = 16
	lastAt     = 24
	dataAt     = 32
)

// maxEncoded is the size of the largest encoded frame.
var maxEncoded = dataAt + s2.MaxEncodedLen(MaxData)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// encode writes f to the beginning of b, which has at least maxEncoded bytes, and returns its length.
func (f Frame) encode(b []byte, salt Salt) int {
	//lint:ignore SA1019 the journal has this format
	length := len(s2.Encode(b[dataAt:], f.Data))
	binary.LittleEndian.PutUint64(b[saltAt:], uint64(salt))
	binary.LittleEndian.PutUint32(b[lengthAt:], uint32(length))
	binary.LittleEndian.PutUint64(b[afterAt:], uint64(f.After))
	binary.LittleEndian.PutUint64(b[lastAt:], uint64(f.Last))
	binary.LittleEndian.PutUint32(b[checksumAt:], crc32.Checksum(b[lengthAt:dataAt+length], castagnoli))
	return dataAt + length
}

// decode returns the frame with which b begins, if that frame is intact and has the salt.
func decode(b []byte, salt Salt) (f Frame, ok bool) {
	if len(b) < dataAt || Salt(binary.LittleEndian.Uint64(b[saltAt:])) != salt {
		return Frame{}, false
	}
	end := dataAt + int64(binary.LittleEndian.Uint32(b[lengthAt:]))
	if end > int64(len(b)) || crc32.Checksum(b[lengthAt:end], castagnoli) != binary.LittleEndian.Uint32(b[checksumAt:]) {
		return Frame{}, false
	}
	if size, err := s2.DecodedLen(b[dataAt:end]); err != nil || size > MaxData {
		return Frame{}, false
	}
	data, err := s2.Decode(nil, b[dataAt:end])
	return Frame{
		After: record.Revision(binary.LittleEndian.Uint64(b[afterAt:])),
		Last:  record.Revision(binary.LittleEndian.Uint64(b[lastAt:])),
		Data:  data,
	}, err == nil
}
