package query

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/netsy-io/netsy/pkg/kube"
)

// Object is an object as encoding/json decodes it, with numbers as json.Number.
type Object = map[string]any

// DecodeObject reads an object that is stored as protobuf, JSON or CBOR.
func DecodeObject(value []byte) (o Object, _ error) {
	text, err := ObjectJSON(value)
	if err != nil {
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	err = d.Decode(&o)
	return o, err
}

// ObjectJSON converts a stored Kubernetes object to JSON.
func ObjectJSON(value []byte) ([]byte, error) {
	switch value = kube.Decompress(value); kube.EncodingOf(value) {
	case kube.Encrypted:
		return nil, errors.New("kube-apiserver has encrypted it")
	case kube.Protobuf:
		return protobufAsJSON(value)
	}
	if text := kube.AsJSON(value); text != nil {
		return text, nil
	}
	if kube.Wrote(nil, value) {
		return nil, errors.New("it " + kube.Undecodable(value))
	}
	return nil, errors.New("it is not a Kubernetes object")
}
