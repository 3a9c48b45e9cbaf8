package historycmd_test

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/ctl"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
	"github.com/netsy-io/netsy/pkg/ctl/internal/historycmd"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/kube/kubetest"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

const (
	shopKey   = "/registry/namespaces/shop"
	secretKey = "/registry/secrets/shop/db"
	claimKey  = "/registry/persistentvolumeclaims/shop/data"
)

func secretWith(password string) string {
	data := slices.Concat(kubetest.Field(1, "password"), kubetest.Field(2, password))
	return kubetest.Object{Kind: "Secret", UID: "s", Spec: data, Managers: []kubetest.Manager{{Name: "kubectl"}}}.Protobuf()
}

// deletedShop changes a Secret and creates a claim after the revision early, and then deletes their namespace.
func deletedShop(t *testing.T) (l *ctltest.LiveLab, early string, before map[string]string) {
	l = ctltest.NewLiveLab(t, 1, etcdapi.ProfileKubernetes)
	early = l.WriteAll(map[string]string{
		shopKey:   kubetest.Object{Kind: "Namespace", UID: "ns"}.Protobuf(),
		secretKey: secretWith("old"),

		"/registry/persistentvolumes/disk": kubetest.Object{Kind: "PersistentVolume", UID: "pv"}.Protobuf(),
	})
	l.Write(secretKey, secretWith("rotated"))
	l.Write(claimKey, kubetest.Object{Kind: "PersistentVolumeClaim", UID: "c", Finalizer: "protection", Spec: kubetest.Field(3, "disk")}.Protobuf())
	before = l.All()
	l.Write(shopKey, kubetest.Object{Kind: "Namespace", UID: "ns", Deleting: true}.Protobuf())
	l.WriteAll(map[string]string{secretKey: "", claimKey: ""})
	l.Write(shopKey, "")
	return l, early, before
}

func TestUndoWithoutMoment(t *testing.T) {
	l, early, before := deletedShop(t)
	l.Says(l.Run("undo", "-n", "shop", "--at", early, "--dry-run"), "the older version comes back", "does not come back", claimKey, "warning")
	l.Says(l.Run("diff", "--since", early), "came and went", claimKey)
	_, warning, _ := l.Try("undo", "-n", "shop", "--at", time.Now().Add(5*time.Hour).Format(time.RFC3339))
	l.Says(warning, "in the future")

	var list historycmd.DeletionsOutput
	if l.JSON(&list, "undo"); len(list.Deletions) != 1 || list.Deletions[0].Keys != 3 {
		t.Fatalf("undo lists %+v, want one deletion of three keys", list)
	}
	l.Write(shopKey, before[shopKey]) // simulate an interrupted undo
	l.Says(l.Run("undo", "ns/shop", "--dry-run"), "2 to create", "1 unchanged", "back already")
	l.Says(l.Run("undo", append(strings.Fields(list.Deletions[0].Command)[2:], "--yes", "--watch-for", "1ms")...), "No object was removed again")
	l.Has(before)

	const rotated = "cm90YXRlZA" // in base64, as kubectl shows it
	for _, args := range [][]string{{"history"}, {"history", "-o", "json"}, {"diff", "--since", early}, {"diff", "--since", early, "-o", "json"}} {
		args = append(args, "secret/db", "-n", "shop")
		out := l.Run(args[0], args[1:]...)
		if l.Says(out, "data.password", "netsyctl undo"); strings.Contains(out, rotated) || strings.Contains(out, "rotated") {
			t.Errorf("%q shows a Secret:\n%s", args, out)
		}
		l.Says(l.Run(args[0], append(args[1:], "--show-secrets")...), rotated)
	}
	l.Fails("--show-secrets", "get", "--manifest", secretKey)
	l.Says(l.Run("get", "--manifest", "--show-secrets", secretKey), "kind: Secret", "password: "+rotated)
}

func TestUndoAfterGitOps(t *testing.T) {
	l, _, before := deletedShop(t)
	before[shopKey] = kubetest.Object{Kind: "Namespace", UID: "new"}.Protobuf()
	l.Write(shopKey, before[shopKey])
	l.Write(claimKey, kubetest.Object{Kind: "PersistentVolumeClaim", UID: "empty"}.Protobuf())
	args := []string{"-n", "shop", "--yes", "--watch-for", "0"}
	l.Says(l.Run("undo", args...), `the old data is on the volume "disk"`, "kubectl delete persistentvolumeclaims/data -n shop")
	l.Write(claimKey, "")
	l.Run("undo", args...)
	l.Has(before)
}

func TestTakeBackTouchesOnlyItsKeys(t *testing.T) {
	l, _, _ := deletedShop(t)
	out := l.Run("undo", "-n", "shop", "--yes", "--watch-for", "0")
	_, line, _ := strings.Cut(out, "To take this back: netsyctl undo ")
	plan := l.Run("undo", append(strings.Fields(line), "--dry-run")...)
	if l.Says(plan, "3 to delete", `finalizers ["protection"]`); strings.Index(plan, shopKey) < strings.Index(plan, secretKey) {
		t.Errorf("the Namespace is not deleted last:\n%s", plan)
	}
	l.Write("/registry/configmaps/shop/theirs", kubetest.Object{Kind: "ConfigMap", UID: "t"}.Protobuf())
	l.Write(secretKey, secretWith("theirs"))
	want := l.All()
	delete(want, claimKey)
	l.TakeBack(out)
	l.Has(want)
}

// whenWatching is a writer that calls itself when the command reports that it has started watching.
type whenWatching func()

func (w whenWatching) Write(b []byte) (int, error) {
	if strings.Contains(string(b), "watching") {
		w()
	}
	return len(b), nil
}

