package chart

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
)

func mustRender(t *testing.T, vals map[string]any) objects {
	t.Helper()
	r, err := render(t, release, vals)
	check(t, err)
	return decode(t, r.manifest)
}

// objects holds a manifest's objects by "Kind/name".
type objects map[string]any

// kinds maps each kind that the chart may create to its Go type.
var kinds = map[string]func() any{
	"v1/ConfigMap":                        func() any { return &corev1.ConfigMap{} },
	"v1/Service":                          func() any { return &corev1.Service{} },
	"v1/ServiceAccount":                   func() any { return &corev1.ServiceAccount{} },
	"apps/v1/StatefulSet":                 func() any { return &appsv1.StatefulSet{} },
	"apps/v1/Deployment":                  func() any { return &appsv1.Deployment{} },
	"batch/v1/CronJob":                    func() any { return &batchv1.CronJob{} },
	"policy/v1/PodDisruptionBudget":       func() any { return &policyv1.PodDisruptionBudget{} },
	"networking.k8s.io/v1/NetworkPolicy":  func() any { return &networkingv1.NetworkPolicy{} },
	"monitoring.coreos.com/v1/PodMonitor": func() any { return &monitoringv1.PodMonitor{} },

	"monitoring.coreos.com/v1/PrometheusRule": func() any { return &monitoringv1.PrometheusRule{} },
}

// decode reads every object strictly: a field that Kubernetes doesn't know, or one given twice, fails.
func decode(t *testing.T, manifest string) objects {
	t.Helper()
	objs := objects{}
	for _, doc := range strings.Split("\n"+manifest, "\n---\n") {
		var meta metav1.PartialObjectMetadata
		check(t, yaml.Unmarshal([]byte(doc), &meta))
		if meta.Kind == "" {
			continue
		}
		create, ok := kinds[meta.APIVersion+"/"+meta.Kind]
		if !ok {
			t.Fatalf("unexpected object %s/%s", meta.APIVersion, meta.Kind)
		}
		o := create()
		if err := yaml.UnmarshalStrict([]byte(doc), o); err != nil {
			t.Fatalf("%s %s: %v\n%s", meta.Kind, meta.Name, err, doc)
		}
		key := meta.Kind + "/" + meta.Name
		if objs[key] != nil {
			t.Fatalf("%s is there twice", key)
		}
		if meta.Namespace != namespace {
			t.Errorf("%s is in namespace %q, want the release's", key, meta.Namespace)
		}
		objs[key] = o
	}
	return objs
}

// get returns the object under a key.
func get[T any](t *testing.T, objs objects, key string) *T {
	t.Helper()
	o, ok := objs[key].(*T)
	if !ok {
		t.Fatalf("there is no %s among %v", key, keys(objs))
	}
	return o
}

func keys(objs objects) (ks []string) {
	for k := range maps.Keys(objs) {
		ks = append(ks, k)
	}
	return ks
}

// pods returns each pod template by its component.
func (objs objects) pods() map[string]corev1.PodTemplateSpec {
	pods := map[string]corev1.PodTemplateSpec{}
	for _, o := range objs {
		switch o := o.(type) {
		case *appsv1.StatefulSet:
			pods["node"] = o.Spec.Template
		case *appsv1.Deployment:
			pods[o.Labels["app.kubernetes.io/component"]] = o.Spec.Template
		case *batchv1.CronJob:
			pods["compactor"] = o.Spec.JobTemplate.Spec.Template
		}
	}
	return pods
}

// forExamples runs test on each rendered example.
func forExamples(t *testing.T, test func(t *testing.T, vals map[string]any, objs objects)) {
	for _, file := range exampleNames(t) {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".yaml"), func(t *testing.T) {
			vals := values(t, file)
			test(t, vals, mustRender(t, vals))
		})
	}
}

func TestLint(t *testing.T) {
	forExamples(t, func(t *testing.T, vals map[string]any, _ objects) {
		if _, err := helm(t, vals, "lint", chartDir, "--strict", "--kube-version=1.34.0"); err != nil {
			t.Error(err)
		}
	})
}

// TestDefaultsExplainThemselves checks that rendering without values fails, and names the missing ones.
func TestDefaultsExplainThemselves(t *testing.T) {
	_, err := render(t, release, map[string]any{})
	if err == nil || !strings.Contains(err.Error(), "cluster_id") || !strings.Contains(err.Error(), "storage") {
		t.Fatalf("rendering without values: %v", err)
	}
}

func TestEveryTemplateIsUsed(t *testing.T) {
	var all bytes.Buffer
	for _, file := range exampleNames(t) {
		r, err := render(t, release, values(t, file))
		check(t, err)
		all.WriteString(r.manifest)
	}
	files, err := filepath.Glob(chartDir + "/templates/*.yaml")
	check(t, err)
	for _, f := range files {
		if !strings.Contains(all.String(), "# Source: netsy/templates/"+filepath.Base(f)) {
			t.Errorf("no example renders %s", f)
		}
	}
}

func TestNotes(t *testing.T) {
	for _, file := range exampleNames(t) {
		r, err := render(t, release, values(t, file))
		check(t, err)
		if strings.Contains(r.notes, "<no value>") || strings.Contains(r.notes, "%!") || !strings.Contains(r.notes, ":2378") {
			t.Errorf("%s: notes:\n%s", file, r.notes)
		}
	}
}

// TestDocumented: each top-level value of the chart is explained in its README.
func TestDocumented(t *testing.T) {
	readme, err := os.ReadFile(chartDir + "/README.md")
	check(t, err)
	for name := range values(t, chartDir+"/values.yaml") {
		if !bytes.Contains(readme, []byte(fmt.Sprintf("`%s", name))) {
			t.Errorf("README.md doesn't explain %s", name)
		}
	}
}
