//go:build linux

package systemd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// These files point the unchanged user data at the test's servers.
var cloudFiles = map[string]string{
	"/etc/cloud/cloud.cfg.d/99-test.cfg": `datasource_list: [NoCloud]
network: {config: disabled}
growpart: {mode: "off"}
resize_rootfs: false
locale: false
ssh_genkeytypes: []
`,
	"/var/lib/cloud/seed/nocloud/meta-data": "instance-id: " + instanceID + "\n",
	"/etc/systemd/system.conf.d/aws.conf": `[Manager]
DefaultEnvironment=AWS_EC2_METADATA_SERVICE_ENDPOINT=http://` + mockAddr + ` AWS_ENDPOINT_URL=http://127.0.0.1:7070
`,
	// Debian 12's AWS CLI doesn't read AWS_ENDPOINT_URL, and needs a slash after the metadata endpoint.
	"/usr/local/bin/aws": `#!/bin/sh
[ "$1" = s3 ] || AWS_ENDPOINT_URL=$AWS_EC2_METADATA_SERVICE_ENDPOINT
AWS_EC2_METADATA_SERVICE_ENDPOINT=$AWS_EC2_METADATA_SERVICE_ENDPOINT/
exec /usr/bin/aws --endpoint-url "$AWS_ENDPOINT_URL" "$@"
`,
	// The mock can start only after the boot has created the network namespace.
	"/etc/systemd/system/cloud-final.service.d/wait.conf": `[Unit]
After=s3.service
[Service]
ExecStartPre=curl -s --retry 60 --retry-delay 1 --retry-connrefused http://` + mockAddr + ` http://127.0.0.1:7070
`,
}

// TestAWSUserData boots a machine with the user data for AWS, and lets the scaling group terminate it.
func TestAWSUserData(t *testing.T) {
	needs(t, "systemd-nspawn", "nsenter")
	deb := buildDeb(t, firstVersion)
	m := newMachine(t)
	startS3(t, m)
	m.copyIn(t, deb)
	examples, err := filepath.Glob("../../../deploy/cloud-init/*.yaml")
	check(t, err)
	for _, file := range examples {
		m.copyIn(t, file)
		m.sh(t, "cloud-init schema --config-file "+filepath.Base(file))
	}
	for path, content := range cloudFiles {
		m.put(t, path, content)
	}
	m.sh(t, `chmod +x /usr/local/bin/aws
		mkdir -p /srv/objects/my-packages /srv/objects/my-netsy-bucket
		mv *.deb /srv/objects/my-packages/netsy_1.0.0-1_amd64.deb
		mv aws-auto-scaling-group.yaml /var/lib/cloud/seed/nocloud/user-data
		rm /etc/cloud/cloud-init.disabled`)
	var aws *mockAWS
	m.onBoot = func() { aws = startMockAWS(t, m) }
	m.reboot(t)
	m.sh(t, "cloud-init status --wait --long")
	m.is(t, "netsy-node", "ActiveState", "active")
	until(t, "the leave script polls", func(context.Context) error {
		if n := aws.polls.Load(); n < 3 {
			return fmt.Errorf("%d polls", n)
		}
		return nil
	})
	m.sh(t, "curl -sS --fail-with-body http://127.0.0.1:8080/keepz")

	const dropIn = "/etc/systemd/system/netsy-node.service.d/fault.conf"
	for _, c := range []struct {
		name    string
		command string // replaces the node, which has been killed
		state   string // of the unit when the termination begins
	}{
		{name: "healthy"},
		{"between restarts", "false", "auto-restart"},
		{"status 75", `sh -c 'trap "exit 75" TERM; while :; do sleep 1; done'`, "start"},
		{"killed by SIGTERM", "sleep infinity", "start"},
	} {
		passed := t.Run(c.name, func(t *testing.T) {
			m.sh(t, "etcdctl --command-timeout 1m put last '"+c.name+"'")
			if c.command != "" {
				m.put(t, dropIn, "[Service]\nRestartSec=1h\nExecStart=\nExecStart="+c.command+"\n")
				m.sh(t, "systemctl daemon-reload; systemctl kill --kill-who=main --signal=KILL netsy-node; systemctl stop netsy-node; systemctl start --no-block netsy-node")
				m.is(t, "netsy-node", "SubState", c.state)
			}
			aws.terminating.Store(true)
			if c.command != "" {
				awaitKept(t, m, aws)
				m.sh(t, "rm "+dropIn+"; systemctl daemon-reload; systemctl stop netsy-node")
			}
			awaitReleased(t, m, aws)

			// The successor has an empty disk.
			aws.terminating.Store(false)
			m.sh(t, "rm -r /var/lib/netsy; systemctl start netsy-node netsy-leave")
			if got := m.sh(t, "etcdctl --command-timeout 1m get --print-value-only last"); got != c.name+"\n" {
				t.Errorf("the successor read %q", got)
			}
		})
		if !passed {
			return
		}
	}
}

// awaitKept waits until the leave script has decided to keep the machine.
func awaitKept(t *testing.T, m *machine, aws *mockAWS) {
	t.Helper()
	run := m.value(t, "netsy-leave", "InvocationID")
	until(t, "the leave script keeps the machine", func(context.Context) error {
		log := m.sh(t, "journalctl -o cat _SYSTEMD_INVOCATION_ID="+run)
		if aws.completed.Load() != nil {
			t.Fatal("the machine was released, although its node did not exit with status 0")
		}
		if !strings.Contains(log, "Keeping the machine") {
			return errors.New(log)
		}
		return nil
	})
}

// awaitReleased waits until the leave script has exited, and checks its call to AWS.
func awaitReleased(t *testing.T, m *machine, aws *mockAWS) {
	t.Helper()
	m.is(t, "netsy-leave", "ActiveState", "inactive")
	exitedCleanly(t, m, "netsy-node")
	const want = "Action=CompleteLifecycleAction&AutoScalingGroupName=netsy-prod&InstanceId=" + instanceID +
		"&LifecycleActionResult=CONTINUE&LifecycleHookName=netsy-leave&Version=2011-01-01"
	if got := aws.completed.Swap(nil); got == nil || got.Encode() != want {
		t.Errorf("AWS received %v, want %s", got, want)
	}
}
