package undo

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/kube"
)

// The rules that decide which keys are written, and in which order. They do no I/O.

// Action is the operation that a step performs on its key.
type Action string

const (
	Create    Action = "create"
	Overwrite Action = "overwrite"
	Delete    Action = "delete"
	Cancel    Action = "cancel" // overwrite a terminating object
)

// Reasons for skipping a key that differs.
const (
	reasonChanged      = "changed since (--overwrite puts the old value back)"
	reasonNew          = "created since (--delete-new deletes it)"
	reasonNotExported  = "may not be new, because the file has none of OpenShift's own objects"
	reasonNoObject     = "its value is no Kubernetes object, so it is not selected, and may not be new"
	reasonLease        = "has an etcd lease, and belongs to the lease's holder"
	reasonEvent        = "an Event"
	reasonLeaseObject  = "a Lease object, which its holder renews"
	reasonPod          = "a Pod that its controller replaces"
	reasonSlice        = "an EndpointSlice that its controller replaces"
	reasonAllocation   = "kube-apiserver's own record of the addresses in use"
	reasonOtherObject  = "another object has this name now"
	reasonTerminating  = "is still terminating (see the warnings)"
	reasonCancelled    = "its deletion was cancelled, and taking back does not resume it"
	reasonWrittenSince = "modified since (--overwrite takes it back anyway)"
	reasonAddressTaken = "its address was reassigned"
	reasonOccupied     = "other objects still need it"
	reasonNoOwner      = "made by a controller for an owner that does not come back"
	reasonNoIntact     = "was already being deleted, and the bucket lacks its last version from before"
	reasonNoIntactFile = "was already being deleted, and the file has no version from before"
)

// facts holds the properties of one version of a key that the rules use.
type facts struct {
	exists bool
	leased bool
	key    kube.Key    // zero for a non-Kubernetes key
	object kube.Object // zero unless the value is a Kubernetes object
	opaque string      // see Step
}

// transient returns the reason why a key must not be written, or "". If verbatim is set, objects that Kubernetes
// maintains itself are written too; see Plan.verbatim.
func transient(f facts, verbatim bool) string {
	switch kind := f.key.Kind(); {
	case f.leased:
		return reasonLease
	case verbatim:
		return ""
	case kind == "events":
		return reasonEvent
	case kind == "leases" || kind == "leasecandidates":
		return reasonLeaseObject
	case kind == "ranges" || kind == "ipaddresses" || kind == "masterleases" || kind == "peerserverleases":
		return reasonAllocation
	case kind == "pods" && f.object.HasController():
		return reasonPod
	}
	return ""
}

// decide returns the action for a key whose old and present versions differ, or the reason why there is none.
func decide(old, now facts, o Options, verbatim bool) (Action, string) {
	if reason := cmp.Or(transient(old, verbatim), transient(now, verbatim)); reason != "" {
		return "", reason
	}
	switch {
	case !now.exists:
		return Create, ""
	case !old.exists && o.DeleteNew:
		return Delete, ""
	case !old.exists:
		return "", reasonNew
	case old.object.UID != now.object.UID && old.object.UID != "" && now.object.UID != "":
		return "", reasonOtherObject
	case now.object.Deleting && o.CancelDeletion && cancellable(now.key):
		return Cancel, ""
	case now.object.Deleting:
		return "", reasonTerminating
	case o.Overwrite:
		return Overwrite, ""
	}
	return "", reasonChanged
}

// plain returns f as for a key outside Kubernetes, so that decide neither tells objects apart nor spares terminating ones.
func (f facts) plain() facts { return facts{exists: f.exists, leased: f.leased} }

// Steps run in ascending order of level. The gaps between levels leave room for chains of owners.
const (
	levelDefinition = iota * 100
	levelNamespaceDefault
	levelNamespace
	levelAccount
	levelPlain // configuration, policies, claims, and all non-Kubernetes keys
	levelCustom
	levelWorkload
	levelGenerated
	levelPod
	levelOpaque
	levelLast = math.MaxInt32 // deletions count down from here
)

