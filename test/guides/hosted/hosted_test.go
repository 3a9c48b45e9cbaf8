//go:build linux

// Package hosted runs docs/operate/tenants.md, and the rollback in undo.md, under real
// control planes without kubelets.
package hosted

import (
	"testing"

	"github.com/netsy-io/netsy/test/guides/guide"
)

func programs(t *testing.T) []string {
	return guide.Programs(t, "kube-apiserver@1.34", "kube-controller-manager@1.34", "kubectl@1.34")
}

func TestHostedControlPlanes(t *testing.T) {
	guide.Run(t, guide.Options{
		Page: "../../../docs/operate/tenants.md", Path: programs(t),
		Before: guide.Script(t, "tenants.sh"), Hidden: "hidden.md",
	})
}

func TestRollBackKubernetes(t *testing.T) {
	guide.Run(t, guide.Options{
		Page: "../../../docs/recover/undo.md", Section: "Roll back a running Kubernetes", Path: programs(t),
		Before: guide.Script(t, "tenants.sh") + guide.Script(t, "rollback-before.sh"), After: guide.Script(t, "rollback-after.sh"),
	})
}
