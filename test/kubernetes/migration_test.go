package kubernetes_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/kubernetes/harness"
)

// TestMigration migrates Kubernetes from etcd to Netsy, following docs/from-etcd/cut-over.md. Clients must see only an outage of
// kube-apiserver.
func TestMigration(t *testing.T) {
	if target != harness.TargetNetsy {
		t.Skip("it moves to Netsy")
	}

	old := startOn(t, harness.TargetEtcd)
	ns := old.namespace(t, "moved")
	maps := old.client.CoreV1().ConfigMaps(ns)
	for i := range 30 {
		_, err := maps.Create(t.Context(), configMap(fmt.Sprintf("map-%02d", i), "first"), metav1.CreateOptions{})
		check(t, err)
	}
	_, err := old.client.CoreV1().Events(ns).Create(t.Context(), event("short", ns), metav1.CreateOptions{})
	check(t, err)
	before, err := maps.List(t.Context(), metav1.ListOptions{})
	check(t, err)
	page, err := maps.List(t.Context(), metav1.ListOptions{Limit: 10})
	check(t, err)
	for i := range 10 {
		_, err := maps.Update(t.Context(), configMap(fmt.Sprintf("map-%02d", i), "second"), metav1.UpdateOptions{})
		check(t, err)
		check(t, maps.Delete(t.Context(), fmt.Sprintf("map-%02d", 10+i), metav1.DeleteOptions{}))
	}
	last, err := maps.List(t.Context(), metav1.ListOptions{})
	check(t, err)
	old.api.Stop()
	keys, revision := everyKey(t, old.store)
	file := save(t, old.store)
	old.store.Stop()

	moved := prepareOn(t, harness.TargetNetsy)
	moved.store.Netsy.Ctl("import", "etcd", "--keep-revisions", "--snapshot", file)
	moved.store.Start()
	moved.store.Nodes[0].AwaitReady()
	got, now := everyKey(t, moved.store)
	if !reflect.DeepEqual(got, keys) || now <= revision {
		t.Errorf("%d keys at revision %d became %d keys at %d, or they differ", len(keys), revision, len(got), now)
	}
	moved.startAPI(t)
	maps = moved.client.CoreV1().ConfigMaps(ns)
	t.Run("objects", func(t *testing.T) {
		all, err := maps.List(t.Context(), metav1.ListOptions{})
		check(t, err)
		sameMaps(t, all.Items, last.Items)
	})
	t.Run("history", func(t *testing.T) {
		all, err := maps.List(t.Context(), metav1.ListOptions{ResourceVersion: before.ResourceVersion, ResourceVersionMatch: metav1.ResourceVersionMatchExact})
		check(t, err)
		sameMaps(t, all.Items, before.Items)
		rest, err := maps.List(t.Context(), metav1.ListOptions{Continue: page.Continue})
		check(t, err)
		sameMaps(t, append(page.Items, rest.Items...), before.Items)
	})
	t.Run("watch", func(t *testing.T) { moved.testWatchGoesOn(t, ns, before.ResourceVersion, last) })
	t.Run("writes", func(t *testing.T) { moved.testWritesGoOn(t, ns, before, last) })
	t.Run("events expire", func(t *testing.T) {
		await(t, "the event goes with its lease", func(ctx context.Context) (bool, error) {
			_, err := moved.client.CoreV1().Events(ns).Get(ctx, "short", metav1.GetOptions{})
			if apierrors.IsNotFound(err) {
				return true, nil
			}
			return false, err
		})
	})
}

// TestMigrationFromOthers imports from older releases of etcd, and from kine on each of its databases.
func TestMigrationFromOthers(t *testing.T) {
	testutil.Long(t)
	for _, from := range []string{harness.TargetEtcd35, harness.TargetEtcd36, harness.TargetKine, harness.TargetKinePostgreSQL, harness.TargetKineMariaDB} {
		t.Run(from, func(t *testing.T) { testLiveMigration(t, from) })
	}
}

