package soak

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	appsclient "k8s.io/client-go/kubernetes/typed/apps/v1"
)

const replicas = 20 // per Deployment

// workload is Deployments that are rolled out one after the other, so that pods change while their number stays.
type workload struct {
	t           *testing.T
	deployments appsclient.DeploymentInterface
	generations []int64 // the latest that was acknowledged, of each Deployment

	rollouts, failedRollouts int
}

func startWorkload(t *testing.T, client *kubernetes.Clientset, nodes, pods int) *workload {
	for i := range nodes {
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("worker-", i)}}
		_, err := client.CoreV1().Nodes().Create(t.Context(), node, metav1.CreateOptions{})
		must(t, err)
	}
	w := &workload{t: t, deployments: client.AppsV1().Deployments(metav1.NamespaceDefault)}
	for i := range max(1, pods/replicas) {
		d, err := w.deployments.Create(t.Context(), deployment(appName(i)), metav1.CreateOptions{})
		must(t, err)
		w.generations = append(w.generations, d.Generation)
	}
	return w
}

func appName(i int) string { return fmt.Sprint("app-", i) }

func deployment(name string) *appsv1.Deployment {
	labels := map[string]string{"app": name}
	return &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: appsv1.DeploymentSpec{
			Replicas:             new(int32(replicas)),
			RevisionHistoryLimit: new(int32(0)), // old ReplicaSets would pile up for hours
			Selector:             &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "app"}}},
			},
		},
	}
}

// rollOutNext makes the controllers replace all pods of the next Deployment.
func (w *workload) rollOutNext() {
	i := w.rollouts % len(w.generations)
	w.rollouts++
	patch := fmt.Appendf(nil, `{"spec": {"template": {"metadata": {"annotations": {"rollout": "%d"}}}}}`, w.rollouts)
	d, err := w.deployments.Patch(w.t.Context(), appName(i), types.MergePatchType, patch, metav1.PatchOptions{})
	if err != nil {
		w.failedRollouts++
		note(w.t, "rolling out %s: %v", appName(i), err)
		return
	}
	if d.Generation <= w.generations[i] {
		w.t.Errorf("a write of %s was lost: generation %d follows %d", d.Name, d.Generation, w.generations[i])
	}
	w.generations[i] = d.Generation
}

// complete returns nil if every Deployment runs the pods of its latest rollout, and no others.
func (w *workload) complete() error {
	for i, generation := range w.generations {
		d, err := w.deployments.Get(w.t.Context(), appName(i), metav1.GetOptions{})
		if err != nil {
			return err
		}
		s := d.Status
		if s.ObservedGeneration < generation || s.Replicas != replicas || s.UpdatedReplicas != replicas || s.ReadyReplicas != replicas {
			return fmt.Errorf("%s should be at generation %d, and has the status %+v", d.Name, generation, s)
		}
	}
	return nil
}

func (w *workload) measure(s sample) {
	s["rollouts"], s["failed_rollouts"] = float64(w.rollouts), float64(w.failedRollouts)
	all, err := w.deployments.List(w.t.Context(), metav1.ListOptions{})
	if err != nil {
		note(w.t, "listing the Deployments: %v", err)
		return
	}
	for _, d := range all.Items {
		s["pods_ready"] += float64(d.Status.ReadyReplicas)
	}
}
