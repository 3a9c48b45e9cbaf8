package kube

import (
	"bytes"
	"strings"
)

// OpenShift keeps one cluster under two prefixes: Kubernetes' objects under the first, and its own,
// such as Routes, under the second. Those are parsed as the group openshift.io with an empty prefix.
const (
	openShiftCluster = "/kubernetes.io"
	openShiftGroup   = "openshift.io"
	openShiftOwn     = "/" + openShiftGroup + "/"
)

// OfOpenShift reports whether one of OpenShift's own API servers stores the object. It has no
// CustomResourceDefinition.
func (k Key) OfOpenShift() bool { return k.Prefix == "" && k.Group == openShiftGroup }

// Cluster returns the prefix of the kube-apiserver that has the object's Namespace.
func (k Key) Cluster() string {
	if k.OfOpenShift() {
		return openShiftCluster
	}
	return k.Prefix
}

func isOpenShift(prefix string) bool { return strings.TrimSuffix(prefix, "/") == openShiftCluster }

// Prefixes returns a prefix, and the others that belong to the same cluster.
func Prefixes(prefix string) []string {
	if isOpenShift(prefix) {
		return []string{prefix, openShiftOwn}
	}
	return []string{prefix}
}

// Accompanies reports whether a key is under one of the others of Prefixes.
func Accompanies(prefix string, key []byte) bool {
	return isOpenShift(prefix) && bytes.HasPrefix(key, []byte(openShiftOwn))
}

// ParseKeyIn is like ParseKeyUnder, for any key whose Cluster is the given one.
func ParseKeyIn(cluster, key string) (Key, bool) {
	if Accompanies(cluster, []byte(key)) {
		return ParseKeyUnder("", key)
	}
	return ParseKeyUnder(cluster, key)
}
