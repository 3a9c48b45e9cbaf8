package historycmd_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/ctl"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
	"github.com/netsy-io/netsy/pkg/history/undo"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/kube/kubetest"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

// In quorum mode the writes of this test reach the bucket only when the nodes stop.
func TestLookingBack(t *testing.T) {
	l := ctltest.NewLiveLab(t, 3, etcdapi.ProfileKubernetes)
	ctltest.Eventually(t, t.Context(), "quorum mode", func() error {
		c, err := registry.New(l.Cluster.Store(), "dev-cluster").Cluster(t.Context())
		if err == nil && c.Durability.Mode != registry.ModeQuorum {
			err = fmt.Errorf("the mode is %v", c.Durability.Mode)
		}
		return err
	})
	const settings, secret, odd = "/registry/configmaps/shop/settings", "/registry/secrets/shop/db", "/app/\x1b[2J\t\xff"
	entry := func(kind, value, manager string) string {
		data := slices.Concat(kubetest.Field(1, "colour"), kubetest.Field(2, value))
		return kubetest.Object{Kind: kind, UID: "u1", Spec: data, Managers: []kubetest.Manager{{Name: manager}}}.Protobuf()
	}
	l.Write(secret, entry("Secret", "hunter2", "helm"))
	first := l.Write(settings, entry("ConfigMap", "red", "helm"))
	between := time.Now().Format(time.RFC3339Nano)
	l.Write(settings, entry("ConfigMap", "blue", "kubectl-edit"))
	l.Write(settings, "")
	l.Write(odd, "line\n\x07bell")

	look := func() {
		l.Says(l.Run("history", settings), "configmaps shop/settings", "created", "helm", "kubectl-edit", `data.colour: "red" → "blue"`, "deleted")
		l.Says(l.Run("get", "--at", between, settings), "data colour:  red", "u1")
		l.Fails("was deleted in revision", "get", settings)
		diff := l.Run("diff", "--since", first)
		l.Says(diff, "1 created, 0 changed, 1 deleted", `/app/\x1b[2J\t\xff`)
		du, value := l.Run("du", "--details"), l.Run("get", odd)
		l.Says(du, "in 2 keys", "2 old versions", "secrets", "shop")
		l.Says(l.Run("history", "never\twritten"), `never\twritten`)
		if all := diff + du + value + l.Run("history", odd); strings.ContainsAny(all, "\x1b\x07\t") {
			t.Errorf("a key or value reaches the terminal unescaped:\n%q", all)
		}
	}
	look()
	if raw := l.Run("get", "--raw", odd); raw != "line\n\x07bell" {
		t.Errorf("--raw prints %q", raw)
	}
	for _, args := range [][]string{{"history"}, {"history", "-o", "json"}, {"get"}, {"get", "-o", "yaml"}} {
		if out := l.Run(args[0], append(args[1:], secret)...); strings.Contains(out, "hunter2") || !strings.Contains(out, "hidden") {
			t.Errorf("%q shows a Secret:\n%s", args, out)
		}
		l.Says(l.Run(args[0], append(args[1:], "--show-secrets", secret)...), "hunter2")
	}
	l.Fails("--show-secrets", "get", "--raw", secret)
	l.Says(l.Run("diff", "--since", "3d ago"), "2 created, 0 changed, 0 deleted between revision 1")
	l.Fails("is before the cluster began: you can go back as far as revision 1 (", "get", "--at", "3d ago", settings)

	withCertificate := l.Flags
	l.Flags = l.Flags[:2]
	out, warning, err := l.Try("history", settings)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out, "deleted") { // unless a starved machine has made the Primary upload early
		l.Says(warning, "last seconds")
	}
	if _, _, err := l.Try("get", "--at", first, settings); err != nil {
		l.Says(err.Error(), "asking the nodes")
	}
	l.Flags = withCertificate
	if err := l.Cluster.Close(); err != nil {
		t.Fatal(err)
	}
	look()
	l.Fails("needs a running cluster", "undo", "--prefix", "/", "--at", first)
}

