//go:build linux

package image

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// firstApplication runs the container of docs/install/application.md as a user other than root. It has a directory
// as its bucket, and no network.
func firstApplication(t *testing.T, s *store) {
	page, err := os.ReadFile("../../../docs/install/application.md")
	check(t, err)
	line := regexp.MustCompile("(?s)docker run (.*?)```").FindSubmatch(page)[1]
	dir, netsyctl := t.TempDir(), tools.Path(t, "netsyctl")
	bucket, folder := filepath.Join(dir, "bucket"), filepath.Join(dir, "app")
	run(t, netsyctl, "setup", "--bucket", bucket, "--client", "app", "--out", folder)
	run(t, netsyctl, "init", "--bucket", bucket, "--encryption-key", folder+"/master.key")
	check(t, os.Mkdir(dir+"/data", 0o755))
	run(t, "chown", "-R", "1234", dir)

	args := strings.Fields(strings.NewReplacer(
		"\\\n", "", `"`, "", "$(id -u)", "1234", "$PWD", dir, "--env-file app", "--env-file "+folder,
		"--restart always", "", "--publish 127.0.0.1:2379:2379", "", "netsy netsy-node", "localhost/netsy netsy-node",
	).Replace(string(line)))
	s.container(t, slices.Concat([]string{"--volume=" + bucket + ":" + bucket, "--tmpfs=/tmp"}, args)...)
	defer s.do(t, "podman", "rm", "--force", "--time=0", "netsy")
	pid := s.do(t, "podman", "inspect", "--format={{.State.Pid}}", "netsy")
	ready(t, s, pid)
	certs := folder + "/certs/"
	run(t, "nsenter", "--target", pid, "--net", "--", "curl", "-sS", "--fail-with-body", "https://127.0.0.1:2379/v3/kv/put",
		"--cacert", certs+"ca.crt", "--cert", certs+"client-app.crt", "--key", certs+"client-app.key", "--data", `{"key": "a2V5"}`)
	s.do(t, "podman", "exec", "netsy", "netsyctl", "config", "set", "--yes", "compaction_retention=1h")
}
