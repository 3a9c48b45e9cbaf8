// Package kubernetes_test runs an unmodified kube-apiserver on Netsy, and exercises it through Kubernetes' own clients
// while processes are stopped and killed.
//
// NETSY_TEST_TARGET=etcd runs it on etcd, to validate the tests themselves. NETSY_TEST_KUBERNETES=1.34 selects an
// older release of Kubernetes, and 1.38 a newer one, with storage compression.
package kubernetes_test

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/kubernetes/harness"
)

// patience bounds every wait for kube-apiserver's background work, which normally takes seconds.
const patience = 2 * time.Minute

const (
	eventTTL           = 5 * time.Second
	compactionInterval = 10 * time.Second
)

// Shapes of the store.
var (
	oneNode    = harness.Shape{Nodes: 1, Electors: 1}
	threeNodes = harness.Shape{Nodes: 3, Electors: 2}
)

var target = cmp.Or(os.Getenv("NETSY_TEST_TARGET"), harness.TargetNetsy)

// controlPlane is a kube-apiserver and the store under it.
type controlPlane struct {
	store  *harness.Store
	api    *harness.APIServer
	client kubernetes.Interface
}

// startCluster starts a store and a kube-apiserver. See [prepare].
func startCluster(t *testing.T, shape harness.Shape, etcdAPI string, o harness.Options, explained ...harness.Explained) *controlPlane {
	t.Helper()
	c := prepare(t, harness.NewStore(harness.CleanUpLast(t), target, etcdAPI, shape), o, explained...)
	c.store.Start()
	c.startAPI(t)
	return c
}

// prepare sets up a kube-apiserver on a store that was created with [harness.CleanUpLast]. When the test ends, it stops
// both, and checks that every error in kube-apiserver's log matches explained or explainedAlways.
func prepare(t *testing.T, store *harness.Store, o harness.Options, explained ...harness.Explained) *controlPlane {
	t.Helper()
	c := &controlPlane{store: store, api: harness.NewAPIServer(store, o)}
	t.Cleanup(func() {
		c.api.Stop()
		c.store.Stop()
		c.judgeLog(t, slices.Concat(explained, explainedAlways))
	})
	return c
}

func (c *controlPlane) startAPI(t *testing.T) {
	t.Helper()
	c.api.Start()
	var err error
	c.client, err = kubernetes.NewForConfig(c.api.Config)
	check(t, err)
}

// checkCompression checks that the object at key is compressed, if and only if the release under
// test compresses.
func (c *controlPlane) checkCompression(t *testing.T, key string) {
	t.Helper()
	resp, err := c.store.Client(c.store.Endpoints[0]).Get(t.Context(), c.api.Prefix+key)
	check(t, err)
	if len(resp.Kvs) != 1 {
		t.Fatalf("%s has %d values, want one", key, len(resp.Kvs))
	}
	got := bytes.HasPrefix(resp.Kvs[0].Value, []byte("\x00k8s\x01"))
	if want := harness.Release == harness.Compressing; got != want {
		t.Errorf("%s is compressed: %t, want %t", key, got, want)
	}
}

// judgeLog reports unexpected errors in kube-apiserver's log.
func (c *controlPlane) judgeLog(t *testing.T, explained []harness.Explained) {
	unexplained, all, err := harness.LogProblems(c.api.LogFile, explained)
	if err != nil {
		t.Error(err)
	}
	t.Logf("kube-apiserver logged %d errors, %d of them unexplained", all, len(unexplained))
	for i, line := range unexplained {
		if i == 20 {
			t.Errorf("and %d more", len(unexplained)-i)
			break
		}
		t.Errorf("kube-apiserver: %s", line)
	}
	anew, err := harness.Count(c.api.LogFile, "Terminating all watchers from cacher")
	if err != nil {
		t.Error(err)
	}
	t.Logf("kube-apiserver reinitialized %d of its watch caches", anew)
}

