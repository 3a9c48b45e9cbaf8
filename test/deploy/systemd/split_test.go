//go:build linux

package systemd

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

var guideBlock = regexp.MustCompile("(?s)```(sh on=\\S+|text)\n(.*?)```")

// TestSplitRoles follows docs/guides/split-roles.md on one machine, with one environment file and
// no certificates. test/guides/machines follows it on three.
func TestSplitRoles(t *testing.T) {
	needs(t, "systemd-nspawn", "mmdebstrap", "dpkg-deb", "nsenter")
	page, err := os.ReadFile("../../../docs/guides/split-roles.md")
	check(t, err)
	deb, m := buildDeb(t, firstVersion), newMachine(t)
	startS3(t, m)
	install(t, m, deb)
	m.sh(t, "netsyctl encryption generate /etc/netsy/master.key; systemd-tmpfiles --create netsy.conf\n"+
		"cat >> /etc/netsy/netsy.env <<'END'\nNETSY_BUCKET=s3://netsy/prod?endpoint=http://127.0.0.1:7070\n"+
		"NETSY_BACKUP_BUCKET=s3://netsy/copy?endpoint=http://127.0.0.1:7070\n"+
		"NETSY_ENCRYPTION_KEY=/etc/netsy/master.key\nAWS_REGION="+region+"\n"+credentials+"END\n"+
		"systemctl enable --now netsy-node; ETCDCTL_API=3 etcdctl put color blue")

	var out string
	blocks := guideBlock.FindAllStringSubmatch(string(page), -1)
	for i, block := range blocks {
		if block[1] != "text" {
			out = m.sh(t, block[2])
		}
		for line := range strings.Lines(block[2]) {
			want, _, _ := strings.Cut(strings.Join(strings.Fields(line), " "), "…")
			if block[1] == "text" && !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
				t.Errorf("want %q in:\n%s", want, out)
			}
		}
		if i == 0 { // the roles are split
			ready(t, m, "http://localhost:8081")
			m.sh(t, "curl -fsS http://localhost:8080/keepz; systemctl start netsy-backup; systemctl stop netsy-backup")
		}
		if got := strings.TrimSpace(m.sh(t, "ETCDCTL_API=3 etcdctl get --print-value-only color")); got != "blue" {
			t.Fatalf("after %s the key is %q, want blue", block[2], got)
		}
	}
	if len(blocks) < 6 {
		t.Errorf("found %d blocks in the guide, want at least 6", len(blocks))
	}
}
