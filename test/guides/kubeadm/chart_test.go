//go:build linux

package kubeadm

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/guides/guide"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// release is the commit of 0.11.0, from whose chart and programs TestChart upgrades.
const release = "fe7f696882556fc52d35a00fa72cacc99426d125"

// TestChart follows docs/install/helm.md on three machines, with separate electors and with built-in ones.
func TestChart(t *testing.T) {
	testutil.Long(t)
	needRoot(t)
	if out, err := exec.Command("../../e2e/upgrade/build.sh", release).CombinedOutput(); err != nil {
		tools.Unable(t, "building the release: %v\n%s", err, out)
	}
	source, err := exec.Command("../../e2e/released/source.sh", release).Output()
	if err != nil {
		t.Fatal(err)
	}
	onMachines(t, 3, guide.Options{
		Env: []string{
			"RELEASED_SOURCE=" + strings.TrimSpace(string(source)),
			"RELEASED_PROGRAMS=" + absolute(t, "../../../bin/"+release[:7]),
		},
		Path:   programs(t, "etcd", "etcdctl", "helm"),
		Before: guide.Script(t, "chart/release.sh"),
		After:  guide.Script(t, "chart/life.sh"),
	})
}
