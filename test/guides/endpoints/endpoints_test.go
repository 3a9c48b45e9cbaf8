//go:build linux

// Package endpoints runs docs/secure/clients.md with real kube-apiservers, a DNS server and HAProxy.
package endpoints

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/guides/guide"
)

func TestEveryMachineIsReplaced(t *testing.T) {
	t.Log(guide.Run(t, guide.Options{
		Page: "../../../docs/secure/clients.md", Own: []string{"/run"}, Timeout: 20 * time.Minute,
		Path:   guide.Programs(t, "kube-apiserver@1.34", "etcdctl", "haproxy", "dnsmasq"),
		Before: guide.Network + "netsyctl setup --bucket ./objects --out prod", After: guide.Script(t, "after.sh"),
	}))
}
