package undo

import (
	"maps"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestPauses(t *testing.T) {
	const crd = "apiextensions.k8s.io/customresourcedefinitions/apps.x.io"
	of := func(uid string) kube.Owner { return kube.Owner{UID: uid} }
	existing := func(s *Step) *Step { s.Action = Overwrite; return s }
	chain := func(more ...*Step) []*Step {
		return append(more, creation("x.io/apps/n/a", "a"), creation("x.io/apps/n/b", "b", of("a")), creation("configmaps/n/c", "c", of("b")))
	}
	type before = map[int]time.Duration
	for name, tt := range map[string]struct {
		steps []*Step
		want  before
	}{
		"nothing":            {},
		"a definition alone": {steps: []*Step{creation(crd, "crd")}},
		"an owner that has none": {steps: []*Step{
			creation("namespaces/n", "n"), creation("x.io/apps/n/a", "a"), creation("configmaps/n/c", "c", of("a")),
		}},
		"a namespace with an encrypted object": {steps: []*Step{creation("namespaces/n", "n"), creation("secrets/n/s", "")}},
		"an owner that never left":             {steps: []*Step{existing(creation("x.io/apps/n/b", "b", of("a"))), creation("configmaps/n/c", "c", of("b"))}},
		"a definition without a chain": {
			[]*Step{creation(crd, "crd"), creation("x.io/apps/n/a", "a"), creation("configmaps/n/c", "c", of("a"))},
			before{levelCustom: cacheLag},
		},
		"a chain":                              {chain(), before{levelCustom + 2: cacheLag}},
		"a chain whose definition has changed": {chain(existing(creation(crd, "crd"))), before{levelCustom: cacheLag, levelCustom + 2: cacheLag}},
		"a chain whose definition was deleted": {
			chain(creation(crd, "crd"), creation("namespaces/n", "n")),
			before{levelNamespace: kindLag, levelCustom + 2: cacheLag},
		},
		"an encrypted owner": {
			[]*Step{creation("secrets/n/s", ""), creation("configmaps/n/c", "c", kube.Owner{Kind: "Secret", Name: "s"})},
			before{levelOpaque + 1: cacheLag},
		},
		"an encrypted dependent": {
			[]*Step{creation("x.io/apps/n/b", "b", of("a")), creation("secrets/n/s", "")},
			before{levelOpaque: cacheLag},
		},
		"an owner outside namespaces": {
			[]*Step{creation("x.io/apps/a", "a"), creation("configmaps/m/c", "c", of("a")), creation("configmaps/n/d", "d", of("a"))},
			before{levelCustom + 1: cacheLag},
		},
	} {
		order(tt.steps)
		if got := pauses(tt.steps, nil); !maps.Equal(got, tt.want) {
			t.Errorf("%s: the pauses are %v, want %v", name, got, tt.want)
		}
	}

	present := map[string]*mvccpb.KeyValue{"/registry/" + crd: {CreateRevision: 10, ModRevision: 20}}
	for from, want := range map[record.Revision]time.Duration{9: kindLag, 11: 0} {
		steps := chain()
		for _, s := range steps {
			s.From = from
		}
		order(steps)
		if got := pauses(steps, present)[levelCustom]; got != want {
			t.Errorf("a chain of revision %d, with a definition of revision 10: the pause is %v, want %v", from, got, want)
		}
	}
}

func TestPauseAfterCancelledNamespace(t *testing.T) {
	steps := []*Step{creation("namespaces/n", "n"), creation("configmaps/n/c", "c"), creation("deployments/n/d", "d")}
	steps[0].Action = Cancel
	if got := pauses(steps, nil); len(got) != 1 || got[levelPlain] != sweepLag {
		t.Error(got)
	}
}
