package chart

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/validation"
)

// TestVersionsAsLabels checks that any chart or image version yields valid labels.
func TestVersionsAsLabels(t *testing.T) {
	for _, version := range []string{"0.2.0", "0.2.0-rc.1", "0.2.0-rc.1+build.5", "0.0.0-20260102030405+" + strings.Repeat("0123456789abcdef", 4)} {
		dir := t.TempDir()
		_, err := helm(t, nil, "package", chartDir, "--version", version, "--app-version", version, "--destination", dir)
		check(t, err)
		r, err := renderChart(t, dir+"/netsy-"+version+".tgz", release, values(t, chartDir+"/ci/s3-irsa.yaml", `{image: {tag: ""}}`))
		check(t, err)
		for key, o := range decode(t, r.manifest) {
			for name, value := range labels(t, o) {
				if wrong := validation.IsValidLabelValue(value); wrong != nil {
					t.Errorf("%s: label %s is %q: %v", key, name, value, wrong)
				}
			}
		}
	}
}

func labels(t *testing.T, object any) map[string]string {
	t.Helper()
	m, err := meta.Accessor(object)
	check(t, err)
	return m.GetLabels()
}

func TestCommonLabels(t *testing.T) {
	objs := mustRender(t, values(t, chartDir+"/ci/s3-irsa.yaml",
		`{commonLabels: {team: storage, tier: a}, nodes: {podLabels: {tier: b}}, podMonitor: {enabled: true, labels: {tier: c}}}`))
	for key, o := range objs {
		want := "a"
		if strings.HasPrefix(key, "PodMonitor/") {
			want = "c"
		}
		if l := labels(t, o); l["team"] != "storage" || l["tier"] != want {
			t.Errorf("%s: %v", key, l)
		}
	}
	for component, want := range map[string]string{"node": "b", "elector": "a", "compactor": "a"} {
		if l := objs.pods()[component].Labels; l["team"] != "storage" || l["tier"] != want || l["app.kubernetes.io/component"] != component {
			t.Errorf("pods of %s: %v", component, l)
		}
	}
	if l := get[appsv1.StatefulSet](t, objs, "StatefulSet/prod-netsy").Spec.Selector.MatchLabels; l["team"] != "" {
		t.Errorf("the selector, which can't be changed later, has them: %v", l)
	}
}

func TestService(t *testing.T) {
	objs := mustRender(t, values(t, chartDir+"/ci/s3-irsa.yaml", `{service: {type: LoadBalancer, annotations: {a: b}}}`))
	s := get[corev1.Service](t, objs, "Service/prod-netsy")
	if s.Spec.Type != corev1.ServiceTypeLoadBalancer || s.Annotations["a"] != "b" {
		t.Errorf("type %q, annotations %v", s.Spec.Type, s.Annotations)
	}
}

// TestOpenShift checks that user and group ids can be unset. OpenShift assigns them per namespace, and rejects others.
func TestOpenShift(t *testing.T) {
	for _, example := range []string{"s3-irsa", "cert-manager"} {
		objs := mustRender(t, values(t, chartDir+"/ci/"+example+".yaml", `{podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}}`))
		for component, p := range objs.pods() {
			c := p.Spec.SecurityContext
			if c.RunAsUser != nil || c.RunAsGroup != nil || c.FSGroup != nil || c.RunAsNonRoot == nil || !*c.RunAsNonRoot {
				t.Errorf("%s, %s: %v", example, component, c)
			}
			for _, v := range p.Spec.Volumes {
				if v.CSI != nil && v.CSI.VolumeAttributes["csi.cert-manager.io/fs-group"] != "" {
					t.Errorf("%s, %s: %v", example, component, v.CSI.VolumeAttributes)
				}
			}
		}
	}
}

func TestProbesAndContainers(t *testing.T) {
	objs := mustRender(t, values(t, chartDir+"/ci/s3-irsa.yaml", `
probes: {startup: {failureThreshold: 600}}
nodes: {extraContainers: [{name: logs, image: "example.com/logs:1"}]}
electors: {extraContainers: [{name: more, image: "example.com/more:1"}]}`))
	for component, extra := range map[string]string{"node": "logs", "elector": "more"} {
		containers := objs.pods()[component].Spec.Containers
		if len(containers) != 2 || containers[1].Name != extra {
			t.Errorf("%s: containers %v", component, containers)
		}
		if p := containers[0].StartupProbe; p.FailureThreshold != 600 || p.PeriodSeconds != 5 || p.HTTPGet.Path != "/healthz" {
			t.Errorf("%s: startup probe %v", component, p)
		}
	}
}

// TestAzure covers account keys and workload identity, which needs a pod label and a service account annotation.
func TestAzure(t *testing.T) {
	const key = `{extraEnv: [{name: AZURE_STORAGE_KEY, valueFrom: {secretKeyRef: {name: netsy-azure, key: AZURE_STORAGE_KEY}}}]}`
	objs := mustRender(t, values(t, chartDir+"/ci/s3-compatible.yaml", `
cluster: {storage: {provider: azure, bucket_name: netsy, endpoint: "https://account.blob.core.windows.net"}}
credentials: {s3Secret: ""}
commonLabels: {azure.workload.identity/use: "true"}
serviceAccount: {annotations: {azure.workload.identity/client-id: "1"}}
nodes: `+key+`
electors: `+key+`
compactor: `+key))
	for component, pod := range objs.pods() {
		if got := pod.Labels["azure.workload.identity/use"]; got != "true" {
			t.Errorf("%s: the label is %q", component, got)
		}
		account := get[corev1.ServiceAccount](t, objs, "ServiceAccount/"+pod.Spec.ServiceAccountName)
		if got := account.Annotations["azure.workload.identity/client-id"]; got != "1" {
			t.Errorf("%s: the annotation is %q", component, got)
		}
		if !slices.ContainsFunc(pod.Spec.Containers[0].Env, func(e corev1.EnvVar) bool {
			return e.Name == "AZURE_STORAGE_KEY" && e.ValueFrom.SecretKeyRef.Name == "netsy-azure"
		}) {
			t.Errorf("%s has no key: %v", component, pod.Spec.Containers[0].Env)
		}
	}
}
