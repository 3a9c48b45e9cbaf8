//go:build linux

// Package migration runs docs/from-etcd/cut-over.md and docs/from-etcd/follow.md as they are written, under a running Kubernetes.
package migration

import (
	"flag"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/guides/guide"
)

var megabytes = flag.Int("megabytes", 1, "the size of the values that etcd holds beside Kubernetes' objects")

// TestRoundTrip goes from three members of etcd to Netsy and back, and then to etcd's old disks. It
// logs how long writes have paused, so with -v and -megabytes 100 it is the benchmark.
func TestRoundTrip(t *testing.T) {
	o := underKubernetes(t, "deployment,replicaset")
	o.Page = "../../../docs/from-etcd/cut-over.md"
	o.Hidden = "hidden.md"
	o.Env = append(o.Env, "etcd_dir=/var/lib/etcd/default")
	o.Before += "start_witness"
	guide.LogPauses(t, guide.Run(t, o))
}

// TestFollow follows etcd, undoes deletions in it, restores it, and cuts over.
func TestFollow(t *testing.T) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	o := underKubernetes(t, "deployment,replicaset,namespace,garbagecollector,serviceaccount")
	o.Page = root + "/docs/from-etcd/follow.md"
	o.Hidden = "follow-hidden.md"
	o.Env = append(o.Env, "REPOSITORY="+root)
	o.Own = append(o.Own, "/var/cache")
	o.Before += guide.Script(t, "follow-before.sh")
	guide.LogPauses(t, guide.Run(t, o))
}

func underKubernetes(t *testing.T, controllers string) guide.Options {
	return guide.Options{
		Path: guide.Programs(t, "etcd", "etcdctl", "etcdutl", "versitygw",
			"kubectl@1.34", "kube-apiserver@1.34", "kube-controller-manager@1.34"),
		Env: []string{fmt.Sprint("MEGABYTES=", *megabytes), "CONTROLLERS=" + controllers},
		Hosts: []guide.Host{
			{Name: "etcd-1", IP: "10.0.0.11"}, {Name: "etcd-2", IP: "10.0.0.12"}, {Name: "etcd-3", IP: "10.0.0.13"},
			{Name: "api-1", IP: "10.0.0.21"}, {Name: "api-2", IP: "10.0.0.22"},
		},
		Own:     []string{"/run"},
		Before:  guide.Witness + guide.Script(t, "before.sh"),
		Timeout: 15 * time.Minute,
	}
}
