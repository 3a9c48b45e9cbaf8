//go:build linux

package kubeadm

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/base/testutil"
	"github.com/netsy-io/netsy/test/guides/guide"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// TestMachines runs kubeadm init on one machine and kubeadm join on another, each with a kubelet and containers. Then
// machines/after.sh lets both control planes work while a node of Netsy is killed and wiped.
func TestMachines(t *testing.T) {
	guide.Run(t, guide.Options{
		Env:  machines(t, "cp-1", "cp-2"),
		Page: page, Section: "External", Path: programs(t, withKubelets...), Own: []string{"/var"},
		Hosts:  guide.NetsyHosts("k8s.example.com=10.0.0.20", "cp-1=10.0.0.21"),
		Before: guide.ThreeNodes + guide.Script(t, "machines/before.sh"), After: guide.Script(t, "machines/after.sh"), Timeout: 15 * time.Minute,
	})
}

// TestStacked runs Netsy as the stacked etcd of three control planes, on an S3 server, and upgrades it. Then
// stacked/after.sh deletes the Primary's machine with its disk, and resets another.
func TestStacked(t *testing.T) {
	guide.Run(t, guide.Options{
		Env:  append(machines(t, "cp-1", "cp-2", "cp-3"), "OTHERS=2 3", "ETCD_IMAGE=registry.example.com/netsy/etcd"),
		Page: page, Section: "Stacked", Path: programs(t, append(withKubelets, "etcdctl", "versitygw")...), Own: []string{"/var"},
		Hosts: []guide.Host{
			{Name: "s3.example.com", IP: "10.0.0.10"}, {Name: "k8s.example.com", IP: "10.0.0.20"}, {Name: "cp-1", IP: "10.0.0.21"},
		},
		Hidden: "stacked/hidden.md",
		Before: "mkdir logs\n" + guide.Script(t, "machines/before.sh") + guide.Script(t, "stacked/before.sh"),
		After:  guide.Script(t, "stacked/after.sh"), Timeout: 30 * time.Minute,
	})
}

// TestCutover replaces the stacked etcd of three control planes in place, and cutover/after.sh rolls that back. It logs
// how long writes have paused.
func TestCutover(t *testing.T) {
	guide.LogPauses(t, guide.Run(t, guide.Options{
		Env:  append(machines(t, "cp-1", "cp-2", "cp-3"), "OTHERS=2 3", "ETCD_IMAGE=registry.example.com/netsy/etcd", "REAL_ETCD=yes"),
		Page: page, Section: "Migrate an existing cluster", Own: []string{"/var"},
		Path: programs(t, append(withKubelets, "etcd", "etcdctl", "etcdutl", "versitygw")...),
		Hosts: []guide.Host{
			{Name: "s3.example.com", IP: "10.0.0.10"}, {Name: "k8s.example.com", IP: "10.0.0.20"}, {Name: "cp-1", IP: "10.0.0.21"},
		},
		Hidden: "cutover/hidden.md",
		Before: "mkdir logs\n" + guide.Script(t, "machines/before.sh") + guide.Script(t, "stacked/before.sh") + guide.Witness +
			guide.Script(t, "cutover/before.sh"),
		After: guide.Script(t, "cutover/after.sh"), Timeout: 30 * time.Minute,
	}))
}

var withKubelets = []string{"kubelet@1.34", "kube-controller-manager@1.34", "kube-scheduler@1.34"}

// machines prepares a long test with kubelets on these machines, and returns the variables of machines/before.sh.
func machines(t *testing.T, names ...string) []string {
	testutil.Long(t)
	if os.Geteuid() != 0 {
		tools.Unable(t, "only root can run a kubelet")
	}
	tools.Path(t, "containerd")
	scripts, err := filepath.Abs("machines")
	if err != nil {
		t.Fatal(err)
	}
	return []string{"MACHINES=" + scripts, "CGROUP=" + controlGroup(t, names...)}
}