// levelOf returns the lowest level at which an object may be written. DESIGN.md gives the reasons.
func levelOf(k kube.Key, encoding kube.Encoding) int {
	switch kind := k.Kind(); kind {
	case kube.Definitions:
		return levelDefinition
	case "namespaces":
		return levelNamespace
	case "deployments", "statefulsets", "daemonsets", "cronjobs", "replicationcontrollers", "services":
		return levelWorkload
	case "replicasets", "jobs", "controllerrevisions", "endpointslices":
		return levelGenerated
	case "pods":
		return levelPod
	case "persistentvolumeclaims", "persistentvolumes":
		return levelPlain
	default:
		switch {
		case kind == "serviceaccounts" && k.Name == "default", kind == "configmaps" && k.Name == "kube-root-ca.crt":
			return levelNamespaceDefault
		case kind == "serviceaccounts":
			return levelAccount
		case k.Group != "":
			return levelCustom
		case encoding == kube.Encrypted:
			return levelOpaque
		}
		return levelPlain
	}
}

// ownerIndex finds the steps that write an object's owners.
type ownerIndex struct {
	byUID  map[string]*Step
	opaque map[objectName][]*Step // an encrypted object's UID is unknown
}

type objectName struct{ prefix, namespace, name string }

func indexOwners(steps []*Step) ownerIndex {
	x := ownerIndex{map[string]*Step{}, map[objectName][]*Step{}}
	for _, s := range steps {
		if s.uid != "" {
			x.byUID[s.uid] = s
		} else if s.opaque != "" {
			name := objectName{s.kube.Cluster(), s.kube.Namespace, s.kube.Name}
			x.opaque[name] = append(x.opaque[name], s)
		}
	}
	return x
}

// find returns the step that writes one of a dependent's owners, or nil.
func (x ownerIndex) find(dependent *Step, owner kube.Owner) *Step {
	if s := x.byUID[owner.UID]; s != nil {
		return s
	}
	for _, namespace := range []string{dependent.kube.Namespace, ""} {
		for _, s := range x.opaque[objectName{dependent.kube.Cluster(), namespace, owner.Name}] {
			if isResourceOf(s.kube.Resource, owner.Kind) {
				return s
			}
		}
	}
	return nil
}

// isResourceOf reports whether resource looks like the plural of kind, as "networkpolicies" is of "NetworkPolicy".
func isResourceOf(resource, kind string) bool {
	return strings.HasPrefix(resource, strings.TrimSuffix(strings.ToLower(kind), "y"))
}

// order gives each step a higher level than the steps that write its owners, and sorts the steps by level and key.
// Deletions come last, in reverse order.
func order(steps []*Step) {
	owners := indexOwners(steps)
	seen := map[*Step]bool{} // also breaks ownership cycles
	var raise func(*Step)
	raise = func(s *Step) {
		if len(s.owners) == 0 || seen[s] {
			return
		}
		seen[s] = true
		for _, o := range s.owners {
			if owner := owners.find(s, o); owner != nil {
				raise(owner)
				s.level = max(s.level, owner.level+1)
			}
		}
	}
	for _, s := range steps {
		raise(s)
	}
	for _, s := range steps {
		if s.Action == Delete {
			s.level = levelLast - s.level
		}
	}
	slices.SortFunc(steps, func(a, b *Step) int { return cmp.Or(cmp.Compare(a.level, b.level), strings.Compare(a.Key, b.Key)) })
}

// derived reports whether a controller derives the object entirely from other objects.
func derived(k kube.Key) bool {
	return slices.Contains([]string{"endpoints", "endpointslices", "replicasets", "controllerrevisions"}, k.Kind())
}

// regenerated reports whether a controller recreates an object if it is missing. Claims and Secrets don't count,
// because a new one lacks the old one's data.
func regenerated(k kube.Key, owners []kube.Owner) bool {
	holdsState := k.Kind() == "persistentvolumeclaims" || k.Kind() == "secrets"
	return derived(k) || (controlled(owners) && !holdsState)
}

// controlled reports whether one of an object's owners is its controller.
func controlled(owners []kube.Owner) bool {
	return slices.ContainsFunc(owners, func(o kube.Owner) bool { return o.Controller })
}

// adoptable reports whether an owner's controller adopts a dependent that has no ownerReferences.
func adoptable(dependent, owner kube.Key) bool {
	switch owner.Kind() {
	case "deployments":
		return dependent.Kind() == "replicasets"
	case "statefulsets", "daemonsets":
		return dependent.Kind() == "controllerrevisions"
	}
	return false
}
