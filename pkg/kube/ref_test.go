package kube

import "testing"

func TestRef(t *testing.T) {
	refs := map[string][]string{
		"deployments":                  {"deployment/a", "Deployment/a", "deploy/a", "deployments.apps/a"},
		"ingresses":                    {"ingress/a", "ing/a", "ingress.networking.k8s.io/a"},
		"networkpolicies":              {"networkpolicy/a"},
		"services":                     {"service/a", "svc/a"},
		"serviceaccounts":              {"sa/a"},
		"services.serving.knative.dev": {"service.serving.knative.dev/a"},
		"lamps.example.com":            {"lamp/a", "lamps.example/a"},
		Definitions:                    {"crd/a", "customresourcedefinition.apiextensions.k8s.io/a"},
	}
	for want, texts := range refs {
		for _, text := range texts {
			for kind := range refs {
				if r, ok := ParseRef(text); !ok || r.Name != "a" || r.Is(kind) != (kind == want) {
					t.Errorf("%s as %s: %+v, %v", text, kind, r, ok)
				}
			}
		}
	}
	for _, text := range []string{"", "web", "/app/a", "pod/", "a/b/c"} {
		if r, ok := ParseRef(text); ok {
			t.Errorf("%q: %+v", text, r)
		}
	}
}
