package kube

import "testing"

func TestParseKey(t *testing.T) {
	for key, want := range map[string]Key{
		"/registry/pods/shop/web-1":                      {"/registry", "", "pods", "shop", "web-1"},
		"/registry/minions/n1":                           {"/registry", "", "nodes", "", "n1"},
		"/registry/services/specs/shop/web":              {"/registry", "", "services", "shop", "web"},
		"/registry/services/endpoints/shop/web":          {"/registry", "", "endpoints", "shop", "web"},
		"/registry/example.com/widgets/shop/w":           {"/registry", "example.com", "widgets", "shop", "w"},
		"/registry/example.com/widgets/w":                {"/registry", "example.com", "widgets", "", "w"},
		"/registry/futures/shop/f":                       {"/registry", "", "futures", "shop", "f"},
		"/kubernetes.io/secrets/shop/s":                  {"/kubernetes.io", "", "secrets", "shop", "s"},
		"/a/b/services/endpoints/shop/web":               {"/a/b", "", "endpoints", "shop", "web"},
		"/a/configmaps/nodes/x":                          {"/a", "", "configmaps", "nodes", "x"},
		"/registry/one/pods/shop/web":                    {"/registry/one", "", "pods", "shop", "web"},
		"/namespaces/shop":                               {"", "", "namespaces", "", "shop"},
		"/a/apiregistration.k8s.io/apiservices/v1.batch": {"/a", "apiregistration.k8s.io", "apiservices", "", "v1.batch"},

		"": {}, "/": {}, "/registry": {}, "/registry/health": {}, "/registry/pods/shop/": {}, "/registry/pods//x": {},
		"compact_rev_key": {}, "/app/config/x": {}, "/app/secrets/x": {}, "/users/a.smith/tokens/x": {},
		"/registry/services/web/1": {},
	} {
		if got, ok := ParseKey(key); got != want || ok != (want != Key{}) {
			t.Errorf("ParseKey(%q) = %+v, %v; want %+v", key, got, ok, want)
		}
	}
}

func TestParserLearnsPrefixes(t *testing.T) {
	var p Parser
	const widget = "/one/example.com/widgets/shop/w"
	p.Parse("/one/secrets/a/b")
	if k, ok := p.Parse(widget); ok {
		t.Errorf("before the prefix is proven: %+v", k)
	}
	p.Parse("/one/masterleases/10.0.0.1")
	if k, _ := p.Parse(widget); k.Kind() != "widgets.example.com" || k.Prefix != "/one" {
		t.Errorf("after the prefix is proven: %+v", k)
	}
}

func TestWrote(t *testing.T) {
	for _, c := range []struct {
		key, value string
		want       bool
	}{
		{"/registry/pods/a/b", "", true},
		{"/one/namespaces/kube-system", "{}", true},
		{"/one/pods/a/b", "k8s\x00", true},
		{"/one/secrets/a/b", "k8s:enc:aescbc:v1:", true},
		{"/app/secrets/a/b", "password", false},
	} {
		if got := Wrote([]byte(c.key), []byte(c.value)); got != c.want {
			t.Errorf("Wrote(%q, %q) = %v", c.key, c.value, got)
		}
	}
}
