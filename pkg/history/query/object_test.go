package query

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/kube/kubetest"
)

func stored(apiVersion, kind string, fields ...[]byte) []byte {
	typeMeta := kubetest.Field(1, kubetest.Field(1, apiVersion), kubetest.Field(2, kind))
	return fmt.Appendf(nil, "k8s\x00%s%s", typeMeta, kubetest.Field(2, fields...))
}

func deployment(replicas int64, image string) []byte {
	container := kubetest.Field(2, kubetest.Field(1, "web"), kubetest.Field(2, image))
	generation, template := kubetest.Number(7, replicas), kubetest.Field(3, kubetest.Field(2, container))
	return stored("apps/v1", "Deployment", kubetest.Field(1, generation), kubetest.Field(2, kubetest.Number(1, replicas), template))
}

// test/kubernetes/schema compares well-formed objects of every kind with Kubernetes' own JSON.
func TestUnusualProtobuf(t *testing.T) {
	name := kubetest.Field(1, kubetest.Field(1, "a"))
	for want, value := range map[string][]byte{
		`"metadata":{"name":"a"}}`:          stored("v1", "Secret", name, kubetest.Field(999, "from a later Kubernetes")),
		`"metadata":{"name":"a","uid":"b"}`: stored("v1", "Secret", name, kubetest.Field(1, kubetest.Field(5, "b"))),
		`no schema for "Pod" of "v9"`:       stored("v9", "Pod"),
		"malformed Secret: unexpected EOF":  stored("v1", "Secret", name[:3]),
		"field 1 has the wrong wire type":   stored("v1", "Secret", kubetest.Number(1, 1)),
		"is neither JSON nor":               stored("apps/v1", "ControllerRevision", kubetest.Field(2, kubetest.Field(1, `1,"a":2`))),
		"its envelope is malformed":         []byte("k8s\x00\x0a\x7f"),
	} {
		if text, err := ObjectJSON(value); !strings.Contains(fmt.Sprint(string(text), err), want) {
			t.Errorf("got %s, %v, want %s", text, err, want)
		}
	}
}

func TestChanges(t *testing.T) {
	custom := func(spec string) []byte { return []byte(`{"apiVersion": "x.io/v1", "spec": ` + spec + `}`) }
	long := strings.Repeat("x", 1000)
	for _, c := range []struct {
		before, after []byte
		want          string
	}{
		{deployment(3, "a"), deployment(0, "a"), "spec.replicas 3 0;"},
		{deployment(1, "a"), deployment(1, "b"), "spec.template.spec.containers[web].image a b;"},
		{custom(`[{"name": "b"}]`), custom(`[{"name": "a"}, {"name": "b"}]`), "spec[a].name <nil> a;"},
		{custom(`[{"name": "a"}, {"name": "b"}]`), custom(`[{"name": "b"}, {"name": "a"}]`), "spec [map[name:a] map[name:b]] [map[name:b] map[name:a]];"},
		{custom(`{"a.b": [1]}`), custom(`{"a.b": [1, 9007199254740993]}`), `spec["a.b"] [1] [1 9007199254740993];`},
		{custom(`"` + long + `a"`), custom(`"` + long + `b"`), "spec ..." + long[:30] + "a ..." + long[:30] + "b;"},
		{custom(`1`), []byte("k8s:enc:"), ""},
	} {
		got := ""
		for _, f := range ChangedFields(c.before, c.after) {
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
	o, err := DecodeObject([]byte(storedDefinition))
	ForKubectl(o)
	if got, _ := json.Marshal(o); err != nil || string(got) != want {
		t.Errorf("%s, %v", got, err)
	}
}

func FuzzChanges(f *testing.F) {
	f.Add(deployment(1, "a"), []byte(storedDefinition))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		if len(ChangedFields(a, a)) > 0 || len(ChangedFields(a, b)) != len(ChangedFields(b, a)) {
			t.Errorf("%v, and the other way round %v", ChangedFields(a, b), ChangedFields(b, a))
		}
		if text, err := ObjectJSON(a); err == nil && !json.Valid(text) {
			t.Errorf("invalid JSON: %s", text)
		}
		o, _ := DecodeObject(b)
		ForKubectl(o)
	})
}
