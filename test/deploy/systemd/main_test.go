//go:build linux

package systemd

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// eventTimeout allows for a boot on an overloaded machine.
const eventTimeout = 5 * time.Minute

func needs(t *testing.T, programs ...string) {
	t.Helper()
	if os.Getuid() != 0 {
		tools.Unable(t, "booting a container needs root, and this is user %d", os.Getuid())
	}
	for _, p := range programs {
		tools.Path(t, p)
	}
}

// run runs a program of this machine that must succeed.
func run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return string(out)
}

// until polls until ask returns nil.
func until(t *testing.T, what string, ask func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), eventTimeout)
	defer cancel()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	err := fmt.Errorf("never asked")
	for ctx.Err() == nil {
		if err = ask(ctx); err == nil {
			return
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
	t.Fatalf("%s: not within %s: %v", what, eventTimeout, err)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
