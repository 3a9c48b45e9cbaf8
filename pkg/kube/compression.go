package kube

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"hash/crc32"
	"io"
)

// A frame of kube-apiserver's optional storage compression, as Kubernetes 1.38 writes it, consists
// of frameMagic, the algorithm, a little-endian CRC32C of all other bytes, and the body.
var frameMagic = []byte("\x00k8s")

const (
	algorithmAt, checksumAt, bodyAt = 4, 5, 9

	stored   = 0 // the body is the object
	deflated = 1 // the body is the object's length as a varint, and a raw DEFLATE stream

	// maxInflated is the largest length that a frame's three-byte varint can declare.
	maxInflated = 1<<21 - 1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Decompress returns the object in a compression frame. It returns any other value, and a malformed
// frame, unchanged. The other functions of this package decompress their input themselves. Those
// that edit an object return it uncompressed, which kube-apiserver can always read.
func Decompress(value []byte) []byte {
	if !framed(value) || len(value) < bodyAt {
		return value
	}
	sum := crc32.Update(crc32.Checksum(value[:checksumAt], castagnoli), castagnoli, value[bodyAt:])
	intact := sum == binary.LittleEndian.Uint32(value[checksumAt:])
	object := value[bodyAt:]
	if !intact { // the format's proposal, KEP-6264, had no checksum
		object = value[checksumAt:]
	}
	switch value[algorithmAt] {
	case stored:
	case deflated:
		object = inflate(object)
	default:
		return value
	}
	if len(object) == 0 || object[0] == 0 || (!intact && !beginsObject(object)) { // frames don't nest
		return value
	}
	return object
}

func framed(value []byte) bool { return bytes.HasPrefix(value, frameMagic) }

func beginsObject(b []byte) bool {
	return bytes.HasPrefix(b, protobufMagic) || bytes.HasPrefix(b, cborMagic) ||
		bytes.HasPrefix(b, []byte(`{"`))
}

func inflate(frame []byte) []byte {
	size, n := binary.Uvarint(frame)
	if n <= 0 || size > maxInflated {
		return nil
	}
	object, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(frame[n:])), int64(size)+1))
	if err != nil || uint64(len(object)) != size {
		return nil
	}
	return object
}