func TestUndoReportsWhatIsRemovedAgain(t *testing.T) {
	l, _, _ := deletedShop(t)
	var out strings.Builder
	app := ctl.App()
	app.Writer, app.ErrWriter = &out, whenWatching(func() { l.Write(secretKey, "") })
	err := app.RunContext(t.Context(), append([]string{"netsyctl", "undo", "-n", "shop", "--yes", "--watch-for", "1ms"}, l.Flags...))
	if l.Says(out.String(), secretKey+"  removed again"); ctl.ExitStatus(err) != ctltest.ExitFailed {
		t.Error(err)
	}
}

// A ReplicaSet is written twice: without its owner ahead of the Deployment, and then as it was.
func TestUndoOneObject(t *testing.T) {
	l := ctltest.NewLiveLab(t, 1, etcdapi.ProfileKubernetes)
	const set = "/registry/replicasets/shop/web-1"
	want := map[string]string{
		"/registry/deployments/shop/web": kubetest.Object{Kind: "Deployment", UID: "d"}.Protobuf(),

		set: kubetest.Object{Kind: "ReplicaSet", UID: "r", Owners: []kube.Owner{{UID: "d", Controller: true}}}.Protobuf(),
	}
	l.WriteAll(want)
	l.Write("/registry/deployments/shop/web-prod", kubetest.Object{Kind: "Deployment", UID: "p"}.Protobuf())
	for _, key := range slices.Sorted(maps.Keys(l.All())) {
		l.Write(key, "")
	}
	l.Fails("check the name and --namespace", "undo", "deployment/web")
	out := l.Run("undo", "deployment/web", "-n", "shop", "--yes", "--watch-for", "0")
	l.Has(want)
	l.Says(l.Run("history", set), "netsyctl undo", "changed")
	l.TakeBack(out)
	l.Has(nil)
}

func TestUndoCompressed(t *testing.T) {
	l := ctltest.NewLiveLab(t, 1, etcdapi.ProfileKubernetes)
	want := map[string]string{secretKey: kubetest.Compress(secretWith("old"))}
	l.WriteAll(want)
	l.Write(secretKey, kubetest.Compress(kubetest.Object{Kind: "Secret", UID: "s", Deleting: true}.Protobuf()))
	l.Write(secretKey, "")
	l.Run("undo", secretKey, "--yes", "--watch-for", "0")
	l.Has(want)
	l.Says(l.Run("get", "--manifest", "--show-secrets", secretKey), "password: b2xk")
	l.Says(l.Run("undo"), "secrets shop/db (undone)")
}

func TestImportOneObject(t *testing.T) {
	l, early, _ := deletedShop(t)
	file := filepath.Join(t.TempDir(), "nightly.netsy")
	l.Run("export keys", "--at", early, "--out", file)
	l.Write(shopKey, kubetest.Object{Kind: "Namespace", UID: "ns"}.Protobuf())
	want := l.All()
	want[secretKey] = secretWith("old")

	l.Fails(`such an object in namespace "default"`, "import keys", file, "secret/db")
	l.Fails("at most one key or object", "import keys", file, "secret/db", "secret/other")
	out := l.Run("import keys", file, "secret/db", "-n", "shop", "--yes", "--watch-for", "0")
	l.Says(out, `import "secret/db" in namespace "shop" from`, "Wrote 1 of 1")
	l.Has(want)
}

func TestImportOfAWholeClusterNeedsAChoice(t *testing.T) {
	const pod = "/registry/pods/default/web"
	l := ctltest.NewLiveLab(t, 1, etcdapi.ProfileKubernetes)
	for _, name := range []string{"default", "kube-system"} {
		l.Write("/registry/namespaces/"+name, kubetest.Object{Kind: "Namespace", UID: name}.Protobuf())
	}
	l.Write(pod, kubetest.Object{Kind: "Pod", UID: "p", Owners: []kube.Owner{{UID: "rs", Controller: true}}}.Protobuf())
	file, whole := filepath.Join(t.TempDir(), "cluster.netsy"), l.All()
	l.Run("export keys", "--out", file)
	l.Write(pod, "")

	l.Fails("pass --verbatim", "import keys", file, "--yes")
	l.Fails("can't be combined", "import keys", file, "--verbatim", "--into-running-cluster")
	l.Says(l.Run("import keys", file, "--into-running-cluster"), "nothing to do")
	l.Run("import keys", file, "--verbatim", "--yes", "--watch-for", "0")
	l.Has(whole)
}

func TestUndoOfTheOnlySecretWarnsOnce(t *testing.T) {
	l := ctltest.NewLiveLab(t, 1, etcdapi.ProfileKubernetes)
	l.Write(secretKey, "k8s:enc:aescbc:v1:january:x")
	l.Write(secretKey, "")
	out := l.Run("undo", secretKey, "--yes", "--watch-for", "0")
	if strings.Count(out, `"january"`) != 1 || strings.Contains(out, "may be unable") {
		t.Errorf("want one warning that names the key, and claims no fault:\n%s", out)
	}
}

func TestDiffOnlyCountsEvents(t *testing.T) {
	const eventKey = "/registry/events/shop/e"
	l := ctltest.NewLiveLab(t, 1, etcdapi.ProfileKubernetes)
	since := l.Write(shopKey, "shop")
	l.WriteAll(map[string]string{eventKey: "scheduled", secretKey: secretWith("new")})
	out := l.Run("diff", "--since", since, "-n", "shop")
	l.Says(out, secretKey, "1 created", "1 Event")
	if strings.Contains(out, eventKey) {
		t.Errorf("the table lists the Event:\n%s", out)
	}
	l.Says(l.Run("diff", "--since", since, "-o", "json"), eventKey)
	l.Says(l.Run("diff", "--since", since, "--prefix", "/registry/events/"), eventKey)
}
