package kubernetes_test

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	apiextensions "k8s.io/apiextensions-apiserver/pkg/client/clientset/clientset"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
	"github.com/netsy-io/netsy/test/kubernetes/harness"
)

// undoneFor is how long restored objects must survive the garbage collector.
const undoneFor = 2 * time.Minute

const encryptSecrets = `
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - aesgcm: {keys: [{name: key1, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}
`

// shopObject is an object of the namespace that is deleted. In its JSON, OWNER stands for the UID of the object before it.
type shopObject struct {
	resource schema.GroupVersionResource
	json     string
}

func coreResource(name string) schema.GroupVersionResource {
	return schema.GroupVersionResource{Version: "v1", Resource: name}
}

var shopObjects = []shopObject{
	{schema.GroupVersionResource{Group: "test.netsy.dev", Version: "v1", Resource: "lamps"},
		`{"apiVersion": "test.netsy.dev/v1", "kind": "Lamp", "metadata": {"name": "desk"}, "spec": {"watts": 7}}`},
	{coreResource("secrets"), `{"apiVersion": "v1", "kind": "Secret", "stringData": {"password": "hunter2"}, "metadata": {"name": "db",
		"ownerReferences": [{"apiVersion": "test.netsy.dev/v1", "kind": "Lamp", "name": "desk", "uid": "OWNER"}]}}`},
	{coreResource("configmaps"), `{"apiVersion": "v1", "kind": "ConfigMap", "data": {"colour": "red"}, "metadata": {"name": "settings",
		"finalizers": ["test.netsy.dev/hold"], "ownerReferences": [{"apiVersion": "v1", "kind": "Secret", "name": "db", "uid": "OWNER"}]}}`},
	{schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "deployments"},
		`{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": {"replicas": 2, "selector": {"matchLabels": {"app": "web"}},
		"template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": "web"}]}}}}`},
	{coreResource("services"), `{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"},
		"spec": {"selector": {"app": "web"}, "clusterIP": "10.96.0.77", "ports": [{"port": 80}]}}`},
}

// lostObjects can't be fully restored, because another Service takes the node port and the volume is deleted.
var lostObjects = []shopObject{
	{coreResource("services"), `{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "public"},
		"spec": {"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]}}`},
	{coreResource("persistentvolumeclaims"), `{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
		"spec": {"volumeName": "disk-1", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}`},
}

// TestUndoNamespace deletes a namespace and its custom resource's definition under a real controller-manager, and brings
// them back while another namespace is written and watched. The nodes have uploaded little or nothing of it by then.
func TestUndoNamespace(t *testing.T) {
	testutil.Long(t)
	undoNamespaceAt(t, fromHistory)
}

func undoNamespaceAt(t *testing.T, from source) {
	onlyOnNetsy(t)
	c, controllers, _ := startWithControllers(t, encryptSecrets, cluster.WithCA(), cluster.Nodes(3), cluster.Electors(1))
	ctx, netsy := t.Context(), c.store.Netsy
	other := newWitness(t, c.client, c.namespace(t, "bank"), 1)
	deleteDefinition := c.defineLamps(t)
	c.namespace(t, "shop")
	c.create(t, "shop", shopObjects...)
	c.create(t, "shop", lostObjects...)
	c.awaitPods(t, "shop", 2)
	before := c.shopUIDs(t)
	good := time.Now().Format(time.RFC3339Nano)
	undo := append(from.revertToNow(t, netsy), "--namespace", "shop", "--yes")

	check(t, c.client.CoreV1().Namespaces().Delete(ctx, "shop", metav1.DeleteOptions{}))
	settings := c.client.CoreV1().ConfigMaps("shop")
	await(t, "only the finalizer holds the ConfigMap", func(ctx context.Context) (bool, error) {
		m, err := settings.Get(ctx, "settings", metav1.GetOptions{})
		return err == nil && m.DeletionTimestamp != nil, err
	})
	if r := netsy.TryCtl(undo...); r.Status != 1 || !strings.Contains(r.Stderr, "still terminating") {
		t.Fatalf("while the namespace is terminating: %+v", r)
	}
	_, err := settings.Patch(ctx, "settings", types.MergePatchType, []byte(`{"metadata": {"finalizers": null}}`), metav1.PatchOptions{})
	check(t, err)
	await(t, "the namespace is gone", func(ctx context.Context) (bool, error) {
		_, err := c.client.CoreV1().Namespaces().Get(ctx, "shop", metav1.GetOptions{})
		return apierrors.IsNotFound(err), nil
	})
	deleteDefinition()
	c.create(t, "bank", lostObjects[0])

	outputHas(t, netsy.Ctl("history", "/registry/configmaps/shop/settings"), "configmaps shop/settings", "shopkeeper", "deleting", "deleted", "colour:red")
	outputHas(t, netsy.Ctl("get", "--at", good, "/registry/secrets/shop/db"), "(encrypted)")
	outputHas(t, netsy.Ctl("get", "--at", good, "/registry/test.netsy.dev/lamps/shop/desk"), string(before["lamps/desk"]), `"watts": 7`, "shopkeeper")
	outputHas(t, netsy.Ctl("diff", "--since", good, "--namespace", "shop"), "deployments", "lamps.test.netsy.dev")
	outputHas(t, netsy.Ctl("du", "--details", "--limit", "5"), "clusterroles")
	outputHas(t, netsy.Ctl(undo...), "node port 30080 now belongs to", `volume "disk-1" was deleted`, "a Pod that its controller replaces")

	c.awaitPods(t, "shop", 2)
	for end := time.Now().Add(undoneFor); ; time.Sleep(10 * time.Second) {
		if now := c.shopUIDs(t); fmt.Sprint(now) != fmt.Sprint(before) {
			t.Fatalf("the objects are\n%v, and were\n%v", now, before)
		}
		if other.awaitRecovery(t, "the undo"); time.Now().After(end) {
			break
		}
	}
	other.finish(t, 0)
	secret, err := c.client.CoreV1().Secrets("shop").Get(ctx, "db", metav1.GetOptions{})
	if err != nil || string(secret.Data["password"]) != "hunter2" {
		t.Errorf("the Secret is %v: %v", secret, err)
	}
	if _, err := c.client.NetworkingV1().IPAddresses().Get(ctx, "10.96.0.77", metav1.GetOptions{}); err != nil {
		t.Errorf("kube-apiserver has not reserved the Service's address again: %v", err)
	}
	if !c.api.Running() || !controllers.Running() {
		t.Error("kube-apiserver or kube-controller-manager has ended")
	}
}

