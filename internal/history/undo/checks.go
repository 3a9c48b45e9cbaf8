package undo

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/internal/base/shell"
	"github.com/netsy-io/netsy/internal/kv/kube"
)

// The checks of a plan against the rest of a Kubernetes cluster: what would not stay, and what can't come back.

// checkPrefix warns if a prefix such as "/tenant-1" also selects the keys of "/tenant-10".
func (p *Plan) checkPrefix() {
	prefix := p.state.sel.Prefix
	inside := func(s *Step) bool { return strings.HasPrefix(s.Key, prefix+"/") }
	i := slices.IndexFunc(p.Steps, func(s *Step) bool { return !inside(s) && s.Key != prefix })
	if prefix != "" && !strings.HasSuffix(prefix, "/") && i >= 0 && slices.ContainsFunc(p.Steps, inside) {
		p.warn("the prefix %q also selects %q: end it with a slash if that is not meant", prefix, p.Steps[i].Key)
	}
}

// puts returns the steps that put back one of Kubernetes' objects.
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
		if s.Namespace != "" {
			all[namespaceKey(s.kube.Prefix, s.Namespace)] = fmt.Sprintf("namespace %q", s.Namespace)
		}
		if key := definitionKey(s.kube); key != "" {
			all[key] = fmt.Sprintf("CustomResourceDefinition %q", s.Kind)
		}
	}
	return all
}

// refuseTerminating fails while Kubernetes is deleting one of the containers. It returns their present versions.
func (p *Plan) refuseTerminating(ctx context.Context, containers map[string]string) (map[string]*mvccpb.KeyValue, error) {
	present := map[string]*mvccpb.KeyValue{}
	for _, key := range slices.Sorted(maps.Keys(containers)) {
		kv, err := p.cluster.get(ctx, key)
		if err != nil {
			return nil, err
		}
		if kv == nil {
			continue
		}
		if kube.Deleting(kv.Value) {
			return nil, errTerminating(containers[key])
		}
		present[key] = kv
	}
	return present, nil
}

func errTerminating(what string) error {
	return fmt.Errorf("%s is still terminating, and Kubernetes would delete its objects again: "+
		"wait until it is gone (kubectl describe shows what holds it up), then run this again", what)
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
		} else if o, _ := kube.ParseObject(kv.Value); o.Encoding == kube.Encrypted {
			p.warn("%s is encrypted: check with kubectl that it is not terminating", containers[key])
		}
	}
	return nil
}

// checkReplaced warns if somebody, most often a GitOps tool, has created a claim or a Secret anew: the new one lacks the
// data of the old one.
func (p *Plan) checkReplaced(ctx context.Context) error {
	order(p.replaced)
	for _, s := range p.replaced {
		switch s.Kind {
		case "secrets":
			p.warn("Secret %q was created anew, perhaps with other values. To get the old one back, run this again after: %s",
				s.Namespace+"/"+s.kube.Name, kubectl("delete", s.kube))
		case "persistentvolumeclaims":
			volume, err := p.checkClaim(ctx, s)
			if err != nil {
				return err
			}
			if volume != "" {
				p.warn("PersistentVolumeClaim %q was created anew, and the old data is on the volume %q. To get it back, pause whatever "+
					"creates the claim, stop its Pods, save what the new volume holds, and run this again after: %s",
					s.Namespace+"/"+s.kube.Name, volume, kubectl("delete", s.kube))
			}
		}
	}
	return nil
}

// kubectl returns a command for one object.
func kubectl(verb string, k kube.Key) string {
	words := []string{"kubectl", verb, k.Kind() + "/" + k.Name}
	if k.Namespace != "" {
		words = append(words, "-n", k.Namespace)
	}
	return shell.Command(words...)
}

// manifestHint says where a person finds the object of a step that is left out.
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
	return "Its manifest: " + p.o.Command("get", s.Key, "--manifest", "--at", fmt.Sprintf("%d", max(at, s.From)))
}

// checkVolumes warns about claims whose data may be gone. They are written all the same: without its claim, a
// StatefulSet would silently start on an empty volume.
func (p *Plan) checkVolumes(ctx context.Context) error {
	for _, s := range p.puts() {
		if s.Action != Create {
			continue
		}
		if s.Kind == "persistentvolumes" && !p.verbatim() {
			p.warn("PersistentVolume %q comes back as an object only: if its disk was deleted, so is its data", s.kube.Name)
		}
		if s.Kind == "persistentvolumeclaims" {
			if _, err := p.checkClaim(ctx, s); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkClaim returns the name of a claim's volume if that still waits for the claim, and warns if it doesn't.
func (p *Plan) checkClaim(ctx context.Context, s *Step) (waiting string, _ error) {
	r, err := p.state.record(s.value)
	if err != nil {
		return "", err
	}
	claim, volume := s.Namespace+"/"+s.kube.Name, kube.ClaimedVolume(r.Value)
	if s.encrypted {
		p.warn("PersistentVolumeClaim %q is encrypted: check with kubectl that its volume still exists", claim)
	}
	if volume == "" {
		return "", nil
	}
	key := s.kube.Prefix + "/persistentvolumes/" + volume
	kv, err := p.cluster.get(ctx, key)
	switch {
	case err != nil:
		return "", err
	case kv == nil && p.state.keys[key] != nil: // the plan brings the volume back, with a warning of its own
	case kv == nil || kube.Deleting(kv.Value):
		p.warn("the data of PersistentVolumeClaim %q can't come back: its volume %q was deleted. "+
			"Restore the disk from its own backup", claim, volume)
	case !slices.Contains([]string{"", s.uid}, kube.VolumeClaimant(kv.Value)):
		p.warn("the data of PersistentVolumeClaim %q can't come back: its volume %q belongs to another claim now", claim, volume)
	default:
		return volume, nil
	}
	return "", nil
}

// checkOwners warns about objects that Kubernetes' garbage collector will delete again, because none of their owners
// exists or comes back.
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
			if s.Kind == "endpointslices" && p.state.origin == fromDeletion {
				replaced[s] = true // under another name, so each further run would write the stale one again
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

// livingOwners reads the cluster's objects that have the name of one of the steps' owners. An ownerReference names a
// kind, from which only kube-apiserver could tell the key.
func (p *Plan) livingOwners(ctx context.Context, steps []*Step) (ownerIndex, error) {
	wanted, prefixes := map[objectName]bool{}, map[string]bool{}
	for _, s := range steps {
		prefixes[s.kube.Prefix] = true
		for _, o := range s.owners {
			wanted[objectName{s.kube.Prefix, s.Namespace, o.Name}], wanted[objectName{s.kube.Prefix, "", o.Name}] = true, true
		}
	}
	var found []*Step
	for prefix := range prefixes {
		err := p.cluster.list(ctx, prefix+"/", func(kv *mvccpb.KeyValue) {
			s := &Step{}
			s.Key = string(kv.Key)
			if s.kube, _ = kube.ParseKeyUnder(prefix, s.Key); wanted[objectName{prefix, s.kube.Namespace, s.kube.Name}] {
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
			o, _ := kube.ParseObject(kv.Value)
			s.uid, s.encrypted = o.UID, o.Encoding == kube.Encrypted
		}
		return err
	})
	return indexOwners(found), err
}