func testLiveMigration(t *testing.T, from string) {
	if target != harness.TargetNetsy {
		t.Skip("it moves to Netsy")
	}
	old := startOn(t, from)
	ns := old.namespace(t, "moved")
	maps := old.client.CoreV1().ConfigMaps(ns)
	for i := range 30 {
		_, err := maps.Create(t.Context(), configMap(fmt.Sprintf("map-%02d", i), "first"), metav1.CreateOptions{})
		check(t, err)
	}
	before, err := maps.List(t.Context(), metav1.ListOptions{})
	check(t, err)
	for i := range 10 {
		_, err := maps.Update(t.Context(), configMap(fmt.Sprintf("map-%02d", i), "second"), metav1.UpdateOptions{})
		check(t, err)
		check(t, maps.Delete(t.Context(), fmt.Sprintf("map-%02d", 10+i), metav1.DeleteOptions{}))
	}
	last, err := maps.List(t.Context(), metav1.ListOptions{})
	check(t, err)
	old.api.Stop()
	putLeased(t, old.store, "/registry/lasting", 3600)
	keys, revision := everyKey(t, old.store)

	moved := prepareOn(t, harness.TargetNetsy)
	moved.store.Netsy.Ctl("import", "etcd", "--keep-revisions", "--from", old.store.Endpoints[0])
	old.store.Stop()
	moved.store.Start()
	moved.store.Nodes[0].AwaitReady()
	got, next := everyKey(t, moved.store)
	if next <= revision || len(got) > len(keys) || !got["/registry/lasting"].leased {
		t.Errorf("%d keys at revision %d became %d keys at %d, the one with a long lease %+v", len(keys), revision, len(got), next, got["/registry/lasting"])
	}
	for key, want := range keys {
		is, there := got[key]
		want.version = cmp.Or(want.version, is.version) // kine doesn't track versions
		if expired := want.leased && !there; is != want && !expired {
			t.Errorf("%s is %+v, and was %+v", key, is, want)
		}
	}
	moved.startAPI(t)
	now, err := moved.client.CoreV1().ConfigMaps(ns).List(t.Context(), metav1.ListOptions{})
	check(t, err)
	sameMaps(t, now.Items, last.Items)
	t.Run("watch", func(t *testing.T) { moved.testWatchGoesOn(t, ns, before.ResourceVersion, last) })
	t.Run("writes", func(t *testing.T) { moved.testWritesGoOn(t, ns, before, last) })
}

func prepareOn(t *testing.T, target string) *controlPlane {
	t.Helper()
	store := harness.NewStore(harness.CleanUpLast(t), target, "etcd", oneNode)
	return prepare(t, store, harness.Options{EventTTL: eventTTL}, slices.Concat(explainedShortLife, explainedAPIRestart)...)
}

func startOn(t *testing.T, target string) *controlPlane {
	t.Helper()
	c := prepareOn(t, target)
	c.store.Start()
	c.startAPI(t)
	return c
}

// explainedShortLife are errors of a kube-apiserver that is stopped seconds after its start.
var explainedShortLife = []harness.Explained{
	{Pattern: regexp.MustCompile(`Unable to remove (peer endpoint leases|endpoints from kubernetes service): StorageError: key not found`),
		Reason: "it announces itself some five seconds after its start, and takes that back when it stops"},
}

func event(name, namespace string) *corev1.Event {
	return &corev1.Event{
		ObjectMeta:     metav1.ObjectMeta{Name: name},
		InvolvedObject: corev1.ObjectReference{Kind: "Namespace", Name: namespace, Namespace: namespace},
	}
}

// stored is a key's state without its lease id, which the migration changes.
type stored struct {
	value                string
	create, mod, version int64
	leased               bool
}

func everyKey(t *testing.T, s *harness.Store) (map[string]stored, int64) {
	t.Helper()
	ctx, cancel := proc.WithTimeout(t.Context(), patience)
	defer cancel()
	resp, err := s.Client(s.Endpoints...).Get(ctx, "/registry/", clientv3.WithPrefix())
	check(t, err)
	keys := map[string]stored{}
	for _, kv := range resp.Kvs {
		keys[string(kv.Key)] = stored{string(kv.Value), kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease != 0}
	}
	return keys, resp.Header.Revision
}

// putLeased creates a key as kube-apiserver creates an event, which is the only form that kine supports.
func putLeased(t *testing.T, s *harness.Store, key string, seconds int64) {
	t.Helper()
	c := s.Client(s.Endpoints...)
	lease, err := c.Grant(t.Context(), seconds)
	check(t, err)
	_, err = c.Txn(t.Context()).If(clientv3.Compare(clientv3.ModRevision(key), "=", 0)).Then(clientv3.OpPut(key, "1", clientv3.WithLease(lease.ID))).Commit()
	check(t, err)
}

