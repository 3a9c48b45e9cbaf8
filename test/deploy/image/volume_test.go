//go:build linux

package image

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// nodeOnVolume returns podman's arguments for a node with a new bucket. The home directory is writable, as it is in a
// plain docker run.
func nodeOnVolume(t *testing.T, volume string) []string {
	bucket := t.TempDir()
	check(t, os.Chown(bucket, 65532, 65532))
	return []string{"--volume=" + volume + ":/var/lib/netsy", "--volume=" + bucket + ":/bucket", "--tmpfs=/home/nonroot:mode=1777",
		"localhost/netsy", "netsy-node", "--bucket=/bucket"}
}

// namedVolume checks that a node keeps its data in a new volume, and that the next container starts from it.
func namedVolume(t *testing.T, s *store) {
	// podman gives a new volume to the container's user, but Docker copies the owner from the image.
	info, err := os.Stat(s.do(t, "buildah", "mount", s.do(t, "buildah", "from", "--pull-never", "localhost/netsy")) + "/var/lib/netsy")
	check(t, err)
	if uid := info.Sys().(*syscall.Stat_t).Uid; uid != 65532 {
		t.Errorf("the image's /var/lib/netsy belongs to user %d", uid)
	}
	args := nodeOnVolume(t, "data")
	for i, name := range []string{"first", "second"} {
		s.container(t, append([]string{"--detach", "--name=" + name}, args...)...)
		pid := s.do(t, "podman", "inspect", "--format={{.State.Pid}}", name)
		ready(t, s, pid)
		out := run(t, "nsenter", "--target", pid, "--net", "--", "curl", "-sS", "--fail-with-body", "http://127.0.0.1:2379/v3/kv/put",
			"--data", `{"key": "a2V5", "value": "a2VwdA==", "prev_kv": true}`)
		if strings.Contains(out, "a2VwdA==") != (i > 0) {
			t.Errorf("the %s container answered %s", name, out)
		}
		s.do(t, "podman", "rm", "--force", "--time=0", name)
	}
	_, err = os.Stat(s.do(t, "podman", "volume", "inspect", "--format={{.Mountpoint}}", "data") + "/netsy.db")
	check(t, err)
}

// volumeOfRoot checks that a node refuses a volume that it can't write, instead of keeping its data in the container.
func volumeOfRoot(t *testing.T, s *store) {
	ctx, cancel := context.WithTimeout(t.Context(), eventTimeout)
	defer cancel()
	args := slices.Concat([]string{"run", "--rm"}, confined, nodeOnVolume(t, t.TempDir()))
	cmd := exec.CommandContext(ctx, "podman", s.with("podman", args)...)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != 78 || !strings.Contains(string(out), "chown 65532") {
		t.Errorf("want status 78 and the fix, got %v\n%s", err, out)
	}
}
