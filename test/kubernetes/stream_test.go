package kubernetes_test

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/netsy-io/netsy/test/kubernetes/harness"
)

// testStreamedLists lists uncached objects, with and without pagination. Since 1.37, kube-apiserver uses KV.RangeStream
// for this, but silently falls back to KV.Range, so the test checks the store's metrics.
func (c *controlPlane) testStreamedLists(t *testing.T) {
	revisions := c.client.AppsV1().ControllerRevisions(c.namespace(t, "streamed"))
	for i := range 5 {
		_, err := revisions.Create(t.Context(), &appsv1.ControllerRevision{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("revision-", i)}, Data: runtime.RawExtension{Raw: []byte("{}")},
		}, metav1.CreateOptions{})
		check(t, err)
	}
	lists, before := 0, c.streams(t)
	for _, limit := range []int64{2, 0} {
		var names []string
		for o, more := (metav1.ListOptions{Limit: limit}), true; more; lists++ {
			page, err := revisions.List(t.Context(), o)
			check(t, err)
			for _, r := range page.Items {
				names = append(names, r.Name)
			}
			o.Continue, more = page.Continue, page.Continue != ""
		}
		if got, want := fmt.Sprint(names), "[revision-0 revision-1 revision-2 revision-3 revision-4]"; got != want {
			t.Errorf("in pages of %d: got %s, want %s", limit, got, want)
		}
	}
	streamed := int(c.streams(t) - before) // and perhaps some of kube-apiserver's own
	if harness.Release == "1.34" && streamed != 0 || harness.Release != "1.34" && streamed < lists {
		t.Errorf("%d lists were streamed, of %d", streamed, lists)
	}
}

// streams returns how many lists the store has sent in streams.
func (c *controlPlane) streams(t *testing.T) (n float64) {
	t.Helper()
	for _, m := range c.store.Nodes {
		text, err := m.Metrics(t.Context())
		check(t, err)
		n += sum(text, "grpc_server_handled_total", `grpc_code="OK",grpc_method="RangeStream"`)
	}
	return n
}
