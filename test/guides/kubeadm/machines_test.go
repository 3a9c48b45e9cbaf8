//go:build linux

package kubeadm

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/guides/guide"
	"github.com/netsy-io/netsy/test/internal/upstream"
)

// TestMachines runs kubeadm init on one machine and kubeadm join on another, each with a kubelet and containers. Then
// machines/after.sh lets both control planes work while a node of Netsy is killed and wiped.
func TestMachines(t *testing.T) {
	if os.Getenv("NETSY_TEST_KUBEADM") == "" {
		t.Skip("it takes minutes: make test-kubeadm, or set NETSY_TEST_KUBEADM")
	}
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED, NOTHING CHECKED: only root can run a kubelet")
	}
	if _, err := exec.LookPath("containerd"); err != nil {
		t.Skipf("SKIPPED, NOTHING CHECKED: %v (Debian: test/guides/kubeadm/setup.sh)", err)
	}
	group := controlGroup(t, "cp-1", "cp-2")
	tools, err := upstream.Kubernetes(t.Context(), root+"/test/kubernetes", upstream.DefaultKubernetes,
		"kubeadm", "kubectl", "kubelet", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
	if err != nil {
		t.Fatal(err)
	}
	machines, err := filepath.Abs("machines")
	if err != nil {
		t.Fatal(err)
	}
	guide.Run(t, guide.Options{
		Page: root + "/docs/guides/kubeadm.md", Path: []string{guide.Netsy(t, root), tools}, Own: []string{"/var"},
		Env:    []string{"MACHINES=" + machines, "CGROUP=" + group},
		Hosts:  guide.NetsyHosts("k8s.example.com=10.0.0.20", "cp-1=10.0.0.21"),
		Before: guide.ThreeNodes + guide.Script(t, "machines/before.sh"), After: guide.Script(t, "machines/after.sh"), Timeout: 15 * time.Minute,
	})
}
