//go:build linux

package image

import (
	"os"
	"os/exec"
	"testing"

	"github.com/netsy-io/netsy/test/internal/tools"
)

func needs(t *testing.T, programs ...string) {
	t.Helper()
	if os.Getuid() != 0 {
		tools.Unable(t, "building the base images needs root, and this is user %d", os.Getuid())
	}
	for _, p := range programs {
		tools.Path(t, p)
	}
}

// run runs a program that must succeed, and returns its standard output.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	var all, out output
	cmd.Stdout, cmd.Stderr = tee{&out, &all}, &all
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, all)
	}
	return string(out)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
