package machines

import (
	"regexp"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/guides/guide"
	"github.com/netsy-io/netsy/test/internal/tools"
)

func TestProduction(t *testing.T) {
	o := world(t, "production.md")
	o.Path = []string{tools.Dir(t, "promtool")}
	o.After = guide.Script(t, "hidden/production.sh")
	run(t, o)
}

func TestOwnCA(t *testing.T) { run(t, world(t, "own-ca.md")) }

func TestOneCommand(t *testing.T) {
	o := world(t, "one-command.md")
	o.Section = "Run a cluster"
	run(t, o)
}

func TestReplaceMachine(t *testing.T) { run(t, installed(t, "replace-machine.md")) }

func TestSplitRoles(t *testing.T) { run(t, installed(t, "split-roles.md")) }

func TestSettings(t *testing.T) { run(t, installed(t, "settings.md")) }

func TestTroubleshooting(t *testing.T) { run(t, installed(t, "troubleshooting.md")) }

// TestRestore logs how long writes pause.
func TestRestore(t *testing.T) {
	t.Log(regexp.MustCompile(`writes paused for [\d.]+ s`).FindString(run(t, installed(t, "restore.md"))))
}

func TestLostDisks(t *testing.T) { run(t, installed(t, "lost-disks.md")) }

func TestLostBucket(t *testing.T) { run(t, installed(t, "lost-bucket.md")) }

func TestSecondBucket(t *testing.T) { run(t, installed(t, "second-bucket.md")) }

func TestMoveBucket(t *testing.T) { run(t, installed(t, "move-bucket.md")) }

func TestSmallClusters(t *testing.T) {
	o := world(t, "small-clusters.md")
	o.Before += "NODES='1 2'\n" + strings.ReplaceAll(install(t), "{1,2,3}", "{1,2}")
	run(t, o)
}

// TestSizing logs its measurements, which the page quotes.
func TestSizing(t *testing.T) { t.Log(run(t, installed(t, "sizing.md"))) }

// installed returns the options for a page that starts from the cluster of production.md.
func installed(t *testing.T, page string) guide.Options {
	t.Helper()
	o := world(t, page)
	o.Before += install(t)
	return o
}

// install returns the commands of production.md.
func install(t *testing.T) string {
	t.Helper()
	commands := guide.Commands(t, guide.Options{Page: pages + "production.md", Hidden: "hidden/production.md"})
	return strings.NewReplacer("scp netsy.deb $host: && ", "", "apt-get install -y ./netsy.deb", "link-package").Replace(commands)
}
