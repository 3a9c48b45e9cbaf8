package undo

import (
	"context"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kube"
)

// checkDeletes checks the steps that delete objects. They bypass kube-apiserver, so no finalizers run, and the contents
// of a Namespace or CustomResourceDefinition are not deleted with it.
func (p *Plan) checkDeletes(ctx context.Context) error {
	deletes, prefixes := map[string]*Step{}, map[string]bool{}
	for _, s := range p.Steps {
		if s.Action != Delete || s.kube.Name == "" {
			continue
		}
		deletes[s.Key] = s
		if isContainer(s.kube) {
			prefixes[s.kube.Cluster()] = true
		}
	}
	for prefix := range prefixes {
		if err := p.keepOccupied(ctx, prefix, deletes); err != nil {
			return err
		}
	}
	steps := slices.DeleteFunc(slices.Clone(p.Steps), func(s *Step) bool { return deletes[s.Key] == nil })
	for _, s := range steps {
		if len(s.finalizers) > 0 {
			p.warn("%q is deleted without running its finalizers %q, so whatever they would clean up stays", s.Key, s.finalizers)
		}
	}
	volumes, err := p.volumesLostWith(ctx, steps...)
	// A warning is not enough here, because undo itself suggested this --take-back command.
	if len(volumes) > 0 && p.state.origin == fromWrites {
		return fmt.Errorf("taking this back would remove PersistentVolumeClaims, so nothing was written.\n%s", retainAdvice(volumes...))
	}
	p.endangered = append(p.endangered, volumes...)
	return err
}

// keepOccupied skips the deletion of each Namespace or CustomResourceDefinition that would still contain an object.
func (p *Plan) keepOccupied(ctx context.Context, prefix string, deletes map[string]*Step) error {
	staying := map[*Step][]string{}
	err := p.cluster.list(ctx, kube.Prefixes(prefix+"/"), func(kv *mvccpb.KeyValue) {
		k, _ := kube.ParseKeyIn(prefix, string(kv.Key))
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
				p.warn("%q stays, because %q needs it", container.Key, key)
				break
			}
		}
	}
	p.leaveOut(occupied, reasonOccupied)
	return nil
}

// leaveOut moves steps from p.Steps to p.LeftOut.
func (p *Plan) leaveOut(steps map[*Step]bool, reason string) {
	for s := range steps {
		p.LeftOut = append(p.LeftOut, LeftOut{s.Name, reason})
	}
	p.Steps = slices.DeleteFunc(p.Steps, func(s *Step) bool { return steps[s] })
}
