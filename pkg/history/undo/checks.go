package undo

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/kube"
)

// These checks compare a plan with the rest of the Kubernetes cluster, to find objects that can't be restored or would
// be deleted again.

// checkPrefix warns if a prefix such as "/tenant-1" also selects the keys of "/tenant-10".
func (p *Plan) checkPrefix() {
	prefix := p.state.sel.Prefix
	inside := func(s *Step) bool { return strings.HasPrefix(s.Key, prefix+"/") }
	i := slices.IndexFunc(p.Steps, func(s *Step) bool { return !inside(s) && s.Key != prefix })
	if prefix != "" && !strings.HasSuffix(prefix, "/") && i >= 0 && slices.ContainsFunc(p.Steps, inside) {
		p.warn("the prefix %q also selects %q: end it with a slash if that is not intended", prefix, p.Steps[i].Key)
	}
}

// checkSkipped warns about skipped last versions of encrypted objects, in case they were real edits.
func (p *Plan) checkSkipped() {
	for _, s := range p.puts() {
		if revision := p.state.keys[s.Key].skipped; revision > 0 {
			p.warn("%q is encrypted, and comes back without its last write, which seems to be part of its deletion. "+
				"If that write was a change of its data: %s", s.Key, p.o.Advice.Netsyctl("undo", s.Key, "--at", fmt.Sprintf("%d", revision), "--overwrite"))
		}
	}
}

// puts returns the steps that write a Kubernetes object.
func (p *Plan) puts() (all []*Step) {
	for _, s := range p.Steps {
		if s.Action != Delete && s.kube.Name != "" {
			all = append(all, s)
		}
	}
	return all
}

// containers returns the keys of the Namespaces and CustomResourceDefinitions whose deletion would delete the plan's
// objects again, each with its description.
func (p *Plan) containers() map[string]string {
	all := map[string]string{}
	if namespace := p.state.sel.Namespace; namespace != "" && p.state.Len() > 0 {
		all[namespaceKey(p.state.kubePrefix(), namespace)] = fmt.Sprintf("namespace %q", namespace)
	}
	for _, s := range p.puts() {
		if p.moves() { // a terminating Namespace moves too, and no controller runs yet
			continue
		}
		if s.Namespace != "" {
			all[namespaceKey(s.kube.Cluster(), s.Namespace)] = fmt.Sprintf("namespace %q", s.Namespace)
		}
		if key := definitionKey(s.kube); key != "" {
			all[key] = fmt.Sprintf("CustomResourceDefinition %q", s.Kind)
		}
	}
	return all
}

