//go:build linux

package systemd

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/netsy-io/netsy/test/internal/tools"
)

const etcdUnit = `[Service]
Type=notify
ExecStart=/usr/local/bin/etcd --data-dir /var/lib/etcd
[Install]
WantedBy=multi-user.target
`

// TestFollowerComesBack checks that the follower's unit goes on copying, however it was stopped.
func TestFollowerComesBack(t *testing.T) {
	needs(t, "systemd-nspawn", "mmdebstrap", "dpkg-deb", "nsenter")
	deb := buildDeb(t, firstVersion)
	m := newMachine(t)
	startS3(t, m)
	m.copyIn(t, deb)
	run(t, "", "cp", tools.Path(t, "etcd"), filepath.Join(m.root, "usr/local/bin"))
	m.put(t, "/etc/hosts", "127.0.0.1 localhost node-1\n")
	m.put(t, "/etc/systemd/system/etcd.service", etcdUnit)
	m.sh(t, "apt-get install -y ./"+filepath.Base(deb))
	m.put(t, "/etc/netsy/netsy.env",
		"NETSY_BUCKET=s3://netsy/etcd\nAWS_ENDPOINT_URL=http://127.0.0.1:7070\nAWS_REGION="+region+"\n"+credentials)
	m.put(t, "/etc/netsy/follower.env", "NETSY_FOLLOW_ETCD=http://127.0.0.1:2379\nNETSY_ALLOW_UNENCRYPTED=true\n")

	copies := func(key string) {
		m.sh(t, "ETCDCTL_API=3 etcdctl --command-timeout 1m put "+key+" copied")
		until(t, "the bucket has "+key, func(ctx context.Context) error {
			_, err := m.try(ctx, "netsyctl get "+key+" | grep copied")
			return err
		})
	}
	m.sh(t, "systemctl enable --now etcd netsy-follower")
	copies("/at-first")
	m.sh(t, "systemctl restart s3 etcd netsy-follower")
	copies("/after-a-restart")
	m.sh(t, "systemctl kill --signal KILL netsy-follower")
	copies("/after-a-crash")
	m.reboot(t)
	copies("/after-a-reboot")
}