// explainedAlways are errors that kube-apiserver logs on etcd too.
var explainedAlways = []harness.Explained{
	{Pattern: regexp.MustCompile(`namespaces \\*"kube-system\\*" not found`), Reason: "the first start is still creating it; tried again"},
	{Pattern: regexp.MustCompile(`"Failed to (watch|list)" err="(failed to list [^:]*: )?Get \\"https://127\.0\.0\.1:\d+/.*(context canceled|connection refused|EOF)"`),
		Reason: "every test ends with stopping it, and its informers, which ask itself over HTTPS, end with it"},
	{Pattern: regexp.MustCompile(`"Failed to watch" err="context canceled" .*reflector="[^"]*/(factory|cache/reflector)\.go:`),
		Reason: "the stop ended one of those informers between two attempts"},
	{Pattern: regexp.MustCompile(`ClusterIP \[IPv4\]: 10\.96\.0\.1 for Service default/kubernetes is not allocated; repairing`),
		Reason: "at the first start one informer may bring the service before another brings its address"},
	{Pattern: regexp.MustCompile(`The manifest file is empty, ignoring`), Reason: "1.37 says so when no file limits the labels of its metrics"},
	{Pattern: regexp.MustCompile(`failed to fetch openapi paths: Get \\"https://127\.0\.0\.1:\d+/openapi/v3`),
		Reason: "1.37 asks itself over HTTPS every five seconds, and may be too busy to answer"},
	{Pattern: regexp.MustCompile(`failed to sync with latest state: context canceled$`), Reason: "the client ended its watch while it read what is there"},
	{Pattern: regexp.MustCompile(`compact failed: context canceled$`), Reason: "it is stopped in the midst of a compaction, which the next start makes up for"},
}

// explainedOutage lists the errors expected while the store is unavailable. Never add one that indicates incorrect
// data.
var explainedOutage = []harness.Explained{
	{Pattern: regexp.MustCompile(`connection refused|connection reset|transport is closing|error reading from server`), Reason: "the store's port is closed"},
	{Pattern: regexp.MustCompile(`"Cache consistency check error" err="failed calculating etcd digest: The resourceVersion for the provided list is too old`),
		Reason: "its check of a watch cache was overtaken by a compaction; a difference is another message, and a panic"},
	{Pattern: regexp.MustCompile(`keepalive ping failed to receive ACK|context deadline exceeded|unable to return a response in the time allotted`), Reason: "a node was asked that hung"},
	{Pattern: regexp.MustCompile(`(?i)http: Handler timeout|post-timeout activity`), Reason: "the client gave up on a request that waited for the store"},
	{Pattern: regexp.MustCompile(`"Timeout or abort while handling".*/kube-system/leases/apiserver-|"Failed to ensure lease exists, will retry".*stream error`),
		Reason: "the renewal of its own lease waited too long for the store; it is tried again"},
	{Pattern: regexp.MustCompile(`"Failed to update lease".*leases.coordination.k8s.io \\"apiserver-.*the object has been modified`),
		Reason: "a renewal of its own lease took effect, and the answer was lost with a node; it reads the lease again"},
	{Pattern: regexp.MustCompile(`(etcdserver: (no leader|leader changed|request timed out(, possibly due to previous leader failure)?)|there is no connection available)("|$)`),
		Reason: "no Primary just then: the caller is told that it failed, and tries again"},
}

// explainedAPIRestart are errors of a kube-apiserver that stops or starts.
var explainedAPIRestart = []harness.Explained{
	{Pattern: regexp.MustCompile(`no API server IP addresses were listed in storage`), Reason: "the only one goes: it keeps its endpoint rather than leave none"},
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await polls done until it returns true. An error from done, or a timeout, fails the test.
func await(t testing.TB, what string, done func(context.Context) (bool, error)) {
	t.Helper()
	ctx, cancel := proc.WithTimeout(t.Context(), patience)
	defer cancel()
	for {
		ok, err := done(ctx)
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		if ok {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("%s: not within %s", what, patience)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// namespace creates a namespace for one test.
func (c *controlPlane) namespace(t *testing.T, name string) string {
	t.Helper()
	_, err := c.client.CoreV1().Namespaces().Create(t.Context(), namespaceNamed(name), metav1.CreateOptions{})
	check(t, err)
	return name
}