// meanwhile runs a function when a command waits for its confirmation, and then confirms.
type meanwhile func()

func (m meanwhile) Read(b []byte) (int, error) {
	m()
	return copy(b, "dev-cluster\n"), nil
}

func TestUndoTenant(t *testing.T) {
	for _, profile := range []etcdapi.Profile{etcdapi.ProfileKubernetes, etcdapi.ProfileEtcd} {
		t.Run(string(profile), func(t *testing.T) {
			l := ctltest.NewLiveLab(t, 1, profile)
			good := l.WriteAll(map[string]string{"/a/lost": "1", "/a/events/x/y": "2", "/a/changed": "3", "/a/same": "4", "/b/lost": "5"})
			l.WriteAll(map[string]string{"/a/lost": "", "/a/events/x/y": "", "/a/changed": "33", "/a/new": "6", "/b/lost": ""})
			broken := l.All()
			to := []string{"--prefix", "/a/", "--at", good}

			l.Says(l.Run("undo", append(to, "--dry-run")...), "2 to create, 0 to overwrite, 0 to delete; 1 unchanged, 2 left out", "--overwrite", "--delete-new")
			l.Fails("not confirmed", "undo", to...)
			l.Fails("had no keys", "undo", "--prefix", "/typo/", "--at", good)
			l.Has(broken)

			l.Input = meanwhile(func() { l.Write("/a/lost", "theirs") })
			l.Fails("1 key could not be written", "undo", to...)
			l.Has(map[string]string{"/a/lost": "theirs", "/a/events/x/y": "2", "/a/changed": "33", "/a/same": "4", "/a/new": "6"})
			l.Says(l.Run("undo", to...), "nothing to do")

			before := l.All()
			out := l.Run("undo", append(to, "--overwrite", "--delete-new", "--yes")...)
			restored := map[string]string{"/a/lost": "1", "/a/events/x/y": "2", "/a/changed": "3", "/a/same": "4"}
			l.Has(restored)
			l.Says(l.Run("undo", append(to, "--overwrite", "--delete-new")...), "4 unchanged", "nothing to do")
			l.TakeBack(out)
			l.Has(before)

			file := filepath.Join(t.TempDir(), "a.netsy")
			l.Run("export keys", "--prefix", "/a/", "--at", good, "--out", file)
			l.Fails("already exists", "export keys", "--prefix", "/a/", "--out", file)
			other := ctltest.NewLiveLab(t, 1, profile)
			other.Write("/c/theirs", "7")
			out = other.Run("import keys", "--yes", file)
			restored["/c/theirs"] = "7"
			other.Has(restored)
			other.Fails("limit it with --prefix", "import keys", "--delete-new", file)
			other.TakeBack(out)
			whole, _ := os.ReadFile(file)
			if err := os.WriteFile(file, whole[:len(whole)-3], 0o600); err != nil {
				t.Fatal(err)
			}
			other.Fails("damaged", "import keys", "--yes", file)
			other.Has(map[string]string{"/c/theirs": "7"})
		})
	}
}

// A large deletion is one packed record on a node's disk, and a compaction removes the old values from there.
func TestUndoLargeDeletion(t *testing.T) {
	l := ctltest.NewLiveLab(t, 2, etcdapi.ProfileEtcd)
	values := map[string]string{}
	var puts []*pb.RequestOp
	for i := range rangedel.Large {
		key, value := fmt.Sprint("/k/", i), fmt.Sprint(i)
		values[key] = value
		puts = append(puts, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: []byte(value)}}})
	}
	var good string
	for ops := range slices.Chunk(puts, 128) {
		resp, err := l.KV.Txn(t.Context(), &pb.TxnRequest{Success: ops})
		if err != nil {
			t.Fatal(err)
		}
		good = fmt.Sprint(resp.Header.Revision)
	}
	resp, err := l.KV.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("/k/"), RangeEnd: []byte("/k0")})
	if err == nil {
		_, err = l.KV.Compact(t.Context(), &pb.CompactionRequest{Revision: resp.Header.Revision})
	}
	if err != nil {
		t.Fatal(err)
	}
	l.Says(l.Run("diff", "--since", good, "--limit", "1"), "4096 deleted", "and 4095 more")
	l.Run("undo", "--prefix", "/k/", "--at", good, "--yes", "--limit", "1")
	l.Has(values)
	l.Says(l.Run("undo", "--prefix", "/k/"), "/k/0 and 4095 more", "4096 unchanged")
}

