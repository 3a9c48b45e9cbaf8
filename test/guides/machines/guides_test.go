package machines

import (
	"regexp"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/guides/guide"
	"github.com/netsy-io/netsy/test/internal/tools"
)

func TestProduction(t *testing.T) {
	o := world(t, "install/production.md")
	o.Path = []string{tools.Dir(t, "promtool")}
	o.After = guide.Script(t, "hidden/production.sh")
	run(t, o)
}

// TestOwnCA runs the installation. Package tls runs the rest of the page.
func TestOwnCA(t *testing.T) {
	o := world(t, "secure/own-ca.md")
	o.Section, o.Through = "Install", "Check the cluster"
	run(t, o)
}

func TestOneCommand(t *testing.T) {
	o := world(t, "start/quick-start.md")
	o.Section = "Run a cluster"
	run(t, o)
}

func TestReplaceMachine(t *testing.T) { run(t, installed(t, "operate/machines.md")) }

func TestSplitRoles(t *testing.T) { run(t, installed(t, "install/split-roles.md")) }

func TestSettings(t *testing.T) { run(t, installed(t, "operate/settings.md")) }

func TestTroubleshooting(t *testing.T) { run(t, installed(t, "recover/triage.md")) }

// TestRestore logs how long writes pause.
func TestRestore(t *testing.T) {
	t.Log(regexp.MustCompile(`writes paused for [\d.]+ s`).FindString(run(t, installed(t, "recover/restore.md"))))
}

func TestLostDisks(t *testing.T) {
	o := installed(t, "recover/lost-disks-or-bucket.md")
	o.Section, o.Hidden = "Most disks are lost", "hidden/lost-disks.md"
	run(t, o)
}

func TestLostBucket(t *testing.T) {
	o := installed(t, "recover/lost-disks-or-bucket.md")
	o.Section, o.Through, o.Hidden = "The bucket was emptied or rolled back", "Only one disk is left", "hidden/lost-bucket.md"
	run(t, o)
}

// TestSecondBucket runs the page from the second bucket on. Package undo runs its first sections.
func TestSecondBucket(t *testing.T) {
	o := installed(t, "operate/backups.md")
	o.Section, o.Through = "Copy to a second bucket", "Manual backups"
	run(t, o)
}

func TestMoveBucket(t *testing.T) { run(t, installed(t, "operate/move-bucket.md")) }

func TestSmallClusters(t *testing.T) {
	o := world(t, "install/small-clusters.md")
	o.Section, o.Through = "Two machines", "One machine" // test/deploy/systemd runs the sleeping node
	o.Before += "NODES='1 2'\n" + strings.ReplaceAll(install(t), "{1,2,3}", "{1,2}")
	run(t, o)
}

// TestSizing logs its measurements, which the page quotes.
func TestSizing(t *testing.T) { t.Log(run(t, installed(t, "operate/cost.md"))) }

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
	commands := guide.Commands(t, guide.Options{Page: pages + "install/production.md", Hidden: "hidden/production.md"})
	return strings.NewReplacer("scp netsy.deb $host: && ", "", "apt-get install -y ./netsy.deb", "link-package").Replace(commands)
}
