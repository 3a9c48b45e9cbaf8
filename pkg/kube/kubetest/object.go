// Package kubetest encodes objects as kube-apiserver stores them, for tests. test/kubernetes checks the parser against
// a real kube-apiserver.
package kubetest

import (
	"bytes"
	"compress/flate"
	"embed"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/netsy-io/netsy/pkg/kube"
)

// Object is an object of API version v1.
type Object struct {
	Kind, UID string
	Deleting  bool
	Owners    []kube.Owner
	Finalizer string
	Managers  []Manager
	Spec      []byte // the content of protobuf field 2; see Field and Number
}

// Manager is an entry of managedFields.
type Manager struct {
	Name   string
	Second int64
}

// Field encodes a string or a message.
func Field[T string | []byte](num protowire.Number, parts ...T) []byte {
	var content []byte
	for _, part := range parts {
		content = append(content, part...)
	}
	return protowire.AppendBytes(protowire.AppendTag(nil, num, protowire.BytesType), content)
}

// Number encodes an integer field.
func Number(num protowire.Number, v int64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(nil, num, protowire.VarintType), uint64(v))
}

// Protobuf returns the object in Kubernetes' envelope.
func (o Object) Protobuf() string {
	meta := [][]byte{Field(1, "name"), Field(5, o.UID), Number(7, 1)}
	if o.Deleting {
		meta = append(meta, Field(9, Number(1, 1_700_000_000)))
	}
	if o.Finalizer != "" {
		meta = append(meta, Field(14, o.Finalizer))
	}
	for _, owner := range o.Owners {
		controller := Number(6, int64(protowire.EncodeBool(owner.Controller)))
		meta = append(meta, Field(13, Field(1, owner.Kind), Field(3, owner.Name), Field(4, owner.UID), controller))
	}
	for _, m := range o.Managers {
		meta = append(meta, Field(17, Field(1, m.Name), Field(2, "Update"), Field(4, Number(1, m.Second))))
	}
	return "k8s\x00" + string(Field(1, Field(1, "v1"), Field(2, o.Kind))) + string(Field(2, Field(1, meta...), Field(2, o.Spec)))
}

// JSON returns the object without its Spec, as custom resources are stored.
func (o Object) JSON() string {
	var managers []any
	for _, m := range o.Managers {
		managers = append(managers, map[string]any{"manager": m.Name, "time": time.Unix(m.Second, 0).UTC()})
	}
	meta := map[string]any{"uid": o.UID, "ownerReferences": o.Owners, "managedFields": managers}
	if o.Deleting {
		meta["deletionTimestamp"] = "2023-11-14T22:13:20Z"
	}
	if o.Finalizer != "" {
		meta["finalizers"] = []string{o.Finalizer}
	}
	b, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": o.Kind, "metadata": meta})
	if err != nil {
		panic(err)
	}
	return string(b)
}

// Compress returns a value in a frame of kube-apiserver's storage compression.
func Compress(value string) string {
	body := bytes.NewBuffer(binary.AppendUvarint(nil, uint64(len(value))))
	// Errors are impossible: the level is valid, and writes to a buffer never fail.
	w, _ := flate.NewWriter(body, flate.BestSpeed)
	_, _ = w.Write([]byte(value))
	_ = w.Close()
	return Frame(1, body.String())
}

// Frame returns a compression frame with any algorithm and body, and a correct checksum.
func Frame(algorithm byte, body string) string {
	head := append([]byte("\x00k8s"), algorithm)
	sum := crc32.Checksum([]byte(string(head)+body), crc32.MakeTable(crc32.Castagnoli))
	return string(binary.LittleEndian.AppendUint32(head, sum)) + body
}

//go:embed testdata
var samples embed.FS

// Sample returns a file of testdata: an object, or a frame in which Kubernetes' own code has stored
// that object. See testdata/frames.sh.
func Sample(name string) string {
	b, err := samples.ReadFile("testdata/" + name)
	if err != nil {
		panic(err)
	}
	return string(b)
}
