package kube

import (
	"fmt"
	"math/big"
	"regexp"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// These edits work on the encoded object, so they keep the fields of Kubernetes releases that Netsy doesn't know.

// WithoutOwners returns an object without its ownerReferences, or nil if it is not stored as protobuf.
func WithoutOwners(value []byte) []byte {
	if EncodingOf(value) != Protobuf {
		return nil
	}
	return withField(value, fieldMetadata, body(value).field(fieldMetadata).without(metaOwners))
}

// reclaimPolicyField matches the reclaim policy in a JSON object. It can't match text inside a JSON string, because
// quotes are escaped there.
var reclaimPolicyField = regexp.MustCompile(`("persistentVolumeReclaimPolicy"\s*:\s*)"\w*"`)

// Retained sets the reclaim policy of a PersistentVolume to Retain. Reclaimed must be true for the volume.
func Retained(value []byte) []byte {
	if EncodingOf(value) == Protobuf {
		return withField(value, fieldSpec, body(value).field(fieldSpec).with(volumeReclaimPolicy, []byte("Retain")))
	}
	return reclaimPolicyField.ReplaceAll(Decompress(value), []byte(`$1"Retain"`))
}

// NodePortsKey returns the key of kube-apiserver's bitmap of the node ports that are in use.
func NodePortsKey(prefix string) string { return prefix + "/ranges/servicenodeports" }

// ReservePorts returns the value of NodePortsKey with the ports marked as used, or nil if it can't read the value. It
// skips ports outside the bitmap's range, which kube-apiserver never allocates.
func ReservePorts(value []byte, ports []int) []byte {
	if EncodingOf(value) != Protobuf {
		return nil
	}
	var first, last uint16
	if _, err := fmt.Sscanf(body(value).text(allocationRange), "%d-%d", &first, &last); err != nil {
		return nil
	}
	used := new(big.Int).SetBytes(body(value).field(allocationData))
	for _, port := range ports {
		if port >= int(first) && port <= int(last) {
			used.SetBit(used, port-int(first), 1)
		}
	}
	return withField(value, allocationData, used.Bytes())
}

// withField returns value with the content of one of the object's fields replaced.
func withField(value []byte, field protowire.Number, content []byte) []byte {
	return slices.Concat(protobufMagic, envelope(value).with(unknownRaw, body(value).with(field, content)))
}

// with replaces the content of a field. It keeps the fields in ascending order, as kube-apiserver writes them.
func (m message) with(field protowire.Number, content []byte) message {
	before := m.filter(func(num protowire.Number, _ message) bool { return num < field })
	after := m.filter(func(num protowire.Number, _ message) bool { return num > field })
	return slices.Concat(before, protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), content), after)
}

func (m message) without(field protowire.Number) message {
	return m.filter(func(num protowire.Number, _ message) bool { return num != field })
}

// filter returns the fields that keep accepts. It passes each as a message that has only that field.
func (m message) filter(keep func(protowire.Number, message) bool) (kept message) {
	for {
		num, _, n := protowire.ConsumeField(m)
		if n < 0 {
			return kept
		}
		if keep(num, m[:n]) {
			kept = append(kept, m[:n]...)
		}
		m = m[n:]
	}
}