func TestUndoNamespace(t *testing.T) {
	l := ctltest.NewLiveLab(t, 1, etcdapi.ProfileKubernetes)
	type object = kubetest.Object
	ownedBy := func(kind, uid string) []kube.Owner {
		return []kube.Owner{{Kind: kind, Name: "web", UID: uid, Controller: true}}
	}
	service := func(uid, ip string) string {
		return object{Kind: "Service", UID: uid, Spec: kubetest.Field(3, ip)}.Protobuf()
	}
	const namespace, widget = "/one/namespaces/shop", "/one/example.com/widgets/shop/w"
	const definition = "/one/apiextensions.k8s.io/customresourcedefinitions/widgets.example.com"
	back := []string{definition, namespace, "/one/configmaps/shop/orphan", "/one/persistentvolumeclaims/shop/data", widget,
		"/one/deployments/shop/web", "/one/services/specs/shop/web", "/one/replicasets/shop/web", "/one/secrets/shop/db"}
	values := map[string]string{
		definition: object{Kind: "CustomResourceDefinition", UID: "crd"}.JSON(),
		namespace:  object{Kind: "Namespace", UID: "ns"}.Protobuf(),
		widget:     object{Kind: "Widget", UID: "w"}.JSON(),

		"/one/configmaps/shop/orphan":           object{Kind: "ConfigMap", UID: "c", Owners: ownedBy("Node", "gone")}.Protobuf(),
		"/one/persistentvolumeclaims/shop/data": object{Kind: "PersistentVolumeClaim", UID: "pvc", Spec: kubetest.Field(3, "pv-1")}.Protobuf(),
		"/one/deployments/shop/web":             object{Kind: "Deployment", UID: "d"}.Protobuf(),
		"/one/replicasets/shop/web":             object{Kind: "ReplicaSet", UID: "rs", Owners: ownedBy("Deployment", "d")}.Protobuf(),
		"/one/services/specs/shop/web":          service("s1", "10.0.0.1"),
		"/one/secrets/shop/db":                  "k8s:enc:aescbc:v1:key1:...",

		"/one/services/specs/shop/taken": service("s2", "10.0.0.2"),
		"/one/pods/shop/web-1":           object{Kind: "Pod", UID: "p", Owners: ownedBy("ReplicaSet", "rs")}.Protobuf(),
		"/one/events/shop/e":             object{Kind: "Event", UID: "e"}.Protobuf(),
		"/one/leases/shop/l":             object{Kind: "Lease", UID: "l"}.Protobuf(),
		"/one/configmaps/bank/shop":      object{Kind: "ConfigMap", UID: "b"}.Protobuf(),
		"/one/apiextensions.k8s.io/customresourcedefinitions/gadgets.example.com": object{Kind: "CustomResourceDefinition", UID: "g"}.JSON(),
	}
	l.WriteAll(values)
	l.Write(widget, object{Kind: "Widget", UID: "w", Deleting: true}.JSON())
	l.Write(namespace, object{Kind: "Namespace", UID: "ns", Deleting: true}.Protobuf())
	halfway := l.Write("/one/deployments/shop/web", "")
	to := []string{"--namespace", "shop", "--at", halfway}
	l.Fails("still terminating", "undo", append(to, "--yes")...)

	for key := range values {
		l.Write(key, "")
	}
	l.Write("/one/services/specs/bank/new", service("s3", "10.0.0.2"))
	deleted := l.All()
	var plan struct{ Steps []undo.Step }
	l.JSON(&plan, "undo", append(to, "--dry-run")...)
	var keys []string
	for _, s := range plan.Steps {
		keys = append(keys, s.Key)
	}
	if !slices.Equal(keys, back) {
		t.Errorf("the plan is\n%q, want\n%q", keys, back)
	}
	out := l.Run("undo", append(to, "--yes", "--watch-for", "1ms")...)
	l.Says(out, "just before that began", "address 10.0.0.2 now belongs to", `volume "pv-1" was deleted`, `its owner, Node "web"`, "4 left out")
	want := maps.Clone(deleted)
	for _, key := range back {
		want[key] = values[key]
	}
	l.Has(want)
	l.TakeBack(out)
	l.Has(deleted)

	l.Write("/two/namespaces/shop", values[namespace])
	both := l.Write(namespace, values[namespace])
	l.Fails("choose one with --prefix", "undo", "--namespace", "shop", "--at", both)
}

