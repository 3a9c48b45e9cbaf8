package guide

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Netsy builds the four programs of the source tree at root, and returns their directory.
// If GUIDES_BIN names a directory, they are there already.
func Netsy(t *testing.T, root string) string {
	t.Helper()
	if bin := os.Getenv("GUIDES_BIN"); bin != "" {
		return bin
	}
	bin := t.TempDir()
	build(t, root, "-o", bin+"/", "./cmd/netsy-node", "./cmd/netsy-elector", "./cmd/netsy-compactor", "./cmd/netsyctl")
	return bin
}

// Tools builds commands that the calling test's module requires, and returns the
// directory that they are in, under the last element of their paths. It is in the
// user's cache, where what hasn't changed is found again.
func Tools(t *testing.T, packages ...string) string {
	t.Helper()
	abs, err := filepath.Abs(".")
	if err != nil {
		t.Fatal(err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	bin := filepath.Join(cache, "netsy-guides", filepath.Base(abs))
	if err := os.MkdirAll(bin, 0o755); err != nil {
		t.Fatal(err)
	}
	build(t, ".", append([]string{"-o", bin + "/"}, packages...)...)
	return bin
}

// Tool builds a command that the module in a directory requires, under a name of its own, into the directory bin.
func Tool(t *testing.T, bin, name, module, pkg string) {
	t.Helper()
	build(t, module, "-ldflags=-s -w", "-o", filepath.Join(bin, name), pkg)
}

func build(t *testing.T, dir string, args ...string) {
	t.Helper()
	cmd := exec.Command("go", append([]string{"build", "-p", "2"}, args...)...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("go build %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}
