package undo

import (
	"context"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/internal/kv/kube"
)

// checkDeletes looks at the steps that delete objects. They bypass kube-apiserver, so no finalizer runs, and nobody empties
// a Namespace or a CustomResourceDefinition.
func (p *Plan) checkDeletes(ctx context.Context) error {
	deletes, prefixes := map[string]*Step{}, map[string]bool{}
	for _, s := range p.Steps {
		if s.Action != Delete || s.kube.Name == "" {
			continue
		}
		if deletes[s.Key] = s; isContainer(s.kube) {
			prefixes[s.kube.Prefix] = true
		}
		if len(s.finalizers) > 0 {
			p.warn("%q is deleted without running its finalizers %q. To run them, first: %s", s.Key, s.finalizers, kubectl("delete", s.kube))
		}
		if s.Kind == "persistentvolumeclaims" {
			p.warn("deleting the claim %q destroys its volume, unless the volume's reclaim policy is Retain", s.Namespace+"/"+s.kube.Name)
		}
	}
	for prefix := range prefixes {
		if err := p.keepOccupied(ctx, prefix, deletes); err != nil {
			return err
		}
	}
	return nil
}

// keepOccupied leaves out the deletion of each container in which an object would stay behind.
func (p *Plan) keepOccupied(ctx context.Context, prefix string, deletes map[string]*Step) error {
	staying := map[*Step][]string{}
	err := p.cluster.list(ctx, prefix+"/", func(kv *mvccpb.KeyValue) {
		k, _ := kube.ParseKeyUnder(prefix, string(kv.Key))
		for _, key := range containerKeys(k) {
			if container := deletes[key]; container != nil && deletes[string(kv.Key)] == nil && k.Kind() != "events" {
				staying[container] = append(staying[container], string(kv.Key))
			}
		}
	})
	if err != nil {
		return err
	}
	occupied := map[*Step]bool{}
	for _, container := range p.Steps {
		for _, key := range staying[container] {
			f, _, err := p.present(ctx, key)
			if err != nil {
				return err
			}
			collected := container.Kind == "namespaces" && regenerated(f.key, f.object.Owners)
			if f.exists && !collected {
				occupied[container] = true
				p.warn("%q stays, because %q needs it. To delete it with all its objects: %s", container.Key, key, kubectl("delete", container.kube))
				break
			}
		}
	}
	p.leaveOut(occupied, reasonOccupied)
	return nil
}

// leaveOut turns steps into keys that are left out.
func (p *Plan) leaveOut(steps map[*Step]bool, reason string) {
	for s := range steps {
		p.LeftOut = append(p.LeftOut, LeftOut{s.Name, reason})
	}
	p.Steps = slices.DeleteFunc(p.Steps, func(s *Step) bool { return steps[s] })
}
