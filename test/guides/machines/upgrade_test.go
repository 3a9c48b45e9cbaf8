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

// earlier is 0.11.0. The cluster is upgraded from it, and goes back to it.
const earlier = "fe7f696882556fc52d35a00fa72cacc99426d125"

// withServerCertificate gives the machines the settings of the earlier version, whose nodes issue no certificates.
const withServerCertificate = `netsyctl cert node --ca-dir prod/certs --dir prod/machine/tls --dns '*.example.com' server
rm prod/machine/tls/clients-ca.key
sed -i '/^NETSY_CA_KEY_FILE=/c NETSY_CERT_FILE=/etc/netsy/tls/server.crt\nNETSY_KEY_FILE=/etc/netsy/tls/server.key' prod/machine/netsy.env
`

func TestUpgrade(t *testing.T) {
	o := world(t, "operate/upgrade.md")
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
	o.Before += `for n in $NODES; do scp "$LAB_TOOLS/netsy-old.deb" node-$n:; done` + "\n"
	o.Before += strings.NewReplacer(
		"link-package", "dpkg -i netsy-old.deb",
		"netsyctl init", withServerCertificate+"netsyctl init",
		"systemctl enable", "systemd-tmpfiles --create netsy.conf '&&' systemctl enable", // the earlier unit doesn't make the keys readable
	).Replace(install(t))
	o.Timeout = max(o.Timeout, 15*time.Minute)
	run(t, o)
}
