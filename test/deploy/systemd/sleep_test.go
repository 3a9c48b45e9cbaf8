//go:build linux

package systemd

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
)

// sleeps follows docs/install/small-clusters.md#sleep-when-idle, with a shorter idle time. Only clients start the node.
func sleeps(t *testing.T, m *machine) {
	page, err := os.ReadFile("../../../docs/install/small-clusters.md")
	check(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Sleep when idle\n")
	_, commands, _ := strings.Cut(section, "```sh\n")
	commands, _, _ = strings.Cut(commands, "```")
	settings := m.sh(t, "cat /etc/netsy/node.env")
	m.sh(t, "systemctl disable --now netsy-elector; echo NETSY_WITH_ELECTOR=true >> /etc/netsy/node.env")
	m.sh(t, strings.Replace(commands, "15m", "2s", 1))
	if got := m.value(t, "netsy-node", "ActiveState"); got != "inactive" {
		t.Errorf("before any client comes, the node is %s", got)
	}
	m.sh(t, etcdctl+"put before-sleep 7")
	asleep(t, m)
	if out := m.sh(t, asAdmin+"netsyctl status"); !strings.Contains(out, "asleep") {
		t.Errorf("netsyctl status doesn't say that it sleeps:\n%s", out)
	}
	if got := m.value(t, "netsy-node", "ActiveState"); got != "inactive" {
		t.Errorf("netsyctl status woke the node: it is %s", got)
	}
	m.sh(t, "rm -rf /var/lib/netsy/*")
	if got := strings.TrimSpace(m.sh(t, etcdctl+"get --print-value-only before-sleep")); got != "7" {
		t.Errorf("after a night without its disk, before-sleep is %q", got)
	}
	m.is(t, "netsy-compactor.timer", "ActiveState", "active")
	asleep(t, m)

	// A node that can't start isn't started for ever, and systemctl status shows it.
	m.put(t, "/etc/systemd/system/netsy-node.service.d/wrong.conf", "[Service]\nEnvironment=NETSY_BIND_CLIENT=nowhere\n")
	m.sh(t, "systemctl daemon-reload; ! "+etcdctl+"get before-sleep")
	m.is(t, "netsy-node.socket", "Result", "trigger-limit-hit")
	m.sh(t, "rm -r /etc/systemd/system/netsy-node.service.d; systemctl daemon-reload; systemctl restart netsy-node.socket; "+etcdctl+"get before-sleep")

	m.sh(t, "systemctl disable --now netsy-node.socket netsy-node; rm -r /etc/systemd/system/netsy-compactor.timer.d /etc/systemd/system/netsy-node.service.wants")
	m.put(t, "/etc/netsy/node.env", settings)
	m.sh(t, "systemctl daemon-reload; systemctl enable --now netsy-elector netsy-node netsy-compactor.timer")
	serves(t, m, "before-sleep", "7")
}

// asAdmin is docs/secure/own-ca.md's way to netsyctl on a node's machine.
const asAdmin = "set -a; . /etc/netsy/node.env; set +a; export NETSY_CONFIG=/etc/netsy/cluster.jsonc" +
	" NETSY_TLS_CA=/etc/netsy/tls/ca.crt NETSY_TLS_CERT=/etc/netsy/tls/node.crt NETSY_TLS_KEY=/etc/netsy/tls/node.key; "

// asleep waits until the node has stopped by itself.
func asleep(t *testing.T, m *machine) {
	t.Helper()
	until(t, "the cluster sleeps", func(context.Context) error {
		got := m.value(t, "netsy-node", "ActiveState") + " " + m.value(t, "netsy-compactor.timer", "ActiveState") + " " + m.value(t, "netsy-node.socket", "SubState")
		if got != "inactive inactive listening" {
			return fmt.Errorf("node, compactor's timer and socket are %s", got)
		}
		return nil
	})
	exitedCleanly(t, m, "netsy-node")
	if got := m.value(t, "netsy-node", "StatusText"); !strings.HasPrefix(got, "asleep") {
		t.Errorf("systemctl status shows %q", got)
	}
}