// TestUndoChainOfOwners brings back a Lamp that has an owner and a dependent. The garbage collector remembers that the owner
// was deleted, and has lost its watch of Lamps with their definition.
func TestUndoChainOfOwners(t *testing.T) {
	testutil.Long(t)
	undoChainOfOwners(t, fromHistory)
}

func undoChainOfOwners(t *testing.T, from source) {
	onlyOnNetsy(t)
	c, _, _ := startWithControllers(t, "", cluster.Nodes(1))
	ctx, desk := t.Context(), shopObjects[0]
	deleteDefinition := c.defineLamps(t)
	c.namespace(t, "shop")
	c.create(t, "shop", desk,
		shopObject{desk.resource, `{"apiVersion": "test.netsy.dev/v1", "kind": "Lamp", "metadata": {"name": "spare",
			"ownerReferences": [{"apiVersion": "test.netsy.dev/v1", "kind": "Lamp", "name": "desk", "uid": "OWNER"}]}}`},
		shopObject{coreResource("configmaps"), `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings",
			"ownerReferences": [{"apiVersion": "test.netsy.dev/v1", "kind": "Lamp", "name": "spare", "uid": "OWNER"}]}}`})
	undo := append(from.revertToNow(t, c.store.Netsy), "--namespace", "shop", "--yes")

	lamps, _ := desk.in(t, c, "shop", "")
	check(t, lamps.Delete(ctx, "desk", metav1.DeleteOptions{}))
	await(t, "the garbage collector has deleted the chain", func(ctx context.Context) (bool, error) {
		_, err := c.client.CoreV1().ConfigMaps("shop").Get(ctx, "settings", metav1.GetOptions{})
		return apierrors.IsNotFound(err), nil
	})
	deleteDefinition()
	time.Sleep(20 * time.Second) // the collector's attempts to watch Lamps become rare

	outputHas(t, c.store.Netsy.Ctl(undo...), "Wrote 4 of 4", "No object was removed again")
}

// defineLamps creates the definition of Lamps. The function that it returns deletes the definition, and waits until it is gone.
func (c *controlPlane) defineLamps(t *testing.T) func() {
	ctx := t.Context()
	definitions, err := apiextensions.NewForConfig(c.api.Config)
	check(t, err)
	crds := definitions.ApiextensionsV1().CustomResourceDefinitions()
	crd, err := crds.Create(ctx, lampDefinition(), metav1.CreateOptions{})
	check(t, err)
	return func() {
		check(t, crds.Delete(ctx, crd.Name, metav1.DeleteOptions{}))
		await(t, "the definition is gone", func(ctx context.Context) (bool, error) {
			_, err := crds.Get(ctx, crd.Name, metav1.GetOptions{})
			return apierrors.IsNotFound(err), nil
		})
	}
}

// startWithControllers starts kube-apiserver, by default 1.34, and the controllers of 1.34. It uses
// an encryption configuration unless that is empty.
func startWithControllers(t *testing.T, encryption string, store ...cluster.Option) (_ *controlPlane, _ *harness.Process, kubeconfig string) {
	return startWithControllersDespite(t, nil, encryption, store...)
}

