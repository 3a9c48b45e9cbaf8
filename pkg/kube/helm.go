package kube

import "strings"

// ReleaseRecordPrefix begins the name of each Secret or ConfigMap in which Helm records one revision of a release.
const ReleaseRecordPrefix = "sh.helm.release.v1."

// The statuses that helm uninstall gives to a release's newest record.
const (
	Uninstalling = "uninstalling"
	Uninstalled  = "uninstalled" // with --keep-history
)

// Helm is the Helm metadata in an object's labels and annotations.
type Helm struct {
	Release string // the release that installed the object, as NAMESPACE/NAME
	Hook    bool
	Status  string // set only on a release's record
}

func helmOf(label, annotation func(name string) string) (h Helm) {
	if name := annotation("meta.helm.sh/release-name"); name != "" {
		h.Release = annotation("meta.helm.sh/release-namespace") + "/" + name
	}
	if label("owner") == "helm" {
		h.Status = label("status")
	}
	h.Hook = annotation("helm.sh/hook") != ""
	return h
}

// RecordedRelease returns NAMESPACE/NAME if the key is a record of a Helm release, and otherwise "".
func (k Key) RecordedRelease() string {
	name, ok := strings.CutPrefix(k.Name, ReleaseRecordPrefix)
	release, _, versioned := strings.CutLast(name, ".v")
	if !ok || !versioned || (k.Kind() != "secrets" && k.Kind() != "configmaps") {
		return ""
	}
	return k.Namespace + "/" + release
}
