//go:build linux

// Package kubeadm runs docs/guides/kubeadm.md and move-kubeadm.md as they are written, with Kubernetes' programs unmodified.
//
// TestMachines (make test-kubeadm) runs the first on two machines with kubelets and containers. TestKubeadm needs neither,
// and is quicker: for kubeadm init and join, after.sh goes through their phases, and lets a kube-apiserver
// with the manifest's command line work while a node is killed and wiped.
package kubeadm

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/guides/guide"
	"github.com/netsy-io/netsy/test/internal/upstream"
)

const root = "../../.."

func TestKubeadm(t *testing.T) {
	tools, err := upstream.Kubernetes(t.Context(), root+"/test/kubernetes", upstream.DefaultKubernetes, "kubeadm", "kubectl", "kube-apiserver")
	if err != nil {
		t.Fatal(err)
	}
	const phasesOnly = `
kubeadm() {
  case "$1 $2" in
    "init --config" | "join k8s.example.com:6443") ;; # they wait for a kubelet
    *) command kubeadm "$@" ;;
  esac
}
`
	guide.Run(t, guide.Options{
		Page: root + "/docs/guides/kubeadm.md", Path: []string{guide.Netsy(t, root), tools}, Own: []string{"/var"},
		Hosts:  guide.NetsyHosts("k8s.example.com=10.0.0.20", "cp-1.example.com=10.0.0.21"),
		Before: guide.ThreeNodes + phasesOnly, After: guide.Script(t, "after.sh"), Timeout: 10 * time.Minute,
	})
}

func TestMove(t *testing.T) {
	tools, err := upstream.Kubernetes(t.Context(), root+"/test/kubernetes", upstream.DefaultKubernetes, "kubeadm", "kubectl", "kube-apiserver")
	if err != nil {
		t.Fatal(err)
	}
	etcd := t.TempDir()
	guide.Tool(t, etcd, "etcd", root+"/test/kubernetes", "go.etcd.io/etcd/server/v3")
	guide.Run(t, guide.Options{
		Page: root + "/docs/guides/move-kubeadm.md", Path: []string{guide.Netsy(t, root), tools, etcd}, Own: []string{"/var"},
		Hosts:  guide.NetsyHosts("cp-1=10.0.0.21"),
		Before: guide.ThreeStoppedNodes + guide.Script(t, "move-before.sh"), After: guide.Script(t, "move-after.sh"), Timeout: 10 * time.Minute,
	})
}
