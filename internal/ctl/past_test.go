package ctl

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/internal/base/testutil"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/history/undo"
	"github.com/netsy-io/netsy/internal/kv/kube"
	"github.com/netsy-io/netsy/internal/kv/kube/kubetest"
	"github.com/netsy-io/netsy/internal/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/devcluster"
	"github.com/netsy-io/netsy/pkg/etcdapi"
)

// pastLab is a real cluster for testing the history commands.
type pastLab struct {
	t     *testing.T
	c     *devcluster.Cluster
	kv    pb.KVClient
	flags []string
	input io.Reader // stdin of the next command
}

func newPastLab(t *testing.T, nodes int, profile etcdapi.Profile) *pastLab {
	testutil.RealTime(t)
	dir := t.TempDir()
	c, err := devcluster.Start(t.Context(), devcluster.Options{Dir: dir, Nodes: nodes, Profile: profile})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	admin := c.AdminFiles()
	return &pastLab{t: t, c: c, kv: kv(t, c, 0), flags: []string{
		"--config", configNamed(t, "dev-cluster", filepath.Join(dir, "objects")), "--tls-ca", admin.CA, "--tls-cert", admin.Cert, "--tls-key", admin.Key,
	}}
}

// write puts a value, or deletes the key if the value is empty. It returns the revision.
func (l *pastLab) write(key, value string) string {
	l.t.Helper()
	op := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: []byte(value)}}}
	if value == "" {
		op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(key)}}
	}
	resp, err := l.kv.Txn(l.t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{op}})
	if err != nil {
		l.t.Fatal(err)
	}
	return fmt.Sprint(resp.Header.Revision)
}

func (l *pastLab) writeAll(values map[string]string) (revision string) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		revision = l.write(key, values[key])
	}
	return revision
}

