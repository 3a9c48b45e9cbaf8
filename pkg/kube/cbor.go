package kube

import (
	"math"
	"reflect"

	"github.com/fxamacker/cbor/v2"
)

// cborDecoding decodes the CBOR that kube-apiserver stores into the types that encoding/json uses.
var cborDecoding = func() cbor.DecMode {
	mode, err := cbor.DecOptions{
		DefaultMapType:       reflect.TypeFor[map[string]any](),
		UnrecognizedTagToAny: cbor.UnrecognizedTagContentToAny,

		// Kubernetes writes most strings as byte strings, and marks real bytes with tag 22, which asks for base64.
		DefaultByteStringType: reflect.TypeFor[string](),
		ByteStringToString:    cbor.ByteStringToStringAllowedWithExpectedLaterEncoding,

		// The default limits refuse objects that Kubernetes stores. The depth is Kubernetes' own limit. Lengths need
		// none, because the library checks that the value holds every item before it allocates memory.
		MaxNestedLevels:  10_000,
		MaxArrayElements: math.MaxInt32,
		MaxMapPairs:      math.MaxInt32,
	}.DecMode()
	if err != nil {
		panic(err)
	}
	return mode
}()

// decodeCBOR reports false if b is not a single item that Kubernetes could have written.
func decodeCBOR(b []byte) (v any, ok bool) {
	if cborDecoding.Wellformed(b) != nil || stacksTags(b) {
		return nil, false
	}
	err := cborDecoding.Unmarshal(b, &v)
	return v, err == nil
}

// stacksTags reports whether an item of b, which must be well-formed, has more tags than Kubernetes ever writes. The
// library's time is quadratic in an item's tags, so one such value of a client could stall netsyctl for half a minute.
func stacksTags(b []byte) bool {
	const (
		byteString, textString, tag = 2, 3, 6 // major types of RFC 8949
		maxTags                     = 4
	)
	for tags := 0; len(b) > 0; {
		major, info := b[0]>>5, int(b[0]&31)
		b = b[1:]
		argument := 0
		if info < 24 {
			argument = info
		} else if info < 28 { // the argument follows, in 1, 2, 4 or 8 bytes
			for range 1 << (info - 24) {
				argument, b = argument<<8|int(b[0]), b[1:]
			}
		}
		if major == byteString || major == textString {
			b = b[argument:]
		}
		if major != tag {
			tags = 0
		} else if tags++; tags > maxTags {
			return true
		}
	}
	return false
}
