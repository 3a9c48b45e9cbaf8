package chart

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// TestOnlyABucket sets only the bucket. Pods must need no Secret or CSI driver, have distinct names in trust/, and
// serve nothing in plain text.
func TestOnlyABucket(t *testing.T) {
	objs := mustRender(t, map[string]any{"bucket": "gs://my-bucket/prod"})
	if len(objs.pods()) != 3 {
		t.Fatalf("the objects are %v", keys(objs))
	}
	for component, pod := range objs.pods() {
		for _, v := range pod.Spec.Volumes {
			if v.Secret != nil || v.CSI != nil {
				t.Errorf("%s waits for the volume %s", component, v.Name)
			}
		}
		s := inSandbox(t, objs, "prod-netsy-0", pod.Spec)
		for name := range s.env {
			if strings.HasPrefix(name, "NETSY_TLS_") || name == "NETSY_LISTEN_CLIENT_URLS" || name == "NETSY_NODE_ID" && component == "elector" {
				t.Errorf("%s has %s", component, name)
			}
		}
		if s.env["NETSY_BUCKET"] != "gs://my-bucket/prod" || component == "node" && s.env["NETSY_WITH_ELECTOR"] != "false" {
			t.Errorf("%s has the variables %v", component, s.env)
		}
		mustRun(t, s.environ(), pod.Spec.Containers[0].Command[0], "--validate")
	}
}

// TestBucketWithCA checks that configured certificates are never silently ignored.
func TestBucketWithCA(t *testing.T) {
	tls := map[string]any{"nodesSecret": "nodes", "electorsSecret": "electors"}
	vals := map[string]any{"bucket": "s3://my-bucket", "tls": tls}
	if spec := mustRender(t, vals).pods()["node"].Spec; !slices.ContainsFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Secret != nil }) {
		t.Errorf("the node's volumes are %v", spec.Volumes)
	}
	for _, missing := range []string{"nodesSecret", "electorsSecret"} {
		tls["nodesSecret"], tls["electorsSecret"] = "nodes", "electors"
		delete(tls, missing)
		if _, err := render(t, release, vals); err == nil || !strings.Contains(err.Error(), missing) {
			t.Errorf("without %s: %v", missing, err)
		}
	}
}

// Port 2379 is open to other pods only with client certificates, or behind a NetworkPolicy.
func TestClientsAreInvited(t *testing.T) {
	const policy = `networkPolicy: {enabled: true, clients: [{podSelector: {}}]}`
	for settings, c := range map[string]struct{ listens, refusal string }{
		`{service: {caSecret: s}}`:                                   {listens: "https://:2379"},
		`{service: {caSecret: s, tlsSecret: s}}`:                     {refusal: "set one"},
		`{service: {tlsSecret: s}}`:                                  {listens: "https://:2379"},
		`{service: {tlsSecret: s}, ` + policy + `}`:                  {listens: "https://:2379"},
		`{service: {plainText: true}, ` + policy + `}`:               {listens: "http://:2379"},
		`{service: {plainText: true}}`:                               {refusal: "networkPolicy.enabled"},
		`{service: {plainText: true, tlsSecret: s}, ` + policy + `}`: {refusal: "set one"},
	} {
		vals := values(t, chartDir+"/ci/s3-irsa.yaml", `{networkPolicy: {enabled: false}}`, settings)
		if c.refusal != "" {
			if _, err := render(t, release, vals); err == nil || !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("%s: got %v, want a refusal that says %q", settings, err, c.refusal)
			}
			continue
		}
		objs := mustRender(t, vals)
		env := inSandbox(t, objs, "prod-netsy-0", objs.pods()["node"].Spec).env
		needsCertificate := env["NETSY_CLIENT_CERT_AUTH"] == "true" && env["NETSY_TRUSTED_CA_FILE"] != ""
		if env["NETSY_LISTEN_CLIENT_URLS"] != c.listens || needsCertificate != strings.HasPrefix(c.listens, "https") {
			t.Errorf("%s: the node has the variables %v", settings, env)
		}
	}
}
