package historycmd_test

import (
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/kube/kubetest"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

const (
	volumeKey  = "/registry/persistentvolumes/disk"
	retainDisk = `kubectl patch pv disk -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`
)

func volumeWith(policy string) kubetest.Object {
	return kubetest.Object{Kind: "PersistentVolume", UID: "pv", Spec: kubetest.Field(5, policy)}
}

// shopWithDisk writes a claim, its volume, and every kind of object whose removal would take the claim with it.
func shopWithDisk(t *testing.T) (*ctltest.LiveLab, map[string]kubetest.Object) {
	l := ctltest.NewLiveLab(t, 1, etcdapi.ProfileKubernetes)
	objects := map[string]kubetest.Object{
		shopKey:   {Kind: "Namespace", UID: "ns"},
		volumeKey: volumeWith("Delete"),
		claimKey:  {Kind: "PersistentVolumeClaim", UID: "c", Spec: kubetest.Field(3, "disk"), Owners: []kube.Owner{{Name: "db", UID: "set"}}},

		"/registry/statefulsets/shop/db":   {Kind: "StatefulSet", UID: "set", Owners: []kube.Owner{{Name: "db", UID: "db"}}},
		"/registry/x.io/databases/shop/db": {Kind: "Database", UID: "db"},

		"/registry/apiextensions.k8s.io/customresourcedefinitions/databases.x.io": {Kind: "CustomResourceDefinition", UID: "crd"},
	}
	for key, o := range objects {
		l.Write(key, o.Protobuf())
	}
	return l, objects
}

func TestUndoTerminating(t *testing.T) {
	l, objects := shopWithDisk(t)
	before := l.All()
	for key, o := range objects {
		o.Deleting = true
		began := l.Write(key, o.Protobuf())
		for _, args := range [][]string{{key}, {"--prefix", "/registry/", "--deletion", began}} {
			out, _, err := l.Try("undo", append(args, "--yes")...)
			if err != nil {
				out = err.Error()
			}
			_, afterRetain, _ := strings.Cut(out, retainDisk)
			l.Says(afterRetain, "Once it is gone", "--cancel-deletion")
		}
		if l.All()[key] != o.Protobuf() {
			t.Errorf("%s was written without --cancel-deletion", key)
		}

		o.Finalizer = "changed-by-a-controller"
		l.Input = meanwhile(func() { l.Write(key, o.Protobuf()) })
		out := l.Run("undo", key, "--cancel-deletion", "--watch-for", "1ms")
		l.Says(out, retainDisk, "1 pending deletion to cancel", "Kubernetes itself never does")
		l.TakeBack(out)
		l.Has(before)
		if out := l.Run("undo", key); strings.Contains(out, "--take-back") {
			t.Errorf("undo offers to take back the creation of %s:\n%s", key, out)
		}
	}
}

func TestUndoKeepsDisks(t *testing.T) {
	l, _ := shopWithDisk(t)
	want := l.All()
	l.Write(claimKey, "")
	out := l.Run("undo", claimKey, "--yes", "--watch-for", "0")
	l.Says(out, retainDisk)
	_, takeBack, _ := strings.Cut(out, "To take this back: netsyctl undo ")
	l.Fails(retainDisk, "undo", append(strings.Fields(takeBack), "--yes")...)
	l.Has(want)

	l.Write(volumeKey, "")
	l.Run("undo", volumeKey, "--yes", "--watch-for", "0")
	if l.All()[volumeKey] != volumeWith("Retain").Protobuf() {
		t.Errorf("the volume is %q", l.All()[volumeKey])
	}
	l.TakeBack(out)

	l.Write(volumeKey+"-2", volumeWith("Delete").Protobuf())
	l.Write(claimKey, kubetest.Object{Kind: "PersistentVolumeClaim", UID: "new", Spec: kubetest.Field(3, "disk-2")}.Protobuf())
	l.Says(l.Run("undo", claimKey), strings.Replace(retainDisk, "disk", "disk-2", 1)+" && kubectl delete")
}

// The frames were written by Kubernetes' own code.
func TestUndoKeepsCompressedDisks(t *testing.T) {
	l, _ := shopWithDisk(t)
	l.Write(volumeKey, kubetest.Sample("volume.deflate"))
	intact := l.Write(claimKey, kubetest.Sample("claim.deflate"))
	l.Write(claimKey, kubetest.Sample("terminating-claim.deflate"))
	l.Says(l.Run("get", "--manifest", volumeKey), "persistentVolumeReclaimPolicy: Delete")
	l.Says(l.Run("diff", claimKey, "--since", intact), "deletionTimestamp")
	l.Fails(retainDisk, "undo", claimKey, "--dry-run")

	l.Write(claimKey, "")
	l.Run("undo", claimKey, "--yes", "--watch-for", "0")
	if got := l.All()[claimKey]; got != kubetest.Sample("claim.deflate") {
		t.Errorf("the claim is %q, want its last version that was not terminating", got)
	}
	l.Write(volumeKey, "")
	l.Run("undo", volumeKey, "--yes", "--watch-for", "0")
	l.Says(l.Run("get", "--manifest", volumeKey), "persistentVolumeReclaimPolicy: Retain")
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
		l.Write(volumeKey, c.value)
		l.Write(volumeKey, "")
		l.Input = strings.NewReader("no\n")
		out, asked, err := l.Try("undo", volumeKey, "--limit", "1")
		l.Says(out, c.cause, "can't decode it", "give a volume the reclaim policy Retain")
		l.Says(asked, "Type the cluster's name")
		if got := l.All()[volumeKey]; err == nil || got != "" {
			t.Errorf("%q: the volume is %q (%v), want nothing written without consent", c.value, got, err)
		}
	}
}
