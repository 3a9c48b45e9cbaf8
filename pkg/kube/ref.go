package kube

import "strings"

// Definitions is the Kind of the keys of CustomResourceDefinitions.
const Definitions = "customresourcedefinitions.apiextensions.k8s.io"

// A Ref names an object as kubectl does: "deployment/web", "deploy/web" or "deployments.apps/web".
type Ref struct {
	resource, group string // as typed; the group may be absent or shortened
	Name            string
}

// ParseRef parses TYPE/NAME.
func ParseRef(text string) (Ref, bool) {
	kind, name, _ := strings.Cut(text, "/")
	resource, group, _ := strings.Cut(strings.ToLower(kind), ".")
	if !isResourceName(resource) || name == "" || strings.Contains(name, "/") {
		return Ref{}, false
	}
	if long, ok := shortNames[resource]; ok {
		resource = long
	}
	return Ref{resource, group, name}, true
}

// Is reports whether r's type refers to the given kind, as returned by Key.Kind. As in kubectl, a type without a group
// refers to the built-in resource of that name, if such a resource exists.
func (r Ref) Is(kind string) bool {
	resource, group, _ := strings.Cut(kind, ".")
	switch {
	case !isPlural(resource, r.resource):
		return false
	case group == "": // the key of a built-in resource doesn't name its group
		return !strings.Contains(r.group, ".") || strings.HasSuffix(r.group, ".k8s.io")
	case r.group == "":
		_, taken := builtIn[resource]
		return !taken
	}
	return strings.HasPrefix(group+".", r.group+".")
}

// isPlural reports whether resource is word, or the English plural of word.
func isPlural(resource, word string) bool {
	if ending, ok := strings.CutPrefix(resource, word); ok {
		return ending == "" || ending == "s" || ending == "es"
	}
	stem, ok := strings.CutSuffix(word, "y")
	return ok && resource == stem+"ies"
}

// shortNames are the abbreviations of the built-in resources.
var shortNames = map[string]string{
	"cj":     "cronjobs",
	"cm":     "configmaps",
	"crd":    "customresourcedefinitions",
	"crds":   "customresourcedefinitions",
	"csr":    "certificatesigningrequests",
	"deploy": "deployments",
	"ds":     "daemonsets",
	"ep":     "endpoints",
	"ev":     "events",
	"hpa":    "horizontalpodautoscalers",
	"ing":    "ingresses",
	"ip":     "ipaddresses",
	"limits": "limitranges",
	"netpol": "networkpolicies",
	"no":     "nodes",
	"ns":     "namespaces",
	"pc":     "priorityclasses",
	"pdb":    "poddisruptionbudgets",
	"po":     "pods",
	"pv":     "persistentvolumes",
	"pvc":    "persistentvolumeclaims",
	"quota":  "resourcequotas",
	"rc":     "replicationcontrollers",
	"rs":     "replicasets",
	"sa":     "serviceaccounts",
	"sc":     "storageclasses",
	"sts":    "statefulsets",
	"svc":    "services",
	"vac":    "volumeattributesclasses",
}
