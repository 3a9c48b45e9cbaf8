package undo

import (
	"slices"
	"testing"

	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/kube/kubetest"
)

// TestDecide tries every pair of versions with every option. An existing key is modified only if the matching option is
// set.
func TestDecide(t *testing.T) {
	const key = "/registry/configmaps/a/b"
	object := func(uid string, deleting bool) []byte {
		return []byte(kubetest.Object{Kind: "ConfigMap", UID: uid, Deleting: deleting}.Protobuf())
	}
	versions := map[string]facts{
		"absent": {}, "same": factsOf(key, object("1", false), 0), "other": factsOf(key, object("2", false), 0),
		"deleting": factsOf(key, object("1", true), 0), "leased": factsOf(key, object("1", false), 7),
		"other, deleting": factsOf(key, object("2", true), 0), "opaque": factsOf(key, []byte("k8s:enc:"), 0),
	}
	for _, o := range []Options{{}, {Overwrite: true}, {DeleteNew: true}, {CancelDeletion: true}, {Overwrite: true, DeleteNew: true}} {
		for _, old := range []string{"absent", "same", "leased"} {
			for now := range versions {
				var want Action
				switch {
				case old == "absent" && now == "absent":
					continue
				case old == "same" && now == "absent":
					want = Create
				case old == "same" && (now == "same" || now == "opaque") && o.Overwrite:
					want = Overwrite
				case old == "same" && now == "deleting" && o.CancelDeletion:
					want = Cancel
				case old == "absent" && now != "leased" && o.DeleteNew:
					want = Delete
				}
				if got, reason := decide(versions[old], versions[now], o, false); got != want || (reason == "") == (want == "") {
					t.Errorf("%s, now %s, %+v: %q, %q", old, now, o, got, reason)
				}
			}
		}
	}
}

func TestTransient(t *testing.T) {
	controlled := kubetest.Object{Kind: "Pod", Owners: []kube.Owner{{UID: "1", Controller: true}}}.Protobuf()
	owned := kubetest.Object{Kind: "Pod", Owners: []kube.Owner{{UID: "1"}}}.Protobuf()
	for _, c := range []struct{ key, value, want string }{
		{"/registry/events/a/b", owned, reasonEvent},
		{"/app/events/a/b", "a value", ""},
		{"/registry/example.com/events/a/b", "{}", ""},
		{"/one/leases/a/b", owned, reasonLeaseObject},
		{"/registry/ranges/serviceips", owned, reasonAllocation},
		{"/registry/pods/a/b", controlled, reasonPod},
		{"/registry/pods/a/b", owned, ""},
		{"/registry/jobs/a/b", controlled, ""},
	} {
		f := factsOf(c.key, []byte(c.value), 0)
		if got := transient(f, false); got != c.want || transient(f, true) != "" {
			t.Errorf("%s: %q", c.key, got)
		}
	}
}

// creation returns the step that creates an object. Without a UID, the object is encrypted.
func creation(key, uid string, owners ...kube.Owner) *Step {
	s := &Step{Action: Create, uid: uid, owners: owners}
	if uid == "" {
		s.opaque = "is encrypted"
	}
	s.Key = "/registry/" + key
	s.kube, _ = kube.ParseKey(s.Key)
	if s.level = levelOf(s.kube, kube.Protobuf); s.opaque != "" {
		s.level = levelOf(s.kube, kube.Encrypted)
	}
	return s
}

func TestOrder(t *testing.T) {
	want := []*Step{
		creation("apiextensions.k8s.io/customresourcedefinitions/apps.x.io", "crd"),
		creation("serviceaccounts/n/default", "sa"),
		creation("namespaces/n", "n"),
		creation("serviceaccounts/n/robot", "robot"),
		creation("persistentvolumeclaims/n/data", ""),
		creation("x.io/apps/n/z", "z"),
		creation("x.io/apps/n/a", "a", kube.Owner{UID: "z"}),
		creation("configmaps/n/of-a", "c", kube.Owner{UID: "a"}, kube.Owner{UID: "elsewhere"}),
		creation("statefulsets/n/db", "db"),
		creation("pods/n/bare", "p"),
		creation("secrets/n/s", ""),
		creation("configmaps/n/of-secret", "d", kube.Owner{Kind: "Secret", Name: "s", UID: "unknown"}),
	}
	got := slices.Clone(want)
	slices.Reverse(got)
	order(got)
	for i := range got {
		if got[i] != want[i] || i > 0 && got[i].level == got[i-1].level {
			t.Errorf("step %d is %s at level %d, want %s", i, got[i].Key, got[i].level, want[i].Key)
		}
	}
	order([]*Step{creation("jobs/n/a", "a", kube.Owner{UID: "b"}), creation("jobs/n/b", "b", kube.Owner{UID: "a"})}) // must terminate despite the cycle
}