func (p *Plan) checkContainers(ctx context.Context) error {
	containers := p.containers()
	present, err := p.refuseTerminating(ctx, containers)
	if err != nil {
		return err
	}
	for _, s := range p.puts() {
		if s.Action == Create {
			delete(containers, s.Key)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(containers)) {
		if kv := present[key]; kv == nil {
			p.warn("%s does not exist, and the plan does not create it: "+
				"bring it back first, with --namespace NAME or crd/NAME", containers[key])
		} else if why := kube.Undecodable(kv.Value); why != "" {
			p.warn("%s %s: check with kubectl that it is not terminating", containers[key], why)
		}
	}
	return nil
}

// checkReplaced warns if a claim or Secret has been recreated, typically by a GitOps tool, because the new object lacks
// the old one's data.
func (p *Plan) checkReplaced(ctx context.Context) error {
	order(p.replaced)
	for _, s := range p.replaced {
		if s.Kind != "secrets" && s.Kind != "persistentvolumeclaims" {
			continue
		}
		command, err := p.deleteCommand(ctx, s)
		if err != nil {
			return err
		}
		name := s.Namespace + "/" + s.kube.Name
		if s.Kind == "secrets" {
			p.warn("Secret %q was recreated, perhaps with other values. To get the old one back, save the new one, "+
				"and run this again after: %s", name, command)
		} else if volume, err := p.checkClaim(ctx, s); err != nil {
			return err
		} else if volume != "" {
			p.warn("PersistentVolumeClaim %q was recreated, and the old data is on the volume %q. To get it back, pause whatever "+
				"creates the claim, stop its Pods, and run this again after: %s", name, volume, command)
		}
	}
	return nil
}

// kubectl returns a kubectl command line for one object.
func kubectl(verb string, k kube.Key) string {
	words := []string{"kubectl", verb, k.Kind() + "/" + k.Name}
	if k.Namespace != "" {
		words = append(words, "-n", k.Namespace)
	}
	return text.Command(words...)
}

// manifestHint tells the user how to get the manifest of a skipped step's object.
func (p *Plan) manifestHint(s *Step) string {
	if p.state.origin == fromFile {
		return "The cluster that exported it has its manifest"
	}
	at := p.state.Read.At.Revision // the bucket may no longer reach back to the object's own revision
	if d := p.state.Deletion; d != nil {
		at = d.Began.Revision - 1
	} else if w, ok := p.state.writes[s.Key]; ok {
		at = w.first - 1
	}
	return "Its manifest: " + p.o.Advice.Netsyctl("get", s.Key, "--manifest", "--at", fmt.Sprintf("%d", max(at, s.From)))
}

// checkOwners warns about objects that the garbage collector will delete again, because none of their owners exists or
// is being restored.
func (p *Plan) checkOwners(ctx context.Context) error {
	puts := p.puts()
	planned := indexOwners(puts)
	orphans := slices.DeleteFunc(puts, func(s *Step) bool {
		return len(s.owners) == 0 || slices.ContainsFunc(s.owners, func(o kube.Owner) bool { return planned.find(s, o) != nil })
	})
	living, err := p.livingOwners(ctx, orphans)
	if err != nil {
		return err
	}
	needless, replaced := map[*Step]bool{}, map[*Step]bool{}
	for _, s := range orphans {
		switch {
		case slices.ContainsFunc(s.owners, func(o kube.Owner) bool { return living.find(s, o) != nil }):
			// The replacement of an EndpointSlice has another name, so the old one would add the addresses of dead Pods.
			// An operator who names the slice knows better.
			isUnrequested := s.Action == Create && controlled(s.owners) && !p.state.sel.Names(s.Key, s.kube)
			hasReplacement := p.state.origin == fromDeletion || isUnrequested
			if s.Kind == "endpointslices" && hasReplacement && !p.verbatim() {
				replaced[s] = true
			}
		case derived(s.kube) && !p.verbatim():
			needless[s] = true
		default:
			p.warn("Kubernetes will delete %q again, because its owner, %s %q, no longer exists: bring the owner back first",
				s.Key, s.owners[0].Kind, s.owners[0].Name)
		}
	}
	p.leaveOut(replaced, reasonSlice)
	p.leaveOut(needless, reasonNoOwner)
	return nil
}

// livingOwners reads the existing objects whose names match the steps' owners. It matches by name, because only
// kube-apiserver can map an ownerReference's kind to a key.
func (p *Plan) livingOwners(ctx context.Context, steps []*Step) (ownerIndex, error) {
	wanted, prefixes := map[objectName]bool{}, map[string]bool{}
	for _, s := range steps {
		for _, o := range s.owners {
			prefixes[s.kube.Cluster()] = true
			wanted[objectName{s.kube.Cluster(), s.Namespace, o.Name}] = true
			wanted[objectName{s.kube.Cluster(), "", o.Name}] = true
		}
	}
	var found []*Step
	for prefix := range prefixes {
		err := p.cluster.list(ctx, kube.Prefixes(prefix+"/"), func(kv *mvccpb.KeyValue) {
			s := &Step{}
			s.Key = string(kv.Key)
			if s.kube, _ = kube.ParseKeyIn(prefix, s.Key); wanted[objectName{prefix, s.kube.Namespace, s.kube.Name}] {
				found = append(found, s)
			}
		})
		if err != nil {
			return ownerIndex{}, err
		}
	}
	err := forEach(ctx, found, readsAtOnce, func() {}, func(ctx context.Context, s *Step) error {
		kv, err := p.cluster.get(ctx, s.Key)
		if kv != nil {
			*s = *stepOf(kv)
		}
		return err
	})
	return indexOwners(found), err
}
