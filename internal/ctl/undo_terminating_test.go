package ctl

import (
	"strings"
	"testing"

	"github.com/netsy-io/netsy/internal/kv/kube"
	"github.com/netsy-io/netsy/internal/kv/kube/kubetest"
	"github.com/netsy-io/netsy/pkg/etcdapi"
)

const (
	volumeKey  = "/registry/persistentvolumes/disk"
	retainDisk = `kubectl patch pv disk -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`
)

func volumeWith(policy string) kubetest.Object {
	return kubetest.Object{Kind: "PersistentVolume", UID: "pv", Spec: kubetest.Field(5, policy)}
}

// shopWithDisk writes a claim, its volume, and every kind of object whose removal would take the claim with it.
func shopWithDisk(t *testing.T) (*pastLab, map[string]kubetest.Object) {
	l := newPastLab(t, 1, etcdapi.ProfileKubernetes)
	objects := map[string]kubetest.Object{
		shopKey:   {Kind: "Namespace", UID: "ns"},
		volumeKey: volumeWith("Delete"),
		claimKey:  {Kind: "PersistentVolumeClaim", UID: "c", Spec: kubetest.Field(3, "disk"), Owners: []kube.Owner{{Name: "db", UID: "set"}}},

		"/registry/statefulsets/shop/db":   {Kind: "StatefulSet", UID: "set", Owners: []kube.Owner{{Name: "db", UID: "db"}}},
		"/registry/x.io/databases/shop/db": {Kind: "Database", UID: "db"},

		"/registry/apiextensions.k8s.io/customresourcedefinitions/databases.x.io": {Kind: "CustomResourceDefinition", UID: "crd"},
	}
	for key, o := range objects {
		l.write(key, o.Protobuf())
	}
	return l, objects
}

func TestUndoTerminating(t *testing.T) {
	l, objects := shopWithDisk(t)
	before := l.all()
	for key, o := range objects {
		o.Deleting = true
		began := l.write(key, o.Protobuf())
		for _, args := range [][]string{{key}, {"--prefix", "/registry/", "--deletion", began}} {
			out, _, err := l.try("undo", append(args, "--yes")...)
			if err != nil {
				out = err.Error()
			}
			_, afterRetain, _ := strings.Cut(out, retainDisk)
			l.says(afterRetain, "Once it is gone", "--cancel-deletion")
		}
		if l.all()[key] != o.Protobuf() {
			t.Errorf("%s was written without --cancel-deletion", key)
		}

		o.Finalizer = "changed-by-a-controller"
		l.input = meanwhile(func() { l.write(key, o.Protobuf()) })
		out := l.run("undo", key, "--cancel-deletion", "--watch-for", "1ms")
		l.says(out, retainDisk, "1 pending deletion to cancel", "Kubernetes itself never does")
		l.takeBack(out)
		l.has(before)
		if out := l.run("undo", key); strings.Contains(out, "--take-back") {
			t.Errorf("undo offers to take back the creation of %s:\n%s", key, out)
		}
	}
}

func TestUndoKeepsDisks(t *testing.T) {
	l, _ := shopWithDisk(t)
	want := l.all()
	l.write(claimKey, "")
	out := l.run("undo", claimKey, "--yes", "--watch-for", "0")
	l.says(out, retainDisk)
	_, takeBack, _ := strings.Cut(out, "To take this back: netsyctl undo ")
	l.fails(retainDisk, "undo", append(strings.Fields(takeBack), "--yes")...)
	l.has(want)

	l.write(volumeKey, "")
	l.run("undo", volumeKey, "--yes", "--watch-for", "0")
	if l.all()[volumeKey] != volumeWith("Retain").Protobuf() {
		t.Errorf("the volume is %q", l.all()[volumeKey])
	}
	l.takeBack(out)

	l.write(volumeKey+"-2", volumeWith("Delete").Protobuf())
	l.write(claimKey, kubetest.Object{Kind: "PersistentVolumeClaim", UID: "new", Spec: kubetest.Field(3, "disk-2")}.Protobuf())
	l.says(l.run("undo", claimKey), strings.Replace(retainDisk, "disk", "disk-2", 1)+" && kubectl delete")
}

// The frames were written by Kubernetes' own code.
func TestUndoKeepsCompressedDisks(t *testing.T) {
	l, _ := shopWithDisk(t)
	l.write(volumeKey, kubetest.Sample("volume.deflate"))
	intact := l.write(claimKey, kubetest.Sample("claim.deflate"))
	l.write(claimKey, kubetest.Sample("terminating-claim.deflate"))
	l.says(l.run("get", "--manifest", volumeKey), "persistentVolumeReclaimPolicy: Delete")
	l.says(l.run("diff", claimKey, "--since", intact), "deletionTimestamp")
	l.fails(retainDisk, "undo", claimKey, "--dry-run")

	l.write(claimKey, "")
	l.run("undo", claimKey, "--yes", "--watch-for", "0")
	if got := l.all()[claimKey]; got != kubetest.Sample("claim.deflate") {
		t.Errorf("the claim is %q, want its last version that was not terminating", got)
	}
	l.write(volumeKey, "")
	l.run("undo", volumeKey, "--yes", "--watch-for", "0")
	l.says(l.run("get", "--manifest", volumeKey), "persistentVolumeReclaimPolicy: Retain")
}

func TestUndoAsksAboutUndecodableObjects(t *testing.T) {
	l, _ := shopWithDisk(t)
	whole := volumeWith("Delete").Protobuf()
	for _, c := range []struct{ value, cause string }{
		{kubetest.Frame(7, whole), "is compressed in an unknown way"},
		{kubetest.Sample("volume.deflate")[:50], "is compressed in an unknown way, or damaged"},
		{whole[:len(whole)-1], "is encoded in an unknown way, or damaged"},
		{"a later format", "is encoded in an unknown way"},
		{"k8s:enc:aescbc:v1:key:secret", "is encrypted"},
	} {
		l.write(volumeKey, c.value)
		l.write(volumeKey, "")
		l.input = strings.NewReader("no\n")
		out, asked, err := l.try("undo", volumeKey, "--limit", "1")
		l.says(out, c.cause, "can't decode it", "give a volume the reclaim policy Retain")
		l.says(asked, "Type the cluster's id")
		if got := l.all()[volumeKey]; err == nil || got != "" {
			t.Errorf("%q: the volume is %q (%v), want nothing written without consent", c.value, got, err)
		}
	}
}
