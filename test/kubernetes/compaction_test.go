package kubernetes_test

import (
	"context"
	"strconv"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/netsy-io/netsy/test/kubernetes/harness"
)

// selfCompacting is a Netsy that compacts long before a kube-apiserver with default flags would.
var selfCompacting = harness.Shape{Nodes: 1, Electors: 1, Compaction: compactionInterval}

func onlyOnNetsy(t *testing.T) {
	t.Helper()
	if target != harness.TargetNetsy {
		t.Skip("tests what only Netsy does")
	}
}

// TestDefaultFlags checks that kube-apiserver's cache learns of Netsy's automatic compactions.
func TestDefaultFlags(t *testing.T) {
	onlyOnNetsy(t)
	t.Parallel() // it mostly waits for a compaction
	for _, profile := range []string{"kubernetes", "etcd"} {
		t.Run(profile, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, selfCompacting, profile, harness.Options{EventTTL: eventTTL, CompactionInterval: harness.DefaultInterval})
			c.testCachedListExpires(t)
		})
	}
}

// testCachedListExpires asks for the second page of a list until its revision is compacted. It changes no object of
// that kind meanwhile, so the cache has no reason of its own to forget the revision.
func (c *controlPlane) testCachedListExpires(t *testing.T) {
	maps := c.client.CoreV1().ConfigMaps(c.namespace(t, "cached"))
	for i := range 2 {
		_, err := maps.Create(t.Context(), configMap(strconv.Itoa(i), ""), metav1.CreateOptions{})
		check(t, err)
	}
	first, err := maps.List(t.Context(), metav1.ListOptions{Limit: 1})
	check(t, err)
	awaitExpired(t, func(ctx context.Context) error {
		_, err := maps.List(ctx, metav1.ListOptions{Limit: 1, Continue: first.Continue})
		return err
	})
}

// TestCompactionLeftToNetsy sets --etcd-compaction-interval=0. kube-apiserver then never checks for compactions, on any
// store, so only lists that bypass its cache expire.
func TestCompactionLeftToNetsy(t *testing.T) {
	onlyOnNetsy(t)
	t.Parallel() // it mostly waits for a compaction
	c := startCluster(t, selfCompacting, "kubernetes", harness.Options{EventTTL: eventTTL})
	uncached := c.client.AppsV1().ControllerRevisions(c.namespace(t, "uncached"))
	for i := range 2 {
		o := &appsv1.ControllerRevision{ObjectMeta: metav1.ObjectMeta{Name: strconv.Itoa(i)}, Data: runtime.RawExtension{Raw: []byte("{}")}}
		_, err := uncached.Create(t.Context(), o, metav1.CreateOptions{})
		check(t, err)
	}
	first, err := uncached.List(t.Context(), metav1.ListOptions{Limit: 1})
	check(t, err)
	awaitExpired(t, func(ctx context.Context) error {
		_, err := uncached.List(ctx, metav1.ListOptions{Limit: 1, Continue: first.Continue})
		return err
	})
}

// awaitExpired waits until list returns 410. kube-apiserver's own leases keep the revision advancing.
func awaitExpired(t *testing.T, list func(context.Context) error) {
	t.Helper()
	await(t, "the continue token expires", func(ctx context.Context) (bool, error) {
		if err := list(ctx); !apierrors.IsResourceExpired(err) {
			return false, err
		}
		return true, nil
	})
}
