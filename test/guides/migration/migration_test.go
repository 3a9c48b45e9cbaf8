//go:build linux

// Package migration runs docs/migration.md as it is written, under a running Kubernetes.
package migration

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/guides/guide"
)

var megabytes = flag.Int("megabytes", 1, "the size of the values that etcd holds beside Kubernetes' objects")

// TestRoundTrip goes from three members of etcd to Netsy and back, and then to etcd's old disks. It
// logs how long writes have paused, so with -v and -megabytes 100 it is the benchmark.
func TestRoundTrip(t *testing.T) {
	guide.LogPauses(t, guide.Run(t, guide.Options{
		Page: "../../../docs/migration.md",
		Path: guide.Programs(t, "etcd", "etcdctl", "etcdutl", "versitygw",
			"kubectl@1.34", "kube-apiserver@1.34", "kube-controller-manager@1.34"),
		Env: []string{fmt.Sprint("MEGABYTES=", *megabytes)},
		Hosts: []guide.Host{
			{Name: "etcd-1", IP: "10.0.0.11"}, {Name: "etcd-2", IP: "10.0.0.12"}, {Name: "etcd-3", IP: "10.0.0.13"},
			{Name: "api-1", IP: "10.0.0.21"}, {Name: "api-2", IP: "10.0.0.22"},
		},
		Own:     []string{"/run"},
		Hidden:  "hidden.md",
		Before:  guide.Witness + guide.Script(t, "before.sh"),
		Timeout: 15 * time.Minute,
	}))
}
