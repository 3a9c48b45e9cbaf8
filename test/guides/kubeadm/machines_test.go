//go:build linux

package kubeadm

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/base/testutil/effort"
	"github.com/netsy-io/netsy/test/guides/guide"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// TestMachines runs kubeadm init on one machine and kubeadm join on another, each with a kubelet and containers. Then
// machines/after.sh lets both control planes work while a node of Netsy is killed and wiped.
func TestMachines(t *testing.T) {
	effort.Long(t)
	if os.Geteuid() != 0 {
		tools.Unable(t, "only root can run a kubelet")
	}
	tools.Path(t, "containerd")
	group := controlGroup(t, "cp-1", "cp-2")
	machines, err := filepath.Abs("machines")
	if err != nil {
		t.Fatal(err)
	}
	guide.Run(t, guide.Options{
		Page: root + "/docs/guides/kubeadm.md", Path: programs(t, "kubelet@1.34", "kube-controller-manager@1.34", "kube-scheduler@1.34"),
		Own:    []string{"/var"},
		Env:    []string{"MACHINES=" + machines, "CGROUP=" + group},
		Hosts:  guide.NetsyHosts("k8s.example.com=10.0.0.20", "cp-1=10.0.0.21"),
		Before: guide.ThreeNodes + guide.Script(t, "machines/before.sh"), After: guide.Script(t, "machines/after.sh"), Timeout: 15 * time.Minute,
	})
}
