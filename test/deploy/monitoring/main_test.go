//go:build linux

package monitoring

import (
	"flag"
	"os"
	"testing"

	"github.com/netsy-io/netsy/test/internal/proc"
)

const (
	root       = "../../.."
	deployed   = root + "/deploy/monitoring"
	alertsFile = deployed + "/alerts.yaml"
	ruleTests  = deployed + "/tests"
	dashFile   = deployed + "/dashboard.json"
	promFile   = deployed + "/prometheus.yml"
)

var (
	picture = flag.String("picture", "", "draw the dashboard into this PNG (needs chromium and npm)")
	update  = flag.Bool("update", false, "rewrite what is generated: the list of alerts in docs/reference/alerts.md")
)

func TestMain(m *testing.M) {
	os.Exit(proc.Main(m))
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
