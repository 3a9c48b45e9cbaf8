package daemon

import (
	"net"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/config"
)

// A single pass opens no port, so its --check must not fail beside a node that has the health port.
func TestCheckOfASinglePassNeedsNoPort(t *testing.T) {
	testutil.RealTime(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	compactor := Program{Settings: config.CompactorProgram, Flags: []cli.Flag{
		&cli.BoolFlag{Name: "once"}, &cli.BoolFlag{Name: "dry-run"}, &cli.BoolFlag{Name: "backup-only"},
	}}
	for flags, want := range map[string]bool{"": true, "--once": false, "--once --backup-only": false, "--dry-run": false} {
		var out strings.Builder
		app := compactor.app(func() {})
		app.Writer = &out
		args := []string{"netsy-compactor", "--check", "--bucket", t.TempDir(), "--bind-health", taken.Addr().String()}
		err := app.RunContext(t.Context(), append(args, strings.Fields(flags)...))
		if got := strings.Contains(out.String(), "FAILED  port"); got != want || !strings.Contains(out.String(), "ok      bucket") {
			t.Errorf("%q: the check of the port failed: %t, want %t (%v)\n%s", flags, got, want, err, &out)
		}
	}
}
