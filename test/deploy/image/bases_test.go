//go:build linux

package image

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// bases builds the Containerfile's three base images, and returns the build arguments that select them.
func bases(t *testing.T, s *store) []string {
	t.Helper()
	root := tools.DebianRoot(t, "bookworm", "gcc,libc6-dev,ca-certificates,tzdata,busybox-static")

	goroot := strings.TrimSpace(run(t, "go", "env", "GOROOT"))
	s.commit(t, "golang", []copied{{root, "/"}, {goroot, "/usr/local/go"}},
		"--env", "PATH=/usr/local/go/bin:/usr/sbin:/usr/bin:/sbin:/bin", "--env", "GOTOOLCHAIN=local", "--env", "GOCACHE="+compiled,
		// Prefer this machine's module cache. go.sum still verifies the modules.
		"--env", "GOPROXY=file://"+modules+","+strings.TrimSpace(run(t, "go", "env", "GOPROXY")), "--env", "GONOSUMDB=*")

	busybox := filepath.Join(t.TempDir(), "busybox")
	check(t, os.MkdirAll(busybox+"/bin", 0o755))
	run(t, "cp", root+"/bin/busybox", busybox+"/bin/")
	for applet := range strings.Lines(run(t, root+"/bin/busybox", "--list")) {
		if applet = strings.TrimSpace(applet); applet != "busybox" {
			check(t, os.Symlink("busybox", busybox+"/bin/"+applet))
		}
	}
	s.commit(t, "busybox", []copied{{busybox, "/"}}, "--env", "PATH=/bin:/usr/local/bin")

	static := filepath.Join(t.TempDir(), "static")
	for _, dir := range []string{"/etc/ssl/certs", "/usr/share", "/home/nonroot", "/tmp", "/var/lib"} {
		check(t, os.MkdirAll(static+dir, 0o755))
	}
	run(t, "cp", root+"/etc/ssl/certs/ca-certificates.crt", static+"/etc/ssl/certs/")
	run(t, "cp", "-a", root+"/usr/share/zoneinfo", static+"/usr/share/")
	check(t, os.WriteFile(static+"/etc/passwd", []byte("root:x:0:0:root:/root:/sbin/nologin\nnonroot:x:65532:65532:nonroot:/home/nonroot:/sbin/nologin\n"), 0o644))
	check(t, os.WriteFile(static+"/etc/group", []byte("root:x:0:\nnonroot:x:65532:\n"), 0o644))
	check(t, os.Chmod(static+"/tmp", 0o777|os.ModeSticky))
	s.commit(t, "static", []copied{{static, "/"}}, "--user", "65532", "--workingdir", "/home/nonroot",
		"--env", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "--env", "SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt")
	return []string{"GO_IMAGE=localhost/golang", "TOOLS_IMAGE=localhost/busybox", "BASE_IMAGE=localhost/static"}
}