func (l *pastLab) all() map[string]string {
	l.t.Helper()
	resp, err := l.kv.Range(l.t.Context(), &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	if err != nil {
		l.t.Fatal(err)
	}
	all := map[string]string{}
	for _, kv := range resp.Kvs {
		all[string(kv.Key)] = string(kv.Value)
	}
	return all
}

func (l *pastLab) has(want map[string]string) {
	l.t.Helper()
	if got := l.all(); !maps.Equal(got, want) {
		l.t.Fatalf("the cluster has\n%q, want\n%q", got, want)
	}
}

// try runs a command of one or two words, and returns its output and its standard error.
func (l *pastLab) try(command string, args ...string) (string, string, error) {
	var stdout, stderr bytes.Buffer
	app := App()
	app.Reader, app.Writer, app.ErrWriter = l.input, &stdout, &stderr
	if l.input = nil; app.Reader == nil {
		app.Reader = strings.NewReader("")
	}
	err := app.RunContext(context.Background(), slices.Concat([]string{"netsyctl"}, strings.Fields(command), l.flags, args))
	return stdout.String(), stderr.String(), err
}

func (l *pastLab) run(command string, args ...string) string {
	l.t.Helper()
	out, _, err := l.try(command, args...)
	if err != nil {
		l.t.Fatalf("%s %q: %v\n%s", command, args, err, out)
	}
	return out
}

func (l *pastLab) json(into any, command string, args ...string) {
	l.t.Helper()
	out, _, err := l.try(command, append([]string{"-o", "json"}, args...)...)
	if err != nil || json.Unmarshal([]byte(out), into) != nil {
		l.t.Fatalf("%s %q: %v\n%s", command, args, err, out)
	}
}

func (l *pastLab) says(out string, parts ...string) {
	l.t.Helper()
	for _, part := range parts {
		if !strings.Contains(out, part) {
			l.t.Errorf("%q is missing in\n%s", part, out)
		}
	}
}

func (l *pastLab) fails(says, command string, args ...string) {
	l.t.Helper()
	if out, _, err := l.try(command, args...); err == nil || !strings.Contains(err.Error(), says) {
		l.t.Fatalf("%s %q: %v, want %q\n%s", command, args, err, says, out)
	}
}

// takeBack runs the take-back command printed by an undo or an import.
func (l *pastLab) takeBack(out string) {
	l.t.Helper()
	_, line, _ := strings.Cut(out, "To take this back: netsyctl undo ")
	l.run("undo", append(strings.Fields(line), "--yes")...)
}

// In quorum mode the writes of this test reach the bucket only when the nodes stop.
func TestLookingBack(t *testing.T) {
	l := newPastLab(t, 3, etcdapi.ProfileKubernetes)
	eventually(t, t.Context(), "quorum mode", func() error {
		c, err := registry.New(l.c.Store(), "dev-cluster").Cluster(t.Context())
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
	l.write(secret, entry("Secret", "hunter2", "helm"))
	first := l.write(settings, entry("ConfigMap", "red", "helm"))
	between := time.Now().Format(time.RFC3339Nano)
	l.write(settings, entry("ConfigMap", "blue", "kubectl-edit"))
	l.write(settings, "")
	l.write(odd, "line\n\x07bell")

	look := func() {
		l.says(l.run("history", settings), "configmaps shop/settings", "created", "helm", "kubectl-edit", `data.colour: "red" → "blue"`, "deleted")
		l.says(l.run("get", "--at", between, settings), "data colour:  red", "u1")
		l.fails("was deleted in revision", "get", settings)
		diff := l.run("diff", "--since", first)
		l.says(diff, "1 created, 0 changed, 1 deleted", `/app/\x1b[2J\t\xff`)
		du, value := l.run("du"), l.run("get", odd)
		l.says(du, "in 2 keys", "2 old versions", "secrets", "shop")
		if all := diff + du + value + l.run("history", odd); strings.ContainsAny(all, "\x1b\x07\t") {
			t.Errorf("a key or value reaches the terminal unescaped:\n%q", all)
		}
	}
	look()
	if raw := l.run("get", "--raw", odd); raw != "line\n\x07bell" {
		t.Errorf("--raw prints %q", raw)
	}
	for _, args := range [][]string{{"history"}, {"history", "-o", "json"}, {"get"}, {"get", "-o", "yaml"}} {
		if out := l.run(args[0], append(args[1:], secret)...); strings.Contains(out, "hunter2") || !strings.Contains(out, "hidden") {
			t.Errorf("%q shows a Secret:\n%s", args, out)
		}
		l.says(l.run(args[0], append(args[1:], "--show-secrets", secret)...), "hunter2")
	}
	l.fails("--show-secrets", "get", "--raw", secret)
	l.says(l.run("diff", "--since", "3d ago"), "2 created, 0 changed, 0 deleted between revision 1")
	l.fails("is before the cluster began: you can go back as far as revision 1 (", "get", "--at", "3d ago", settings)

	withCertificate := l.flags
	l.flags = l.flags[:2]
	out, warning, err := l.try("history", settings)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out, "deleted") { // unless a starved machine has made the Primary upload early
		l.says(warning, "last seconds")
	}
	if _, _, err := l.try("get", "--at", first, settings); err != nil {
		l.says(err.Error(), "asking the nodes")
	}
	l.flags = withCertificate
	if err := l.c.Close(); err != nil {
		t.Fatal(err)
	}
	look()
	l.fails("needs a running cluster", "undo", "--prefix", "/", "--to-revision", first)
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
			l := newPastLab(t, 1, profile)
			good := l.writeAll(map[string]string{"/a/lost": "1", "/a/events/x/y": "2", "/a/changed": "3", "/a/same": "4", "/b/lost": "5"})
			l.writeAll(map[string]string{"/a/lost": "", "/a/events/x/y": "", "/a/changed": "33", "/a/new": "6", "/b/lost": ""})
			broken := l.all()
			to := []string{"--prefix", "/a/", "--to-revision", good}

			l.says(l.run("undo", append(to, "--dry-run")...), "2 to create, 0 to overwrite, 0 to delete; 1 unchanged, 2 left out", "--overwrite", "--delete-new")
			l.fails("not confirmed", "undo", to...)
			l.fails("had no keys", "undo", "--prefix", "/typo/", "--to-revision", good)
			l.has(broken)

			l.input = meanwhile(func() { l.write("/a/lost", "theirs") })
			l.fails("1 key could not be written", "undo", to...)
			l.has(map[string]string{"/a/lost": "theirs", "/a/events/x/y": "2", "/a/changed": "33", "/a/same": "4", "/a/new": "6"})
			l.says(l.run("undo", to...), "nothing to do")

			before := l.all()
			out := l.run("undo", append(to, "--overwrite", "--delete-new", "--yes")...)
			restored := map[string]string{"/a/lost": "1", "/a/events/x/y": "2", "/a/changed": "3", "/a/same": "4"}
			l.has(restored)
			l.says(l.run("undo", append(to, "--overwrite", "--delete-new")...), "4 unchanged", "nothing to do")
			l.takeBack(out)
			l.has(before)

			file := filepath.Join(t.TempDir(), "a.netsy")
			l.run("export keys", "--prefix", "/a/", "--at", good, "--out", file)
			l.fails("already exists", "export keys", "--prefix", "/a/", "--out", file)
			other := newPastLab(t, 1, profile)
			other.write("/c/theirs", "7")
			out = other.run("import keys", "--yes", file)
			restored["/c/theirs"] = "7"
			other.has(restored)
			other.fails("limit it with --prefix", "import keys", "--delete-new", file)
			other.takeBack(out)
			whole, _ := os.ReadFile(file)
			if err := os.WriteFile(file, whole[:len(whole)-3], 0o600); err != nil {
				t.Fatal(err)
			}
			other.fails("damaged", "import keys", "--yes", file)
			other.has(map[string]string{"/c/theirs": "7"})
		})
	}
}

