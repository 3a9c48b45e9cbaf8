package machines

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// earlier is the first release with --bucket. The cluster is upgraded from it, and goes back to it.
// Package test/e2e/upgrade does the same with the older releases.
const earlier = "d3e319c45062099c7910acd942d74e5d485ed27b"

// asEarlier fits production.md to that release, which doesn't read netsy.env, and refuses the variable NETSY_KEY_FILE.
var asEarlier = strings.NewReplacer(
	"link-package", "dpkg -i netsy-old.deb",
	"netsy.env", "node.env",
	"https://", "http://",
	"NETSY_CERT_FILE", "#", "NETSY_KEY_FILE", "#", "NETSY_TRUSTED_CA_FILE", "#", "NETSY_CLIENT_CERT_AUTH", "#",
	"ETCDCTL_CACERT", "#",
)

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
				tools.Unable(t, "this clone doesn't have commit %s, to upgrade from (a shallow one? git fetch --unshallow)", earlier)
			}
			t.Fatalf("lab/old.sh: %v", err)
		}
	}
	o.Before += `for n in $NODES; do scp "$LAB_TOOLS/netsy-old.deb" node-$n:; done` + "\n" + asEarlier.Replace(install(t))
	o.Timeout = max(o.Timeout, 15*time.Minute)
	run(t, o)
}
