package machines

import (
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/guides/guide"
)

func TestThreeVMs(t *testing.T) { run(t, world(t, "three-vms.md")) }

func TestOneCommand(t *testing.T) { run(t, world(t, "one-command.md")) }

func TestReplaceMachine(t *testing.T) { run(t, installed(t, "replace-machine.md")) }

func TestTroubleshooting(t *testing.T) { run(t, installed(t, "troubleshooting.md")) }

func TestBackupRestore(t *testing.T) { run(t, installed(t, "backup-restore.md")) }

func TestLostBucket(t *testing.T) { run(t, installed(t, "lost-bucket.md")) }

func TestSecondBucket(t *testing.T) { run(t, installed(t, "second-bucket.md")) }

func TestMoveBucket(t *testing.T) { run(t, installed(t, "move-bucket.md")) }

func TestTwoMachines(t *testing.T) {
	o := world(t, "two-machines.md")
	o.Before += "NODES='1 2'\n" + install(t, "node-3")
	run(t, o)
}

// TestSizing logs its measurements, which the page quotes.
func TestSizing(t *testing.T) { t.Log(run(t, installed(t, "sizing.md"))) }

// installed is the world of a page that continues with the cluster of three-vms.md.
func installed(t *testing.T, page string) guide.Options {
	t.Helper()
	o := world(t, page)
	o.Before += install(t)
	return o
}

// install returns the commands of three-vms.md, for all its machines but those in without.
func install(t *testing.T, without ...string) string {
	t.Helper()
	commands := guide.Commands(t, guide.Options{Page: pages + "three-vms.md", Hidden: "hidden/three-vms.md"}, without...)
	return strings.ReplaceAll(commands, "apt-get install -y", "dpkg -i") // which is seconds faster
}
