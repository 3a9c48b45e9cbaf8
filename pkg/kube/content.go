package kube

import (
	"bytes"
	"encoding/json"

	"google.golang.org/protobuf/encoding/protowire"
)

// rolloutAnnotation is a Deployment's annotation that its controller writes together with the status.
const rolloutAnnotation = "deployment.kubernetes.io/revision"

// Content returns an object without the parts that a controller's report on its status changes. Two versions with equal
// content differ by no edit. It returns nil if the object can't be decoded.
//
// Protobuf doesn't name its fields, so the caller must tell whether the object's kind has a status.
func Content(value []byte, hasStatus bool) []byte {
	switch value = Decompress(value); {
	case Undecodable(value) != "":
		return nil
	case EncodingOf(value) != Protobuf:
		return jsonContent(AsJSON(value))
	}
	metadata := body(value).field(fieldMetadata).filter(func(num protowire.Number, field message) bool {
		isRollout := num == metaAnnotations && field.field(num).text(entryKey) == rolloutAnnotation
		return num != metaManagedFields && !isRollout
	})
	content := body(value).with(fieldMetadata, metadata)
	if hasStatus {
		return content.without(fieldStatus)
	}
	return content
}

func jsonContent(text []byte) []byte {
	var object map[string]any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if d.Decode(&object) != nil {
		return nil
	}
	metadata, _ := object["metadata"].(map[string]any)
	annotations, _ := metadata["annotations"].(map[string]any)
	delete(object, "status")
	delete(metadata, "managedFields")
	delete(annotations, rolloutAnnotation)
	if len(annotations) == 0 {
		delete(metadata, "annotations")
	}
	content, _ := json.Marshal(object) // what was decoded can be encoded
	return content
}
