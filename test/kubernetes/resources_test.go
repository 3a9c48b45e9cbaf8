package kubernetes_test

import (
	"cmp"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/kubernetes/harness"
)

// TestKnownResources compares the tables of package kube with what kube-apiserver stores when all its APIs are switched on.
func TestKnownResources(t *testing.T) {
	onlyOnNetsy(t)
	last := harness.CleanUpLast(t)
	store := harness.On(last, cluster.Start(last, cluster.Nodes(1)))
	c := &controlPlane{store: store, api: harness.NewAPIServer(store, harness.Options{EventTTL: time.Hour})}
	c.api.Args = append(c.api.Args, "--runtime-config=api/all=true", "--feature-gates=AllAlpha=true,AllBeta=true")
	c.startAPI(t)
	defer c.api.Kill()
	lists, err := c.client.Discovery().ServerPreferredResources()
	check(t, err)
	stored := map[string]string{
		"services": "services/specs", "apiservices": "apiregistration.k8s.io/apiservices",
		"customresourcedefinitions": "apiextensions.k8s.io/customresourcedefinitions",
	}
	compared := 0
	for _, list := range lists {
		for _, r := range list.APIResources {
			if !slices.Contains(r.Verbs, "watch") {
				continue // it is computed, as a TokenReview is
			}
			compared++
			key := path.Join("/other", cmp.Or(stored[r.Name], r.Name), map[bool]string{true: "shop"}[r.Namespaced], "web")
			k, _ := kube.ParseKey(key)
			if !k.BuiltIn() {
				t.Errorf("%s is not recognized", key)
			}
			for _, name := range append(r.ShortNames, r.Name, r.Kind) {
				if ref, _ := kube.ParseRef(name + "/web"); !ref.Is(k.Kind()) {
					t.Errorf("%s/web doesn't name %s", name, key)
				}
			}
		}
	}
	if t.Logf("compared %d resources", compared); compared < 60 {
		t.Error("kube-apiserver has listed too few")
	}
}
