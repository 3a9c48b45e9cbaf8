package machines

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// earlier is the oldest commit that is supported. The cluster is upgraded from it, and goes back to it.
const earlier = "b69de550db27ec7cf02a6f0b4e511f59b40d9d74"

func TestUpgrade(t *testing.T) {
	o := world(t, "upgrade.md")
	dir, err := labTools()
	if err != nil {
		t.Fatal(err)
	}
	old := filepath.Join(dir, "netsy-old.deb")
	if _, err := os.Stat(old); err != nil {
		cmd := exec.CommandContext(t.Context(), "lab/old.sh", earlier, dir)
		cmd.Stderr = os.Stderr
		if err := cmd.Run(); err != nil {
			if e := (*exec.ExitError)(nil); errors.As(err, &e) && e.ExitCode() == 3 {
				t.Skipf("this clone doesn't have commit %s, to upgrade from (a shallow one? git fetch --unshallow)", earlier)
			}
			t.Fatalf("lab/old.sh: %v", err)
		}
	}
	o.Before += `cp "$LAB_TOOLS/netsy-old.deb" netsy.deb` + "\n" + install(t)
	o.Timeout = max(o.Timeout, 15*time.Minute)
	run(t, o)
}
