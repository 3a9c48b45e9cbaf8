//go:build linux

package systemd

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/internal/tools"
)

var guideBlock = regexp.MustCompile("(?s)```(sh[^\n]*|text)\n(.*?)```")

// earlier is 0.11.0, to which the cluster goes back.
const earlier = "fe7f6968"

// onOneMachine fits the guides' examples to the test's machine.
var onOneMachine = strings.NewReplacer(
	"s3://my-copy/prod-2", "s3://netsy/copy-2",
	"netsyctl restore --at 2026-03-01T12:00:00Z --into",
	"set -a; . /etc/netsy/netsy.env; netsyctl restore --bucket s3://netsy/prod --at now --into",
	"2026-03-01T12:00:00Z", "now",
	"sed -i -e 's|", ": 's|", ". prod/env", ":", // there is no operator's folder
	"--retire-source", "--retire-source --yes",
	"scp ", ": ",
	"netsyctl cluster move --bucket s3://my-bucket/prod",
	"set -a; . /etc/netsy/netsy.env; echo netsy | netsyctl cluster move --bucket s3://netsy/restored",
)

// follow runs the commands in a section of a guide, and returns their output and the one that the
// guide shows. newBucket replaces the examples' destination.
func follow(t *testing.T, m *machine, page, heading, newBucket string) (got, shown string) {
	t.Helper()
	content, err := os.ReadFile("../../../docs/" + page)
	check(t, err)
	_, section, _ := strings.Cut(string(content), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := guideBlock.FindAllStringSubmatch(strings.ReplaceAll(section, "s3://new-bucket/prod", newBucket), -1)
	if len(blocks) == 0 {
		t.Fatalf("%s has no commands under %q, want some", page, heading)
	}
	for _, block := range blocks {
		if block[1] == "text" {
			shown += block[2]
			continue
		}
		if strings.Contains(block[2], "netsyctl status") {
			ready(t, m, "http://localhost:8080")
		}
		got += m.sh(t, "export AWS_ENDPOINT_URL=http://127.0.0.1:7070\n"+onOneMachine.Replace(block[2]))
	}
	return got, shown
}

// TestSplitRoles follows docs/install/split-roles.md on one machine, with one environment file and
// no certificates, and then the guides that stop and start roles. test/guides/machines follows
// them on three.
func TestSplitRoles(t *testing.T) {
	needs(t, "systemd-nspawn", "mmdebstrap", "dpkg-deb", "nsenter")
	if exec.Command("git", "cat-file", "-e", earlier).Run() != nil {
		tools.Unable(t, "this clone doesn't have commit %s (a shallow one? git fetch --unshallow)", earlier)
	}
	dir := t.TempDir()
	run(t, "", "../../guides/machines/lab/old.sh", earlier, dir)
	check(t, os.Rename(buildDeb(t, "1.2.3"), dir+"/netsy.deb"))
	m := newMachine(t)
	startS3(t, m)
	m.copyIn(t, dir+"/netsy.deb")
	m.copyIn(t, dir+"/netsy-old.deb")
	m.sh(t, "apt-get install -y ./netsy.deb\n"+
		"netsyctl encryption generate /etc/netsy/master.key; systemd-tmpfiles --create netsy.conf\n"+
		"cat >> /etc/netsy/netsy.env <<'END'\nNETSY_BUCKET=s3://netsy/prod\nNETSY_BACKUP_BUCKET=s3://netsy/copy\n"+
		"AWS_ENDPOINT_URL=http://127.0.0.1:7070\nNETSY_ENCRYPTION_KEY=/etc/netsy/master.key\nAWS_REGION="+region+"\n"+credentials+"END\n"+
		"netsyctl init; systemctl enable --now netsy-node; ETCDCTL_API=3 etcdctl put color blue; netsyctl config set snapshot.keep_daily=90")

	const hasData = `[ "$(ETCDCTL_API=3 etcdctl get --print-value-only color)" = blue ]`
	changeLayout := func(heading string) {
		got, shown := follow(t, m, "install/split-roles.md", heading, "")
		for line := range strings.Lines(shown) {
			want, _, _ := strings.Cut(strings.Join(strings.Fields(line), " "), "…")
			if !strings.Contains(strings.Join(strings.Fields(got), " "), want) {
				t.Errorf("want %q in:\n%s", want, got)
			}
		}
		m.sh(t, hasData)
	}
	// works checks that each role runs the installed program, on the configured bucket.
	works := func(after string) {
		t.Helper()
		t.Log("after", after)
		for _, port := range []string{"8080", "8081", "8082"} {
			ready(t, m, "http://localhost:"+port)
		}
		m.sh(t, hasData+`; set -x
			for role in node elector backup; do
				process=/proc/$(systemctl show --value -p MainPID netsy-$role)
				[ -e "$(readlink $process/exe)" ]
				grep -qzxF "$(grep ^NETSY_BUCKET= /etc/netsy/netsy.env)" $process/environ
			done
			systemctl start netsy-compactor
			systemctl show -p SubState netsy-compactor.timer | grep -E 'waiting|running'
			netsyctl config show snapshot.keep_daily | grep -w 90
			netsyctl status | tee /dev/stderr | grep ^healthy`)
	}

	changeLayout("Split a running cluster")
	m.sh(t, "curl -fsS http://localhost:8080/keepz; systemctl enable --now netsy-backup")
	works("the split")

	follow(t, m, "recover/restore.md", "Back to an earlier moment", "s3://netsy/restored")
	works("a restore")

	follow(t, m, "operate/move-bucket.md", "Move", "s3://netsy/moved")
	works("a move")

	follow(t, m, "operate/upgrade.md", "Downgrade", "")
	works("a downgrade")

	m.sh(t, "rm -r /etc/systemd/system/netsy.target.wants") // as if a version without netsy.target had enabled the roles
	follow(t, m, "operate/upgrade.md", "Upgrade the nodes", "")
	works("an upgrade")
	m.sh(t, "systemctl stop netsy.target netsy-node; systemctl start netsy.target; curl -fsS http://localhost:8080/readyz")

	m.sh(t, `old=$(netsyctl encryption list -o json | python3 -c 'import json, sys; print(json.load(sys.stdin)["master_keys"][0]["id"])')
		netsyctl encryption generate new.key
		netsyctl encryption add new.key
		install -m 0640 -g netsy new.key /etc/netsy/master.key
		systemctl restart netsy.target netsy-node
		retire() { echo netsy | netsyctl encryption retire --encryption-key new.key $old; }
		retire || { sleep 70; retire; } # the second bucket gets the new key within a minute
		netsyctl encryption rotate`)
	works("a new master key, as in docs/secure/encryption.md")

	changeLayout("Join the roles again")
	m.sh(t, "systemctl restart netsy.target; ! systemctl is-active netsy-elector netsy-compactor.timer")
}
