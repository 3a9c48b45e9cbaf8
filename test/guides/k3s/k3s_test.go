//go:build linux

// Package k3s runs docs/guides/k3s.md and move-k3s.md as they are written. k3s itself isn't run: in its place are
// the library that it uses for its datastore (kine), and kube-apiserver, both unmodified.
package k3s

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/guides/guide"
)

const root = "../../.."

func TestK3s(t *testing.T) {
	t.Parallel()
	guide.Run(t, guide.Options{
		Page: root + "/docs/guides/k3s.md", Path: programs(t), Hosts: hosts,
		Before: guide.ThreeNodes + guide.Script(t, "apiserver.sh"), After: guide.Script(t, "after.sh"), Timeout: 10 * time.Minute,
	})
}

func TestMove(t *testing.T) {
	t.Parallel()
	guide.Run(t, guide.Options{
		Page: root + "/docs/guides/move-k3s.md", Path: programs(t, "kine"), Hosts: hosts, Own: []string{"/var", "/run"},
		Hidden: "move-hidden.md",
		Before: guide.ThreeStoppedNodes + guide.Script(t, "apiserver.sh") + guide.Script(t, "move-before.sh"),
		After:  "kubectl get secret moved -o yaml | cmp - moved.yaml\nkubectl delete secret moved", Timeout: 10 * time.Minute,
	})
}

var hosts = guide.NetsyHosts("server-1.example.com=10.0.0.21")

func programs(t *testing.T, more ...string) []string {
	return guide.Programs(t, append(more, "k3s-datastore", "kube-apiserver@1.34", "kubectl@1.34")...)
}
