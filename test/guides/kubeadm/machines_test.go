//go:build linux

package kubeadm

import (
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/guides/guide"
)

// TestMachines runs kubeadm init on one machine and kubeadm join on another, each with a kubelet and containers. Then
// machines/after.sh lets both control planes work while a node of Netsy is killed and wiped.
func TestMachines(t *testing.T) {
	testutil.Long(t)
	onMachines(t, 2, guide.Options{
		Page: page, Section: "External",
		Hosts:  guide.NetsyHosts(),
		Before: guide.ThreeNodes, After: guide.Script(t, "machines/after.sh"),
	})
}

// TestStacked runs Netsy as the stacked etcd of three control planes, on an S3 server, and upgrades it. Then
// stacked/after.sh deletes the Primary's machine with its disk, and resets another.
func TestStacked(t *testing.T) {
	testutil.Long(t)
	onMachines(t, 3, guide.Options{
		Env:  []string{"ETCD_IMAGE=registry.example.com/netsy/etcd"},
		Page: page, Section: "Stacked", Path: programs(t, "etcdctl"),
		Hidden: "stacked/hidden.md",
		Before: guide.Script(t, "stacked/before.sh"),
		After:  guide.Script(t, "stacked/after.sh"),
	})
}

// TestCutover follows the stacked etcd of three control planes, also after a stop of the follower's pod and a restart
// of its machine's services. It then replaces etcd, upgrades, and rolls back. It logs how long writes have paused.
func TestCutover(t *testing.T) {
	testutil.Long(t)
	guide.LogPauses(t, onMachines(t, 3, guide.Options{
		Page: migrationPage, Section: "Replace etcd in place", Hidden: "cutover/hidden.md",
		Env:    []string{"ETCD_IMAGE=registry.example.com/netsy/etcd"},
		Path:   programs(t, "etcd", "etcdutl", "fuser"),
		Before: guide.Witness + guide.Script(t, "cutover/before.sh"),
		After:  guide.Script(t, "cutover/after.sh"),
	}))
}
