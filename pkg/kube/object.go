package kube

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"time"
)

// Encoding is the form in which kube-apiserver has stored an object.
type Encoding string

const (
	Protobuf  Encoding = "protobuf"
	JSON      Encoding = "json"
	CBOR      Encoding = "cbor"
	Encrypted Encoding = "encrypted" // encrypted at rest, so the object's contents can't be read
)

var (
	protobufMagic  = []byte("k8s\x00")
	encryptedMagic = []byte("k8s:enc:")
	cborMagic      = []byte{0xd9, 0xd9, 0xf7} // RFC 8949's tag "self-described CBOR"
)

// EncodingOf returns the encoding of a value that looks like one of Kubernetes' objects, and "" for any other value.
func EncodingOf(value []byte) Encoding {
	switch value = Decompress(value); {
	case bytes.HasPrefix(value, protobufMagic):
		return Protobuf
	case bytes.HasPrefix(value, encryptedMagic):
		return Encrypted
	case bytes.HasPrefix(value, cborMagic) && bytes.Contains(value, []byte("apiVersion")):
		return CBOR
	case bytes.HasPrefix(value, []byte("{")) && bytes.Contains(value, []byte(`"apiVersion"`)):
		return JSON
	}
	return ""
}

// Recognize parses a key with the help of its value. Unlike ParseKey it recognizes custom resources under any prefix,
// and it doesn't mistake another application's "/app/events/a/b" for one of Kubernetes' keys.
func Recognize(key string, value []byte) (Key, bool) {
	if k, ok := ParseKeyUnder(DefaultPrefix, key); ok {
		return k, true
	}
	encoding := EncodingOf(value)
	if encoding == "" && !framed(value) {
		return Key{}, false
	}
	builtIn, ok := ParseKey(key)
	if k, own := ParseKeyUnder("", key); own && strings.HasPrefix(builtIn.Prefix, openShiftOwn) {
		return k, true // its namespace is named like a resource, as in "/openshift.io/routes/nodes/a"
	}
	if ok && encoding == Protobuf { // custom resources are never stored as protobuf
		return builtIn, true
	}
	// Look for the API group, which is the third or fourth segment from the end. Group names contain a dot, but
	// resource and namespace names don't.
	end := len(key)
	for n := 1; n <= 4; n++ {
		if end = strings.LastIndexByte(key[:end], '/'); end < 0 {
			break
		}
		if n < 3 || (ok && end < len(builtIn.Prefix) && !namesGroup(value, key[end+1:])) {
			continue // the dot is in the prefix, as in "/kubernetes.io/secrets/a/b"
		}
		if k, found := ParseKeyUnder(key[:end], key); found && k.Group != "" {
			return k, true
		}
	}
	return builtIn, ok
}

// namesGroup reports whether the first segment of path is the group of the object in value.
func namesGroup(value []byte, path string) bool {
	o, _ := ParseObject(value)
	group, _, _ := strings.Cut(path, "/")
	return strings.HasPrefix(o.APIVersion, group+"/")
}

// Object is the metadata of one of Kubernetes' objects.
type Object struct {
	Encoding   Encoding
	APIVersion string
	Kind       string
	UID        string
	Deleting   bool // the object has a deletionTimestamp
	Owners     []Owner
	Finalizers []string
	Generation int64  // counts the changes of the spec; 0 for kinds that don't count them
	Account    string // for a token Secret, the name of its ServiceAccount
	Helm       Helm

	managers []manager
}

const accountAnnotation = "kubernetes.io/service-account.name"

// Owner is one of an object's ownerReferences.
type Owner struct {
	Kind       string `json:"kind"`
	Name       string `json:"name"`
	UID        string `json:"uid"`
	Controller bool   `json:"controller"`
}

// ParseObject reads an object's metadata. It returns false if value is not one of Kubernetes' objects.
func ParseObject(value []byte) (o Object, ok bool) {
	value = Decompress(value)
	switch o.Encoding = EncodingOf(value); o.Encoding {
	case Encrypted:
		return o, true
	case Protobuf:
		o.readProtobuf(value)
	case JSON, CBOR:
		o.readJSON(value)
	}
	if o.Kind == "" {
		return Object{}, false
	}
	return o, true
}

// Undecodable returns why the object in a value can't be read, as in "is encrypted", or "" if it can.
func Undecodable(value []byte) string {
	value = Decompress(value)
	switch o, ok := ParseObject(value); {
	case o.Encoding == Encrypted:
		return "is encrypted"
	case framed(value):
		return "is compressed in an unknown way, or damaged"
	case !ok || (o.Encoding == Protobuf && body(value).field(fieldMetadata) == nil):
		return "is encoded in an unknown way, or damaged"
	}
	return ""
}

// Deleting reports whether value is an object whose deletion has begun. It is faster than ParseObject.
func Deleting(value []byte) bool {
	if value = Decompress(value); EncodingOf(value) == Protobuf {
		return len(body(value).field(fieldMetadata).field(metaDeletionTimestamp)) > 0
	}
	if !bytes.Contains(value, []byte("deletionTimestamp")) {
		return false
	}
	o, _ := ParseObject(value)
	return o.Deleting
}

// HasController reports whether one of the object's owners is its controller.
func (o *Object) HasController() bool {
	return slices.ContainsFunc(o.Owners, func(owner Owner) bool { return owner.Controller })
}

// AsJSON converts an object stored as JSON or CBOR to JSON. It returns nil for any other value.
func AsJSON(value []byte) []byte {
	switch value = Decompress(value); EncodingOf(value) {
	case JSON:
		if json.Valid(value) {
			return value
		}
	case CBOR:
		if v, ok := decodeCBOR(value); ok {
			b, _ := json.Marshal(v) // b is nil if v has a number that JSON can't represent, such as NaN
			return b
		}
	}
	return nil
}

// decodeJSON fills v from an object that is stored as JSON or CBOR. A field of an unexpected type stays zero.
func decodeJSON(value []byte, v any) {
	if value = Decompress(value); EncodingOf(value) == CBOR {
		value = AsJSON(value)
	}
	_ = json.Unmarshal(value, v)
}

func (o *Object) readJSON(value []byte) {
	var doc struct {
		APIVersion, Kind string
		Metadata         struct {
			UID, DeletionTimestamp string
			Generation             int64
			Finalizers             []string
			Labels, Annotations    map[string]string
			OwnerReferences        []Owner
			ManagedFields          []struct{ Manager, Operation, Subresource, Time string }
		}
	}
	decodeJSON(value, &doc)
	meta := &doc.Metadata
	o.APIVersion, o.Kind, o.UID = doc.APIVersion, doc.Kind, meta.UID
	o.Deleting, o.Owners = meta.DeletionTimestamp != "", meta.OwnerReferences
	o.Generation, o.Finalizers, o.Account = meta.Generation, meta.Finalizers, meta.Annotations[accountAnnotation]
	o.Helm = helmOf(func(name string) string { return meta.Labels[name] }, func(name string) string { return meta.Annotations[name] })
	for _, f := range meta.ManagedFields {
		t, _ := time.Parse(time.RFC3339, f.Time) // an entry may have no time
		o.managers = append(o.managers, manager{f.Manager, f.Operation, f.Subresource, max(t.Unix(), 0)})
	}
}
