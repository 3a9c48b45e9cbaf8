// Package kube recognizes the keys and values that kube-apiserver stores, without a Kubernetes library.
//
// A key has one of these forms, where PREFIX is kube-apiserver's --etcd-prefix:
//
//	PREFIX/RESOURCE/[NAMESPACE/]NAME          built-in resources
//	PREFIX/GROUP/RESOURCE/[NAMESPACE/]NAME    custom resources, their definitions, and APIServices
package kube

import (
	"bytes"
	"slices"
	"strings"
)

// DefaultPrefix is the default of kube-apiserver's --etcd-prefix.
const DefaultPrefix = "/registry"

// Key is a parsed Kubernetes storage key.
type Key struct {
	Prefix    string // kube-apiserver's --etcd-prefix, without a trailing slash
	Group     string // empty for built-in resources, whose keys don't name their group
	Resource  string // as kubectl calls it: "nodes", although the key has "minions"
	Namespace string // empty for objects that belong to no namespace
	Name      string
}

// Kind returns the kind of object in the form that kubectl accepts: "pods", or "certificates.cert-manager.io".
func (k Key) Kind() string {
	if k.Group == "" {
		return k.Resource
	}
	return k.Resource + "." + k.Group
}

// ParseKey parses a key without knowing kube-apiserver's --etcd-prefix. It recognizes every resource under
// DefaultPrefix. Under other prefixes it recognizes only Kubernetes' own resources, because the key of a custom
// resource looks like that of any other application; a Parser recognizes those as well.
func ParseKey(key string) (Key, bool) {
	if k, ok := ParseKeyUnder(DefaultPrefix, key); ok {
		return k, true
	}
	// At most four segments follow the prefix. The longest match comes first, because a namespace may be named like
	// a resource.
	var slashes [4]int
	n := 0
	for end := len(key); n < len(slashes); n++ {
		if end = strings.LastIndexByte(key[:end], '/'); end < 0 {
			break
		}
		slashes[n] = end
	}
	for n--; n > 0; n-- {
		if k, known := parse(key[:slashes[n]], key[slashes[n]+1:]); known {
			return k, true
		}
	}
	return Key{}, false
}

// IsLease reports whether the key is that of a Lease object, or of a kube-apiserver's endpoint lease.
func IsLease(key []byte) bool {
	if !bytes.Contains(key, []byte("leases/")) {
		return false // spares most keys the parsing
	}
	k, _ := ParseKey(string(key))
	return k.Group == "" && (k.Resource == "leases" || k.Resource == "masterleases")
}

// ParseKeyUnder parses a key of a kube-apiserver whose --etcd-prefix is prefix, without a trailing slash.
func ParseKeyUnder(prefix, key string) (Key, bool) {
	if len(key) <= len(prefix) || key[len(prefix)] != '/' || key[:len(prefix)] != prefix {
		return Key{}, false
	}
	k, _ := parse(key[:len(prefix)], key[len(prefix)+1:])
	return k, k.Name != ""
}

// parse parses path, the part of a key after the prefix. It returns the zero Key if path has the wrong form. known
// reports whether the resource is one of Kubernetes' own.
func parse(prefix, path string) (k Key, known bool) {
	first, rest, _ := strings.Cut(path, "/")
	k = Key{Prefix: prefix, Resource: first}
	switch {
	case strings.Contains(first, "."):
		k.Group = first
		if k.OfOpenShift() && strings.HasPrefix(rest, "oauth/") { // "oauth/clients/NAME" has no namespace
			rest = strings.Replace(rest, "/", "", 1)
		}
		k.Resource, rest, _ = strings.Cut(rest, "/")
	case first == "services":
		var part string
		part, rest, _ = strings.Cut(rest, "/")
		if part == "endpoints" {
			k.Resource = part
		} else if part != "specs" {
			return Key{}, false
		}
	case storedAs[first] != "":
		k.Resource = storedAs[first]
	}
	namespace, name, namespaced := strings.Cut(rest, "/")
	if !namespaced {
		namespace, name = "", rest
	}
	if !isResourceName(k.Resource) || name == "" || (namespaced && namespace == "") || strings.Contains(name, "/") {
		return Key{}, false
	}
	k.Namespace, k.Name = namespace, name
	if k.Group != "" {
		return k, strings.HasSuffix(k.Group, ".k8s.io")
	}
	wantNamespaced, builtIn := builtIn[k.Resource]
	if builtIn && wantNamespaced != namespaced {
		return Key{}, false
	}
	return k, builtIn
}

func isResourceName(s string) bool {
	for _, c := range []byte(s) {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' {
			return false
		}
	}
	return s != ""
}

// A Parser parses the keys of several kube-apiservers, whatever their prefixes are. It learns a prefix from the keys
// that every kube-apiserver writes, and from then on recognizes custom resources under that prefix, too. The zero
// Parser is ready for use. It is not safe for concurrent use.
type Parser struct {
	prefixes []string
}

// maxPrefixes bounds the memory and time of a Parser.
const maxPrefixes = 256

// Parse is like ParseKey, but also uses the prefixes that the Parser has learned from this key and earlier keys.
func (p *Parser) Parse(key string) (Key, bool) {
	k, ok := ParseKey(key)
	if ok && k.Prefix == DefaultPrefix {
		return k, true
	}
	for _, prefix := range p.prefixes {
		if under, ok := ParseKeyUnder(prefix, key); ok {
			return under, true
		}
	}
	if ok && k.provesPrefix() && len(p.prefixes) < maxPrefixes && !slices.Contains(p.prefixes, k.Prefix) {
		p.prefixes = append(p.prefixes, strings.Clone(k.Prefix))
	}
	return k, ok
}

// provesPrefix reports whether the key is specific enough to kube-apiserver to show that k.Prefix is a Kubernetes
// prefix.
func (k Key) provesPrefix() bool {
	switch k.Resource {
	case "masterleases", "apiservices", "customresourcedefinitions":
		return true
	case "namespaces":
		return k.Name == "kube-system"
	case "ranges":
		return k.Name == "serviceips" || k.Name == "servicenodeports"
	}
	return k.Namespace == "kube-system"
}

// Wrote reports whether kube-apiserver wrote this key and value. It is stricter than ParseKey, which also accepts
// another application's "/app/secrets/a/b".
func Wrote(key, value []byte) bool {
	if framed(value) || bytes.HasPrefix(value, protobufMagic) || bytes.HasPrefix(value, encryptedMagic) {
		return true
	}
	k, ok := ParseKey(string(key))
	return ok && (k.Prefix == DefaultPrefix || k.provesPrefix())
}
