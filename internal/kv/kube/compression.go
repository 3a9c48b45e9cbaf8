package kube

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"io"
)

// The frames of kube-apiserver's optional storage compression, as KEP-6264 specifies them for Kubernetes 1.38.
var (
	storedMagic   = []byte("\x00k8s\x00") // followed by the uncompressed object
	deflatedMagic = []byte("\x00k8s\x01") // followed by the object's length as a varint, and a raw DEFLATE stream
)

// maxInflated is the largest length that a frame's three-byte varint can declare.
const maxInflated = 1<<21 - 1

// Decompress returns the object in a compression frame. It returns any other value, and a malformed frame, unchanged.
// The other functions of this package decompress their input themselves. Those that edit an object return it
// uncompressed, because kube-apiserver can always read uncompressed objects.
func Decompress(value []byte) []byte {
	var object []byte
	if rest, ok := bytes.CutPrefix(value, storedMagic); ok {
		object = rest
	} else if rest, ok := bytes.CutPrefix(value, deflatedMagic); ok {
		object = inflate(rest)
	}
	if len(object) == 0 || object[0] == 0 { // frames don't nest
		return value
	}
	return object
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
