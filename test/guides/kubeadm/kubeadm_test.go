//go:build linux

// Package kubeadm runs docs/install/kubeadm.md and docs/from-etcd/kubeadm.md as they are written, with
// Kubernetes' programs unmodified.
//
// The long tests use machines with kubelets and containers (onMachines), as do the chart's test and Kubernetes'
// conformance tests. TestKubeadm is quicker: for kubeadm init and join, after.sh goes through their phases, and lets a
// kube-apiserver with the manifest's command line work while a node is killed and wiped.
package kubeadm

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/guides/guide"
)

const (
	page          = "../../../docs/install/kubeadm.md"
	migrationPage = "../../../docs/from-etcd/kubeadm.md"
)

func TestKubeadm(t *testing.T) {
	t.Parallel()
	const phasesOnly = `
kubeadm() {
  case "$1 $2" in
    "init --config" | "join k8s.example.com:6443") ;; # they wait for a kubelet
    *) command kubeadm "$@" ;;
  esac
}
`
	guide.Run(t, guide.Options{
		Page: page, Section: "External", Path: programs(t), Own: []string{"/var"},
		Hosts:  guide.NetsyHosts("k8s.example.com=10.0.0.20", "cp-1.example.com=10.0.0.21"),
		Before: guide.ThreeNodes + phasesOnly, After: guide.Script(t, "after.sh"), Timeout: 10 * time.Minute,
	})
}

func TestMove(t *testing.T) {
	t.Parallel()
	guide.Run(t, guide.Options{
		Page: migrationPage, Section: "Migrate to an external cluster", Path: programs(t, "etcd"), Own: []string{"/var"},
		Hosts:  guide.NetsyHosts("cp-1=10.0.0.21"),
		Hidden: "move-hidden.md",
		Before: guide.ThreeStoppedNodes + guide.Script(t, "move-before.sh"), After: guide.Script(t, "move-after.sh"), Timeout: 10 * time.Minute,
	})
}

func programs(t *testing.T, more ...string) []string {
	return guide.Programs(t, append(more, "kubeadm@1.34", "kubectl@1.34", "kube-apiserver@1.34")...)
}