// startWithControllersDespite also tolerates the given errors in kube-apiserver's log.
func startWithControllersDespite(t *testing.T, explained []harness.Explained, encryption string, store ...cluster.Option) (_ *controlPlane, _ *harness.Process, kubeconfig string) {
	last, dir := harness.CleanUpLast(t), proc.Dir(t)
	options := harness.Options{Release: cmp.Or(harness.Release, "1.34"), EventTTL: time.Hour}
	c := prepare(t, harness.On(last, cluster.New(last, store...)), options, append(slices.Clone(explained),
		harness.Explained{Pattern: regexp.MustCompile(`is not allocated; repairing`), Reason: "that is how a Service gets its address back"},
		harness.Explained{Pattern: regexp.MustCompile(`node port \d+ may have leaked: flagging`), Reason: "undo reserves a port before it writes the Service"},
		harness.Explained{Pattern: regexp.MustCompile(`(?i)context canceled|client disconnected|http: Handler timeout|post-timeout activity|Timeout or abort while handling`),
			Reason: "the controller-manager is killed at the end, with requests under way"})...)
	write := func(name, content string) string {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
		return filepath.Join(dir, name)
	}
	if encryption != "" {
		c.api.Args = append(c.api.Args, "--encryption-provider-config="+write("encryption.yaml", encryption))
	}
	c.store.Start()
	c.startAPI(t)
	config := c.api.Config
	kubeconfig = write("kubeconfig", fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": "test",
		"clusters": [{"name": "test", "cluster": {"server": %q, "certificate-authority": %q, "tls-server-name": %q}}],
		"users": [{"name": "test", "user": {"token": %q}}],
		"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}`, config.Host, config.CAFile, config.ServerName, config.BearerToken))
	const keyFlag = "--service-account-key-file="
	signingKey := c.api.Args[slices.IndexFunc(c.api.Args, func(arg string) bool { return strings.HasPrefix(arg, keyFlag) })][len(keyFlag):]
	controllers := harness.NewProcess(t, "kube-controller-manager", tools.Path(t, "kube-controller-manager@1.34"), dir,
		"--kubeconfig="+kubeconfig, "--secure-port=0", "--leader-elect=false", "--root-ca-file="+config.CAFile,
		"--flex-volume-plugin-dir="+filepath.Join(dir, "plugins"), "--service-account-private-key-file="+signingKey)
	controllers.Start()
	return c, controllers, kubeconfig
}

func (o shopObject) in(t *testing.T, c *controlPlane, namespace string, owner types.UID) (dynamic.ResourceInterface, *unstructured.Unstructured) {
	client, err := dynamic.NewForConfig(c.api.Config)
	check(t, err)
	object := &unstructured.Unstructured{}
	check(t, object.UnmarshalJSON([]byte(strings.ReplaceAll(o.json, "OWNER", string(owner)))))
	return client.Resource(o.resource).Namespace(namespace), object
}

func (c *controlPlane) create(t *testing.T, namespace string, objects ...shopObject) {
	var owner types.UID
	for _, o := range objects {
		client, object := o.in(t, c, namespace, owner)
		await(t, "creating "+object.GetName(), func(ctx context.Context) (bool, error) {
			made, err := client.Create(ctx, object, metav1.CreateOptions{FieldManager: "shopkeeper"})
			if apierrors.IsNotFound(err) {
				return false, nil // its definition is not served yet
			}
			if err == nil {
				owner = made.GetUID()
			}
			return true, err
		})
	}
}

func (c *controlPlane) awaitPods(t *testing.T, namespace string, n int) {
	await(t, "the Deployment has its Pods", func(ctx context.Context) (bool, error) {
		pods, err := c.client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
		return err == nil && len(pods.Items) == n, err
	})
}

// shopUIDs returns the UIDs of the namespace, of its default ServiceAccount and of shopObjects, unless they are being deleted.
func (c *controlPlane) shopUIDs(t *testing.T) map[string]types.UID {
	uids := map[string]types.UID{}
	add := func(resource string, get func(context.Context) (metav1.Object, error)) {
		await(t, "reading "+resource, func(ctx context.Context) (bool, error) {
			o, err := get(ctx)
			if err == nil && o.GetDeletionTimestamp() == nil {
				uids[resource+"/"+o.GetName()] = o.GetUID()
			}
			return err == nil, nil
		})
	}
	add("namespaces", func(ctx context.Context) (metav1.Object, error) {
		return c.client.CoreV1().Namespaces().Get(ctx, "shop", metav1.GetOptions{})
	})
	add("serviceaccounts", func(ctx context.Context) (metav1.Object, error) {
		return c.client.CoreV1().ServiceAccounts("shop").Get(ctx, "default", metav1.GetOptions{})
	})
	for _, o := range shopObjects {
		client, object := o.in(t, c, "shop", "")
		add(o.resource.Resource, func(ctx context.Context) (metav1.Object, error) {
			return client.Get(ctx, object.GetName(), metav1.GetOptions{})
		})
	}
	return uids
}
