package undo

import (
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// The pauses in which Kubernetes learns of the objects that are back. DESIGN.md says why the order alone is not enough.

const (
	// cacheLag is the time that Kubernetes' watches get to deliver an object.
	cacheLag = time.Second
	// kindLag is the time that the garbage collector gets to watch a kind whose definition is back. Its informer retries after
	// at most a minute.
	kindLag = 65 * time.Second
	// sweepLag is the time that a controller gets to finish its pass through a container whose deletion is cancelled.
	sweepLag = 5 * time.Second
)

// pauses returns how long to wait before each level. The steps are those of Plan.puts, in their order, and present has
// the definitions that exist in the cluster.
func pauses(steps []*Step, present map[string]*mvccpb.KeyValue) map[int]time.Duration {
	before, defined := map[int]time.Duration{}, map[string]bool{}
	first := slices.IndexFunc(steps, func(s *Step) bool { return s.level >= levelNamespaceDefault })
	for _, definition := range steps[:max(first, 0)] {
		before[steps[first].level] = cacheLag
		defined[definition.Key] = definition.Action == Create
	}
	awaitOwner := func(owner *Step, level int) {
		if owner == nil || owner.level >= level || !mustBeSeenFirst(owner) {
			return
		}
		before[level] = max(before[level], cacheLag)
		if key := definitionKey(owner.kube); defined[key] || createdAfter(present[key], owner) {
			// Before any owner is back, or its controller would use the time to create new dependents.
			before[steps[first].level] = kindLag
		}
	}
	owners := indexOwners(steps)
	opaque := slices.ContainsFunc(steps, func(s *Step) bool { return s.level == levelOpaque })
	for _, s := range steps {
		for _, o := range s.owners {
			awaitOwner(owners.find(s, o), s.level)
		}
		if opaque { // anything may own an encrypted object
			awaitOwner(s, levelOpaque)
		}
	}
	sweeping := false
	for i, s := range steps {
		if sweeping && s.level > steps[i-1].level {
			before[s.level], sweeping = max(before[s.level], sweepLag), false
		}
		sweeping = sweeping || s.Action == Cancel && isContainer(s.kube)
	}
	return before
}

// createdAfter reports whether a definition is younger than the object that a step puts back. It was then deleted, and may have
// come back only a moment ago, as after an interrupted undo.
func createdAfter(definition *mvccpb.KeyValue, s *Step) bool {
	return definition != nil && definition.CreateRevision > int64(s.From)
}

// mustBeSeenFirst reports whether the garbage collector may delete something if it sees an owner's dependents before the owner.
func mustBeSeenFirst(owner *Step) bool {
	mayBeOwned := len(owner.owners) > 0 || owner.encrypted
	spansNamespaces := owner.kube.Namespace == "" && owner.level > levelNamespace
	return owner.Action == Create && (mayBeOwned || spansNamespaces)
}