// An object's deletion began so long ago that the newest snapshot has only the version with the deletionTimestamp.
func TestUndoLongDeletion(t *testing.T) {
	l := ctltest.NewLiveLab(t, 1, etcdapi.ProfileKubernetes)
	const key = "/registry/clusterroles/stuck"
	intact := kubetest.Object{Kind: "ClusterRole", UID: "1"}.Protobuf()
	l.Write(key, intact)
	l.Write(key, kubetest.Object{Kind: "ClusterRole", UID: "1", Deleting: true}.Protobuf())
	l.Write("/other", "1")
	stuck := l.Write("/other", "2")
	st := snapshot.New(l.Cluster.Store(), snapshot.Options{})
	d, _, err := st.Merge(t.Context(), objectlog.New(l.Cluster.Store(), objectlog.Options{}), snapshot.MergeOptions{Compaction: 1000})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if _, err := st.Publish(t.Context(), d, nil); err != nil {
		t.Fatal(err)
	}
	l.Write(key, "")
	l.Run("undo", "--prefix", "/registry/", "--at", stuck, "--yes", "--watch-for", "0")
	l.Has(map[string]string{key: intact, "/other": "2"})
}

// Only the pin still covers the requested moment.
func TestDiffSincePin(t *testing.T) {
	k := ctltest.NewBucket(t)
	ctltest.MustRun(t, "pin", "add", "--config", k.Config, "--at", "6", "before")
	for _, key := range []string{objectlog.SnapshotKey(7), objectlog.ChunkKey(9)} {
		if err := os.Remove(filepath.Join(k.Dir, key)); err != nil {
			t.Fatal(err)
		}
	}
	if out := ctltest.MustRun(t, "diff", "--config", k.Config, "--since", "before"); !strings.Contains(out, "between revision 6") {
		t.Errorf("want the diff to begin at the pin's revision 6, got\n%s", out)
	}
}

func TestPastWrongUse(t *testing.T) {
	config := ctltest.NewBucket(t).Config
	for _, args := range [][]string{
		{"history"}, {"history", ""}, {"history", "_netsy/auth/x"}, {"history", "--limit", "-1", "a"}, {"get", "--at", "10m", "a"},
		{"get", "--raw", "-o", "json", "a"}, {"diff"}, {"diff", "--since", "now"}, {"du", "--depth", "0"}, {"du", "--namespace", "a/b"},
		{"undo", "--at", "1m ago"}, {"undo", "--prefix", ""}, {"undo", "--prefix", "/a", "--namespace", "", "--at", "3"},
		{"undo", "--prefix", "/a", "--at", "0"}, {"undo", "/a", "--delete-new"}, {"undo", "/a", "--at", "3", "--deletion", "4"},
		{"undo", "/a", "--deletion", "5-4"}, {"undo", "/a", "--take-back", "4"}, {"undo", "--take-back", "4,3"}, {"undo", "--since", "now"},
	} {
		if _, err := ctltest.Run(t, slices.Concat(args[:1], []string{"--config", config}, args[1:])...); ctl.ExitStatus(err) != ctltest.ExitInconclusive {
			t.Errorf("%q: got the error %v, want exit status 2", args, err)
		}
	}
}
