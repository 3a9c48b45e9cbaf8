package undo

import (
	"crypto/sha256"

	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/kube"
)

// content is a digest of all that a user can edit in a Kubernetes object. It is zero for any other value, and for an
// object that can't be decoded.
//
// Controllers update an object's status as soon as it is restored, or loses its dependents. So a new revision doesn't
// show an edit. Nor does metadata.generation, which many kinds lack, and which ignores labels.
type content [sha256.Size]byte

func contentOf(f facts, value []byte) content {
	if f.object.UID == "" {
		return content{}
	}
	kind := f.key.Kind()
	if mayBeAdopted := kind == "replicasets" || kind == "controllerrevisions"; mayBeAdopted && f.object.Encoding == kube.Protobuf {
		value = kube.WithoutOwners(value) // see applier.writeAhead
	}
	editable := kube.Content(value, query.HasStatus(f.object.APIVersion, f.object.Kind))
	if editable == nil {
		return content{}
	}
	return sha256.Sum256(editable)
}

// matches reports whether both versions are known to have the same content.
func (c content) matches(other content) bool { return c != content{} && c == other }