// save does what `etcdctl snapshot save` does; the server sends the hash.
func save(t *testing.T, s *harness.Store) string {
	t.Helper()
	r, err := s.Client(s.Endpoints...).Snapshot(t.Context())
	check(t, err)
	defer r.Close()
	b, err := io.ReadAll(r)
	check(t, err)
	path := filepath.Join(t.TempDir(), "etcd.db")
	check(t, os.WriteFile(path, b, 0o600))
	return path
}

// sameMaps compares ConfigMaps, including their resourceVersions.
func sameMaps(t *testing.T, got, want []corev1.ConfigMap) {
	t.Helper()
	if len(got) != len(want) {
		t.Errorf("%d objects, want %d", len(got), len(want))
		return
	}
	for i := range want {
		if !reflect.DeepEqual(got[i], want[i]) {
			t.Errorf("got %+v\nwant %+v", got[i], want[i])
		}
	}
}

// testWatchGoesOn watches from resourceVersions issued by the old kube-apiserver. On any store, the new one lacks
// events from before its start and may reject the watch. The client then lists again, and watches from there.
func (c *controlPlane) testWatchGoesOn(t *testing.T, ns, before string, last *corev1.ConfigMapList) {
	ctx, cancel := proc.WithTimeout(t.Context(), patience)
	defer cancel()
	maps := c.client.CoreV1().ConfigMaps(ns)
	for _, rv := range []string{before, last.ResourceVersion} {
		w, err := maps.Watch(ctx, metav1.ListOptions{ResourceVersion: rv})
		if apierrors.IsResourceExpired(err) || apierrors.IsGone(err) {
			t.Logf("a watch from %s: %v", rv, err)
			continue
		}
		check(t, err)
		if rv == last.ResourceVersion {
			_, err := maps.Create(ctx, configMap("after-"+rv, ""), metav1.CreateOptions{})
			check(t, err)
		}
		ev := <-w.ResultChan()
		w.Stop()
		if status, ok := ev.Object.(*metav1.Status); ok && status.Reason == metav1.StatusReasonExpired {
			t.Logf("a watch from %s: %s", rv, status.Message)
			continue
		}
		m, ok := ev.Object.(*corev1.ConfigMap)
		if !ok || number(t, m.ResourceVersion) <= number(t, rv) {
			t.Errorf("a watch from %s begins with %+v", rv, ev)
		}
	}
	_, err := maps.List(ctx, metav1.ListOptions{ResourceVersion: last.ResourceVersion})
	check(t, err)
	now, err := maps.List(ctx, metav1.ListOptions{}) // the list above may come from a cache that lacks the last write
	check(t, err)
	w, err := maps.Watch(ctx, metav1.ListOptions{ResourceVersion: now.ResourceVersion})
	check(t, err)
	defer w.Stop()
	made, err := maps.Create(ctx, configMap("watched", ""), metav1.CreateOptions{})
	check(t, err)
	if m, ok := (<-w.ResultChan()).Object.(*corev1.ConfigMap); !ok || m.ResourceVersion != made.ResourceVersion {
		t.Errorf("saw %+v of %+v", m, made)
	}
}

// testWritesGoOn updates objects as they were read from the old kube-apiserver.
func (c *controlPlane) testWritesGoOn(t *testing.T, ns string, before, last *corev1.ConfigMapList) {
	maps := c.client.CoreV1().ConfigMaps(ns)
	if _, err := maps.Update(t.Context(), &before.Items[0], metav1.UpdateOptions{}); !apierrors.IsConflict(err) {
		t.Errorf("an update of an old version: %v", err)
	}
	m := last.Items[0].DeepCopy()
	m.Data["value"] = "third"
	m, err := maps.Update(t.Context(), m, metav1.UpdateOptions{})
	check(t, err)
	if number(t, m.ResourceVersion) <= number(t, last.ResourceVersion) {
		t.Errorf("resourceVersion %s after %s", m.ResourceVersion, last.ResourceVersion)
	}
	version := last.Items[1].ResourceVersion
	check(t, maps.Delete(t.Context(), last.Items[1].Name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{ResourceVersion: &version}}))
}

func number(t *testing.T, resourceVersion string) int64 {
	t.Helper()
	n, err := strconv.ParseInt(resourceVersion, 10, 64)
	check(t, err)
	return n
}