// A large deletion is one packed record on a node's disk, and a compaction removes the old values from there.
func TestUndoLargeDeletion(t *testing.T) {
	l := newPastLab(t, 2, etcdapi.ProfileEtcd)
	values := map[string]string{}
	var puts []*pb.RequestOp
	for i := range rangedel.Large {
		key, value := fmt.Sprint("/k/", i), fmt.Sprint(i)
		values[key] = value
		puts = append(puts, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: []byte(value)}}})
	}
	var good string
	for ops := range slices.Chunk(puts, 128) {
		resp, err := l.kv.Txn(t.Context(), &pb.TxnRequest{Success: ops})
		if err != nil {
			t.Fatal(err)
		}
		good = fmt.Sprint(resp.Header.Revision)
	}
	resp, err := l.kv.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("/k/"), RangeEnd: []byte("/k0")})
	if err == nil {
		_, err = l.kv.Compact(t.Context(), &pb.CompactionRequest{Revision: resp.Header.Revision})
	}
	if err != nil {
		t.Fatal(err)
	}
	l.says(l.run("diff", "--since", good, "--limit", "1"), "4096 deleted", "and 4095 more")
	l.run("undo", "--prefix", "/k/", "--to-time", good, "--yes", "--limit", "1")
	l.has(values)
	l.says(l.run("undo", "--prefix", "/k/"), "/k/0 and 4095 more", "4096 unchanged")
}

