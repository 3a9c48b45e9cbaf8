package manifest

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/netsy-io/netsy/internal/kv/kube/kubetest"
)

func deployment(t testing.TB, replicas int32, containers ...corev1.Container) []byte {
	var d appsv1.Deployment
	d.Generation, d.Spec.Replicas, d.Spec.Template.Spec.Containers = int64(replicas), &replicas, containers
	raw, err := d.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	kind := kubetest.Field(1, kubetest.Field(1, "apps/v1"), kubetest.Field(2, "Deployment"))
	return fmt.Appendf(nil, "k8s\x00%s%s", kind, kubetest.Field(2, raw))
}

func TestChanges(t *testing.T) {
	custom := func(spec string) []byte { return []byte(`{"apiVersion": "x.io/v1", "spec": ` + spec + `}`) }
	long := strings.Repeat("x", 1000)
	for _, c := range []struct {
		before, after []byte
		want          string
	}{
		{deployment(t, 3), deployment(t, 0), "spec.replicas 3 0;"},
		{
			deployment(t, 1, corev1.Container{Name: "web", Image: "a"}), deployment(t, 1, corev1.Container{Name: "web", Image: "b"}),
			"spec.template.spec.containers[web].image a b;",
		},
		{custom(`[{"name": "b"}]`), custom(`[{"name": "a"}, {"name": "b"}]`), "spec[a].name <nil> a;"},
		{custom(`[{"name": "a"}, {"name": "b"}]`), custom(`[{"name": "b"}, {"name": "a"}]`), "spec [map[name:a] map[name:b]] [map[name:b] map[name:a]];"},
		{custom(`{"a.b": [1]}`), custom(`{"a.b": [1, 9007199254740993]}`), `spec["a.b"] [1] [1 9007199254740993];`},
		{custom(`"` + long + `a"`), custom(`"` + long + `b"`), "spec ..." + long[:30] + "a ..." + long[:30] + "b;"},
		{custom(`1`), []byte("k8s:enc:"), ""},
	} {
		got := ""
		for _, f := range Changes(c.before, c.after) {
			got += fmt.Sprintf("%s %v %v;", f.Path, f.Before, f.After)
		}
		if got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

const storedDefinition = `{"apiVersion": "apiextensions.k8s.io/v1beta1", "metadata": {"uid": "1"}, "status": {}, "spec": {
	"version": "v1", "versions": [{"name": "v1"}], "validation": {}, "additionalPrinterColumns": [{"JSONPath": ".a"}],
	"conversion": {"strategy": "Webhook", "webhookClientConfig": {}, "conversionReviewVersions": ["v1"]}}}`

// test/kubernetes hands the manifests of more kinds to kubectl.
func TestForKubectl(t *testing.T) {
	const want = `{"apiVersion":"apiextensions.k8s.io/v1","metadata":{},"spec":{` +
		`"conversion":{"strategy":"Webhook","webhook":{"clientConfig":{},"conversionReviewVersions":["v1"]}},` +
		`"versions":[{"additionalPrinterColumns":[{"jsonPath":".a"}],"name":"v1","schema":{}}]}}`
	o, err := Decode([]byte(storedDefinition))
	ForKubectl(o)
	if got, _ := json.Marshal(o); err != nil || string(got) != want {
		t.Errorf("%s, %v", got, err)
	}
}

func TestOnlyNetsyctlLinksKubernetes(t *testing.T) {
	const users = `{{range .Deps}}{{if eq . "k8s.io/apimachinery/pkg/runtime"}}{{$.ImportPath}}{{end}}{{end}}`
	out, err := exec.Command("go", "list", "-f", users, "../../../cmd/...", "../../../pkg/...").Output()
	if err != nil || strings.TrimSpace(string(out)) != "github.com/netsy-io/netsy/cmd/netsyctl" {
		t.Errorf("Kubernetes' types are linked by:\n%s%v", out, err)
	}
}

func FuzzChanges(f *testing.F) {
	f.Add(deployment(f, 1), []byte(storedDefinition))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		if len(Changes(a, a)) > 0 || len(Changes(a, b)) != len(Changes(b, a)) {
			t.Errorf("%v, and the other way round %v", Changes(a, b), Changes(b, a))
		}
		o, _ := Decode(b)
		ForKubectl(o)
	})
}
