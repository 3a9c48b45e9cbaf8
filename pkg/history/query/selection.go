package query

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// Selection is a set of keys. The zero Selection is all keys that clients can see.
type Selection struct {
	Prefix string
	// Namespace narrows the selection to the objects in a Kubernetes namespace, and the Namespace object itself.
	Namespace string
	// Object narrows the selection to one key, given literally or as a kube.Ref. The Ref of a CustomResourceDefinition
	// also selects its custom resources.
	Object string
}

// MayContain is a quick test that rules out most keys outside the selection.
func (s Selection) MayContain(key []byte) bool {
	// The keys of a CRD and of its custom resources share only the first component of its name.
	word, _, _ := strings.Cut(s.Object[strings.LastIndexByte(s.Object, '/')+1:], ".")
	under := len(key) >= len(s.Prefix) && string(key[:len(s.Prefix)]) == s.Prefix
	if !under && s.Namespace != "" { // the prefix then chooses a cluster
		under = kube.Accompanies(s.Prefix, key)
	}
	return under && bytes.Contains(key, []byte(s.Namespace)) && bytes.Contains(key, []byte(word)) && !record.IsReserved(key)
}

// Contains reports whether the selection includes key, which must already have passed MayContain. k is zero for a
// non-Kubernetes key.
func (s Selection) Contains(key string, k kube.Key) bool {
	if s.Names(key, k) {
		return true
	}
	if s.Object != "" {
		if ref, ok := kube.ParseRef(s.Object); !ok || !ref.Is(kube.Definitions) || k.Group == "" || k.Kind() != ref.Name {
			return false
		}
	}
	return s.Namespace == "" || k.Namespace == s.Namespace
}

// Names reports whether key is the object named by s.Object. If s.Object is empty, it reports whether key is the
// Namespace object for s.Namespace.
func (s Selection) Names(key string, k kube.Key) bool {
	if s.Object == "" {
		return k.Name == s.Namespace && k.Kind() == "namespaces"
	}
	ref, ok := kube.ParseRef(s.Object)
	return key == s.Object ||
		(ok && ref.Name == k.Name && ref.Is(k.Kind()) && (k.Namespace == "" || k.Namespace == cmp.Or(s.Namespace, "default")))
}

// OrObject continues a message about a missing key, if that may also have meant an object.
func (s Selection) OrObject() string {
	if _, isRef := kube.ParseRef(s.Object); !isRef {
		return ""
	}
	return fmt.Sprintf(", or such an object in namespace %q (see --namespace)", cmp.Or(s.Namespace, "default"))
}

func (s Selection) String() string {
	var parts []string
	if s.Object != "" {
		parts = append(parts, fmt.Sprintf("%q", s.Object))
	}
	if s.Namespace != "" {
		parts = append(parts, fmt.Sprintf("namespace %q", s.Namespace))
	}
	switch text := strings.Join(parts, " in "); {
	case s.Prefix == "":
		return cmp.Or(text, "the cluster")
	case text == "":
		return fmt.Sprintf("the prefix %q", s.Prefix)
	default:
		return fmt.Sprintf("%s under the prefix %q", text, s.Prefix)
	}
}
