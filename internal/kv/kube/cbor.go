package kube

import "math"

// decodeCBOR decodes the part of CBOR (RFC 8949) that kube-apiserver stores, into the types that encoding/json uses.
// Kubernetes writes most strings as byte strings, marks real bytes with tag 22, and gives every item a definite length.
func decodeCBOR(b []byte) (any, bool) {
	d := cborDecoder{rest: b}
	v := d.item(0)
	return v, !d.failed && len(d.rest) == 0
}

// The major types.
const (
	cborUint = iota
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple
)

const (
	tagBase64 = 22
	// maxCBORDepth is Kubernetes' own limit, and keeps the stack small.
	maxCBORDepth = 10_000
)

type cborDecoder struct {
	rest   []byte
	failed bool
}

func (d *cborDecoder) take(n uint64) []byte {
	if n > uint64(len(d.rest)) {
		d.failed = true
		return nil
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}

// head reads an item's first byte and the argument that follows it.
func (d *cborDecoder) head() (major, info byte, arg uint64) {
	first := d.take(1)
	if d.failed {
		return 0, 0, 0
	}
	switch major, info = first[0]>>5, first[0]&31; {
	case info < 24:
		arg = uint64(info)
	case info < 28:
		for _, b := range d.take(1 << (info - 24)) {
			arg = arg<<8 | uint64(b)
		}
	default:
		d.failed = true
	}
	return major, info, arg
}

func (d *cborDecoder) item(depth int) any {
	major, info, arg := d.head()
	if d.failed = d.failed || depth > maxCBORDepth; d.failed {
		return nil
	}
	switch major {
	case cborUint:
		return arg
	case cborNegative:
		return -1 - int64(arg)
	case cborBytes, cborText:
		return string(d.take(arg))
	case cborArray:
		items := []any{}
		for ; arg > 0 && !d.failed; arg-- {
			items = append(items, d.item(depth+1))
		}
		return items
	case cborMap:
		fields := map[string]any{}
		for ; arg > 0 && !d.failed; arg-- {
			name, ok := d.item(depth + 1).(string)
			d.failed = d.failed || !ok
			fields[name] = d.item(depth + 1)
		}
		return fields
	case cborTag:
		v := d.item(depth + 1)
		if s, ok := v.(string); ok && arg == tagBase64 {
			return []byte(s)
		}
		return v
	}
	return simpleValue(info, arg)
}

// simpleValue returns the value of an item of major type cborSimple.
func simpleValue(info byte, arg uint64) any {
	switch info {
	case 20, 21:
		return info == 21
	case 25: // half precision: a sign, 5 bits of exponent and 10 of fraction
		exponent, fraction := int(arg>>10&31), float64(arg&1023)
		if exponent > 0 {
			exponent, fraction = exponent-1, fraction+1024
		}
		return math.Ldexp(fraction, exponent-24) * (1 - 2*float64(arg>>15))
	case 26:
		return float64(math.Float32frombits(uint32(arg)))
	case 27:
		return math.Float64frombits(arg)
	}
	return nil
}
