//go:build linux

package systemd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"sync/atomic"
	"testing"

	"github.com/netsy-io/netsy/test/internal/tools"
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

const dropIn = "/etc/systemd/system/netsy-node.service.d/fault.conf"

// bootOnAWS boots a machine with the user data for AWS, after the shell commands in prepare.
func bootOnAWS(t *testing.T, prepare string) (*machine, *mockAWS) {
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
	run(t, ".", "cp", tools.Path(t, "netsyctl"), filepath.Join(m.root, "root"))
	masterKey := m.sh(t, "/root/netsyctl encryption generate /root/master.key > /dev/null 2>&1; cat /root/master.key")
	m.sh(t, "set -a\n"+credentials+"/root/netsyctl init --encryption-key /root/master.key --bucket 's3://my-netsy-bucket/prod?endpoint=http://127.0.0.1:7070&region="+region+"'")
	m.sh(t, prepare)
	var aws *mockAWS
	m.onBoot = func() { aws = startMockAWS(t, m, masterKey) }
	m.reboot(t)
	return m, aws
}

// TestAWSUserData boots a machine, and lets the scaling group terminate it.
func TestAWSUserData(t *testing.T) {
	// The first download and the first installation fail.
	m, aws := bootOnAWS(t, `
		sed -i '1a [ "$1" = s3 ] && mkdir /run/download-failed && exit 1' /usr/local/bin/aws
		echo 'DPkg::Pre-Invoke { "! mkdir /run/apt-failed"; };' > /etc/apt/apt.conf.d/fault`)
	m.sh(t, "ls /run/download-failed /run/apt-failed")
	m.sh(t, "cloud-init status --wait --long")
	m.is(t, "netsy-node", "ActiveState", "active")
	awaitCompleted(t, m, &aws.join, "CONTINUE")
	m.is(t, "netsy-join", "UnitFileState", "disabled")
	until(t, "the leave script polls", func(context.Context) error {
		if n := aws.polls.Load(); n < 3 {
			return fmt.Errorf("%d polls", n)
		}
		return nil
	})
	m.sh(t, "curl -sS --fail-with-body http://127.0.0.1:8080/keepz")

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
				awaitKept(t, m, &aws.leave)
				m.sh(t, "rm "+dropIn+"; systemctl daemon-reload; systemctl stop netsy-node")
			}
			awaitCompleted(t, m, &aws.leave, "CONTINUE")
			exitedCleanly(t, m, "netsy-node")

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

	t.Run("emptied bucket", func(t *testing.T) {
		m.sh(t, "mv /srv/objects/my-netsy-bucket/prod /srv/lost")
		aws.terminating.Store(true)
		m.sh(t, "export AWS_EC2_METADATA_SERVICE_ENDPOINT=http://"+mockAddr+
			"; /usr/local/bin/"+awaitKept(t, m, &aws.leave))
		checkCompleted(t, &aws.leave, "CONTINUE")
	})
}

