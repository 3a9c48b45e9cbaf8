package undo

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/kube"
)

// These functions handle objects whose deletion has begun but not finished. A plan cancels such a deletion only if
// Options.CancelDeletion is set.

// cancellable reports whether writing an object's old version stops its deletion. A kubelet never restarts a Pod that it
// has begun to stop.
func cancellable(k kube.Key) bool { return k.Kind() != "pods" }

// cancels returns the steps that cancel a deletion.
func (p *Plan) cancels() []*Step {
	return slices.DeleteFunc(p.puts(), func(s *Step) bool { return s.Action != Cancel })
}

// checkTerminating rejects the plan if the requested object is still terminating, and warns about other terminating
// objects.
func (p *Plan) checkTerminating(ctx context.Context) error {
	order(p.terminating)
	for _, s := range p.terminating {
		requested := p.state.sel.Names(s.Key, s.kube)
		if (p.state.origin == fromFile && requested) || (p.state.origin == fromDeletion && (requested || isContainer(s.kube))) {
			return p.errTerminating(ctx, s)
		}
	}
	cancels := p.cancels()
	volumes, err := p.volumesLostWith(ctx, slices.Concat(p.terminating, cancels)...)
	p.endangered = append(p.endangered, volumes...)
	for _, s := range p.terminating {
		p.warn("%q is still terminating. %s", s.Key, p.choices(s))
	}
	if len(cancels) > 0 {
		p.warn("the plan cancels the deletion of %s, which Kubernetes itself never does. Each returns to its version from before "+
			"the deletion. What a finalizer has removed outside the cluster stays removed, and a controller may finish the "+
			"cleanup that it has begun", text.Plural(len(cancels), "object"))
	}
	return err
}

// refuseTerminating returns an error if Kubernetes is deleting any of the given Namespaces or
// CustomResourceDefinitions, because it would delete the restored objects again. Otherwise it returns their current
// versions.
func (p *Plan) refuseTerminating(ctx context.Context, containers map[string]string) (map[string]*mvccpb.KeyValue, error) {
	present, cancels := map[string]*mvccpb.KeyValue{}, p.cancels()
	for _, key := range slices.Sorted(maps.Keys(containers)) {
		kv, err := p.cluster.get(ctx, key)
		if err != nil {
			return nil, err
		}
		if kv == nil {
			continue
		}
		if kube.Deleting(kv.Value) && !slices.ContainsFunc(cancels, func(s *Step) bool { return s.Key == key }) {
			return nil, p.errTerminating(ctx, stepOf(kv))
		}
		present[key] = kv
	}
	return present, nil
}

func (p *Plan) errTerminating(ctx context.Context, s *Step) error {
	volumes, err := p.volumesLostWith(ctx, slices.Concat(p.terminating, []*Step{s})...)
	if err != nil {
		return err
	}
	lines := []string{fmt.Sprintf("%q is still terminating.", s.Key), p.choices(s)}
	if len(volumes) > 0 {
		lines = slices.Insert(lines, 1, retainAdvice(volumes...))
	}
	return errors.New(strings.Join(lines, "\n"))
}

// choices describes the user's options for a terminating object, once its volumes are protected.
func (p *Plan) choices(s *Step) string {
	const finish = "Once it is gone, undo can bring back the object, but not what its finalizers remove outside the cluster"
	switch k := p.state.keys[s.Key]; {
	case !cancellable(s.kube):
		return finish
	case k != nil && !k.dependency && !p.verbatim() && !p.o.CancelDeletion:
		return finish + ". To stop the deletion now, run this again with --cancel-deletion"
	case p.o.NoHistory:
		return finish
	}
	return finish + ". To stop the deletion now: " + p.o.Advice.Netsyctl("undo", s.Key, "--cancel-deletion")
}
