package kubernetes_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/kubernetes/harness"
)

// TestRestoreUnderAPIServer restores an earlier moment twice from one bucket.
func TestRestoreUnderAPIServer(t *testing.T) {
	onlyOnNetsy(t)
	last := harness.CleanUpLast(t)
	c := startForRestores(t, harness.NewStore(last, target, "kubernetes", oneNode))
	netsy := c.store.Netsy
	source := netsy.ConfigFileWith(netsy.Bucket.Storage())
	backUp := func() { netsy.Ctl("pin", "add", "good") }
	restore := func() {
		c.store.Stop()
		restored := cluster.Directory(last)
		netsy.Ctl("restore", "--config", source, "--at", "good", "--into-config", netsy.ConfigFileWith(restored.Storage()))
		netsy.UseBucket(restored)
		for _, m := range netsy.Nodes() {
			check(t, os.RemoveAll(m.DataDir))
		}
		c.store.Start()
	}
	c.testRestores(t, backUp, restore)
}

// TestRestoreUnderControllers replaces three nodes and an elector by an earlier state, as under a service manager: each
// process exits by itself, and restarts on the new bucket with its old disk. Kubernetes' programs keep running.
func TestRestoreUnderControllers(t *testing.T) {
	onlyOnNetsy(t)
	restored := cluster.Directory(t) // first, so that it is removed after the nodes have stopped
	c, controllers, _ := startWithControllersDespite(t, explainedRestore, "", cluster.WithCA(), cluster.Nodes(3), cluster.Electors(1), cluster.Local())
	netsy, deployments := c.store.Netsy, c.client.AppsV1().Deployments("shop")
	scale := func(replicas int) {
		patch := fmt.Appendf(nil, `{"spec": {"replicas": %d}}`, replicas)
		list, err := deployments.List(t.Context(), metav1.ListOptions{})
		check(t, err)
		_, err = deployments.Patch(t.Context(), list.Items[0].Name, types.MergePatchType, patch, metav1.PatchOptions{})
		check(t, err)
		c.awaitPods(t, "shop", replicas)
	}
	c.defineLamps(t)
	c.namespace(t, "shop")
	c.create(t, "shop", shopObjects...)
	c.awaitPods(t, "shop", 2)
	netsy.Ctl("pin", "add", "good")
	scale(4)

	restore := netsy.StartCtl("restore", "--at", "good", "--into", restored.URL(), "--retire-source", "--yes")
	for _, m := range netsy.Members() {
		if m.Exit(2*proc.EventTimeout) == 0 {
			t.Fatalf("%s ended with status 0, after which a service manager doesn't restart it:\n%s", m, m.Out)
		}
	}
	netsy.UseBucket(restored)
	c.store.Start()
	if status := restore.Exit(proc.EventTimeout); status != 0 {
		t.Fatalf("netsyctl ended with status %d:\n%s", status, restore.Out)
	}
	netsy.AwaitReady()
	c.awaitPods(t, "shop", 2)
	scale(3) // with stale caches, the controllers would count four pods
	if !controllers.Running() {
		t.Error("kube-controller-manager has ended")
	}
}

var explainedRestore = append([]harness.Explained{
	{Pattern: regexp.MustCompile(`compact failed: .*required revision has been compacted`), Reason: "the jump has compacted further"},
}, explainedLoss...)

func startForRestores(t *testing.T, store *harness.Store) *controlPlane {
	c := prepare(t, store, harness.Options{EventTTL: eventTTL, CompactionInterval: harness.DefaultInterval}, explainedRestore...)
	c.store.Start()
	c.startAPI(t)
	return c
}

// testRestores backs up the store, and restores that backup twice, while kube-apiserver and an informer keep running.
// Each time both must show exactly the restored objects within 30 s.
func (c *controlPlane) testRestores(t *testing.T, backUp, restore func()) {
	ns := c.namespace(t, "restored")
	configMaps := c.client.CoreV1().ConfigMaps(ns)
	var seen uint64
	wrote := func(o *corev1.ConfigMap, err error) {
		t.Helper()
		check(t, err)
		if revisionOf(o) <= seen {
			t.Errorf("%s has revision %d, and clients have seen %d", o.Name, revisionOf(o), seen)
		}
		seen = revisionOf(o)
	}
	create := func(name string) {
		wrote(configMaps.Create(t.Context(), configMap(name, "first"), metav1.CreateOptions{}))
	}

	factory := informers.NewSharedInformerFactoryWithOptions(c.client, 0, informers.WithNamespace(ns))
	informer := factory.Core().V1().ConfigMaps().Informer()
	stop := make(chan struct{})
	factory.Start(stop)
	defer func() { close(stop); factory.Shutdown() }()

	// versions maps the names of the objects to their resourceVersion.
	versions := func(ctx context.Context, resourceVersion string) map[string]string {
		found := map[string]string{}
		if list, err := configMaps.List(ctx, metav1.ListOptions{ResourceVersion: resourceVersion}); err == nil {
			for _, o := range list.Items {
				found[o.Name] = o.ResourceVersion
			}
		}
		return found
	}
	everybodyShows := func(want map[string]string) {
		t.Helper()
		ctx, cancel := proc.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		began := time.Now()
		for {
			informed := map[string]string{}
			for _, o := range informer.GetStore().List() {
				informed[o.(*corev1.ConfigMap).Name] = o.(*corev1.ConfigMap).ResourceVersion
			}
			views := []map[string]string{versions(ctx, ""), versions(ctx, "0"), informed}
			if !slices.ContainsFunc(views, func(v map[string]string) bool { return !maps.Equal(v, want) }) {
				t.Logf("all show the right objects after %v", time.Since(began))
				return
			}
			select {
			case <-ctx.Done():
				t.Fatalf("a consistent list, the watch cache and the informer have %v, want %v", views, want)
			case <-time.After(200 * time.Millisecond):
			}
		}
	}

	create("changed")
	create("deleted")
	good := versions(t.Context(), "")
	backUp()
	for _, stray := range []string{"stray-1", "stray-2"} {
		check(t, configMaps.Delete(t.Context(), "deleted", metav1.DeleteOptions{}))
		wrote(configMaps.Update(t.Context(), configMap("changed", stray), metav1.UpdateOptions{}))
		create(stray)
		everybodyShows(versions(t.Context(), ""))

		restore()
		c.store.Nodes[0].AwaitReady()
		everybodyShows(good)
	}
	create("new")
	everybodyShows(versions(t.Context(), ""))
}
