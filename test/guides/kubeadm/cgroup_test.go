//go:build linux

package kubeadm

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// controlGroup creates a cgroup with the given children for the duration of the test, and returns its path. Under
// cgroup v1, it creates the group in every controller's hierarchy.
func controlGroup(t *testing.T, children ...string) string {
	t.Helper()
	const mount = "/sys/fs/cgroup"
	group := fmt.Sprintf("/netsy-kubeadm-%d", os.Getpid())
	hierarchies := []string{mount}
	controllers, err := os.ReadFile(mount + "/cgroup.subtree_control")
	if err != nil {
		hierarchies, _ = filepath.Glob(mount + "/*")
	}
	for _, h := range hierarchies {
		t.Cleanup(func() { removeGroup(t, h+group) })
		for _, child := range children {
			if err := os.MkdirAll(filepath.Join(h, group, child), 0o755); err != nil {
				tools.Unable(t, "containers need control groups: %v", err)
			}
		}
	}
	// Under cgroup v2, a group has only the controllers that its parent enables.
	for c := range strings.FieldsSeq(string(controllers)) {
		if err := os.WriteFile(mount+group+"/cgroup.subtree_control", []byte("+"+c), 0); err != nil {
			tools.Unable(t, "containers need the controller %s: %v", c, err)
		}
	}
	return group
}

// removeGroup removes a control group and all below it, whose processes have ended.
func removeGroup(t *testing.T, group string) {
	var all []string
	_ = filepath.WalkDir(group, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			all = append(all, path)
		}
		return nil
	})
	for _, dir := range slices.Backward(all) {
		if err := os.Remove(dir); err != nil {
			t.Errorf("a control group is left: %v", err)
		}
	}
}