// TestAWSFailedBoot checks which new machines give themselves up: neither a slow one, nor one with
// data.
func TestAWSFailedBoot(t *testing.T) {
	// The download fails forever, so the boot must not wait for cloud-init.
	m, aws := bootOnAWS(t, `mv /srv/objects/my-packages/*.deb .
		sed -i s/BOOT_SECONDS=600/BOOT_SECONDS=10/ /var/lib/cloud/seed/nocloud/user-data
		echo Type=simple >> /etc/systemd/system/cloud-final.service.d/wait.conf`)
	step := func(name string, f func(*testing.T)) {
		if !t.Run(name, f) {
			t.FailNow()
		}
	}
	givesUp := func(t *testing.T) {
		awaitCompleted(t, m, &aws.join, "ABANDON")
		aws.terminating.Store(true)
		awaitCompleted(t, m, &aws.leave, "CONTINUE")
		aws.terminating.Store(false)
	}
	launch := func(t *testing.T, environment string) {
		m.put(t, dropIn, "[Service]\nEnvironment="+environment+"\n")
		m.sh(t, `systemctl unmask --runtime netsy-node; systemctl daemon-reload
			systemctl start --no-block netsy-node; systemctl start netsy-join netsy-leave`)
	}

	step("no package", func(t *testing.T) {
		givesUp(t)
		m.sh(t, "mv *.deb /srv/objects/my-packages; cloud-init status --wait || test -x /usr/bin/netsy-node")
		if got := m.value(t, "netsy-node", "ActiveState"); got != "inactive" {
			t.Errorf("the node of a released machine is %s, want inactive", got)
		}
	})
	step("wrong setting", func(t *testing.T) {
		launch(t, "NETSY_LOG_LEVEL=wrong")
		givesUp(t)
	})
	step("no bucket", func(t *testing.T) {
		launch(t, "AWS_ENDPOINT_URL=http://127.0.0.1:1")
		givesUp(t)
	})
	step("refused credentials", func(t *testing.T) {
		launch(t, "AWS_ACCESS_KEY_ID=netsy AWS_SECRET_ACCESS_KEY=wrong")
		givesUp(t)
	})
	step("slow load", func(t *testing.T) {
		// This node becomes ready after twice the time that a failing one gets.
		var probes atomic.Int64
		node := &httptest.Server{Listener: m.listen(t, "127.0.0.1:8080"), Config: &http.Server{
			Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/keepz" && probes.Add(1) <= 5 {
					w.WriteHeader(http.StatusServiceUnavailable)
				}
			}),
		}}
		node.Start()
		defer node.Close()
		m.sh(t, "systemctl start netsy-join")
		awaitExtended(t, &aws.join)
		awaitCompleted(t, m, &aws.join, "CONTINUE")
	})
	step("with data", func(t *testing.T) {
		m.sh(t, "rm "+dropIn+`; systemctl unmask --runtime netsy-node; systemctl daemon-reload
			systemctl start netsy-node; systemctl stop netsy-node`)
		launch(t, "NETSY_LOG_LEVEL=wrong")
		awaitKept(t, m, &aws.join)
	})
	step("with data elsewhere", func(t *testing.T) {
		m.sh(t, "systemctl stop netsy-join netsy-node; mv /var/lib/netsy /srv/data")
		launch(t, "NETSY_LOG_LEVEL=wrong NETSY_DATA_DIR=/srv/data")
		awaitKept(t, m, &aws.join)
	})
}

// awaitKept waits until a hook's script has decided to keep the machine. It returns the command
// that the script prints for releasing it.
func awaitKept(t *testing.T, m *machine, h *hook) (release string) {
	t.Helper()
	run := m.value(t, h.name, "InvocationID")
	command := regexp.MustCompile(`(?m)^aws autoscaling .*`)
	until(t, h.name+" keeps the machine", func(context.Context) error {
		log := m.sh(t, "journalctl -o cat _SYSTEMD_INVOCATION_ID="+run)
		if h.completed.Load() != nil {
			t.Fatal("the machine was released, although its node did not exit with status 0")
		}
		if release = command.FindString(log); release == "" {
			return errors.New(log)
		}
		return nil
	})
	awaitExtended(t, h)
	return release
}

func awaitExtended(t *testing.T, h *hook) {
	t.Helper()
	until(t, h.name+" is extended", func(context.Context) error {
		if !h.extended.Swap(false) {
			return errors.New("no heartbeat")
		}
		return nil
	})
}

// awaitCompleted waits until a hook's script has called AWS and exited, and checks the call.
func awaitCompleted(t *testing.T, m *machine, h *hook, result string) {
	t.Helper()
	until(t, h.name+" is completed", func(context.Context) error {
		if h.completed.Load() == nil {
			return errors.New(m.sh(t, "journalctl -o cat -n 30 -u "+h.name))
		}
		return nil
	})
	m.is(t, h.name, "ActiveState", "inactive")
	h.extended.Store(false)
	checkCompleted(t, h, result)
}

func checkCompleted(t *testing.T, h *hook, result string) {
	t.Helper()
	want := "Action=CompleteLifecycleAction&AutoScalingGroupName=netsy-prod&InstanceId=" + instanceID +
		"&LifecycleActionResult=" + result + "&LifecycleHookName=" + h.name + "&Version=2011-01-01"
	if got := h.completed.Swap(nil); got == nil || got.Encode() != want {
		t.Errorf("AWS received %v, want %s", got, want)
	}
}