func TestUndoNamespace(t *testing.T) {
	l := newPastLab(t, 1, etcdapi.ProfileKubernetes)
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
	l.writeAll(values)
	l.write(widget, object{Kind: "Widget", UID: "w", Deleting: true}.JSON())
	l.write(namespace, object{Kind: "Namespace", UID: "ns", Deleting: true}.Protobuf())
	halfway := l.write("/one/deployments/shop/web", "")
	to := []string{"--namespace", "shop", "--to-revision", halfway}
	l.fails("still terminating", "undo", append(to, "--yes")...)

	for key := range values {
		l.write(key, "")
	}
	l.write("/one/services/specs/bank/new", service("s3", "10.0.0.2"))
	deleted := l.all()
	var plan struct{ Steps []undo.Step }
	l.json(&plan, "undo", append(to, "--dry-run")...)
	var keys []string
	for _, s := range plan.Steps {
		keys = append(keys, s.Key)
	}
	if !slices.Equal(keys, back) {
		t.Errorf("the plan is\n%q, want\n%q", keys, back)
	}
	out := l.run("undo", append(to, "--yes", "--watch-for", "1ms")...)
	l.says(out, "just before that began", "address 10.0.0.2 now belongs to", `volume "pv-1" was deleted`, `its owner, Node "web"`, "4 left out")
	want := maps.Clone(deleted)
	for _, key := range back {
		want[key] = values[key]
	}
	l.has(want)
	l.takeBack(out)
	l.has(deleted)

	l.write("/two/namespaces/shop", values[namespace])
	both := l.write(namespace, values[namespace])
	l.fails("choose one with --prefix", "undo", "--namespace", "shop", "--to-revision", both)
}

// An object's deletion began so long ago that the newest snapshot has only the version with the deletionTimestamp.
func TestUndoLongDeletion(t *testing.T) {
	l := newPastLab(t, 1, etcdapi.ProfileKubernetes)
	const key = "/registry/clusterroles/stuck"
	intact := kubetest.Object{Kind: "ClusterRole", UID: "1"}.Protobuf()
	l.write(key, intact)
	l.write(key, kubetest.Object{Kind: "ClusterRole", UID: "1", Deleting: true}.Protobuf())
	l.write("/other", "1")
	stuck := l.write("/other", "2")
	st := snapshot.New(l.c.Store(), snapshot.Options{})
	d, _, err := st.Merge(t.Context(), objectlog.New(l.c.Store(), objectlog.Options{}), snapshot.MergeOptions{Compaction: 1000})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if _, err := st.Publish(t.Context(), d, nil); err != nil {
		t.Fatal(err)
	}
	l.write(key, "")
	l.run("undo", "--prefix", "/registry/", "--to-revision", stuck, "--yes", "--watch-for", "0")
	l.has(map[string]string{key: intact, "/other": "2"})
}

// Only the pin still covers the requested moment.
func TestDiffSincePin(t *testing.T) {
	k := keep(t)
	mustRun(t, "pin", "add", "--config", k.config, "--at", "6", "before")
	for _, key := range []string{objectlog.SnapshotKey(7), objectlog.ChunkKey(9)} {
		if err := os.Remove(filepath.Join(k.dir, key)); err != nil {
			t.Fatal(err)
		}
	}
	if out := mustRun(t, "diff", "--config", k.config, "--since", "before"); !strings.Contains(out, "between revision 6") {
		t.Error(out)
	}
}

func TestPastWrongUse(t *testing.T) {
	config := keep(t).config
	for _, args := range [][]string{
		{"history"}, {"history", ""}, {"history", "_netsy/auth/x"}, {"history", "--limit", "-1", "a"}, {"get", "--at", "10m", "a"},
		{"get", "--raw", "-o", "json", "a"}, {"diff"}, {"diff", "--since", "now"}, {"du", "--depth", "0"}, {"du", "--namespace", "a/b"},
		{"undo", "--to-time", "1m ago"}, {"undo", "--prefix", ""}, {"undo", "--prefix", "/a", "--namespace", "", "--to-revision", "3"},
		{"undo", "--prefix", "/a", "--to-revision", "0"}, {"undo", "/a", "--delete-new"}, {"undo", "/a", "--at", "3", "--deletion", "4"},
		{"undo", "/a", "--deletion", "5-4"}, {"undo", "/a", "--take-back", "4"}, {"undo", "--take-back", "4,3"}, {"undo", "--since", "now"},
	} {
		if _, err := run(t, slices.Concat(args[:1], []string{"--config", config}, args[1:])...); ExitStatus(err) != exitInconclusive {
			t.Errorf("%q: %v", args, err)
		}
	}
}
