// Package harness runs what the tests need as processes: kube-apiserver, and under it Netsy or,
// to check the tests themselves, etcd.
package harness

import (
	"github.com/netsy-io/netsy/test/internal/tools"
)

// Binaries are the paths of the commands.
type Binaries struct{ APIServer, Etcd, Etcdctl, Kine, Node, Elector, Ctl string }

// Build finds the commands for a target, and the kube-apiserver of a release of Kubernetes; "" is the latest.
func Build(target, release string) (b Binaries, err error) {
	names := map[*string]string{&b.Node: "netsy-node", &b.Elector: "netsy-elector", &b.Ctl: "netsyctl", &b.Etcdctl: "etcdctl"}
	switch target {
	case TargetEtcd:
		names = map[*string]string{&b.Etcd: "etcd@3.7"}
	case TargetEtcd35:
		names = map[*string]string{&b.Etcd: "etcd@3.5"}
	case TargetEtcd36:
		names = map[*string]string{&b.Etcd: "etcd"}
	case TargetKine:
		names = map[*string]string{&b.Kine: "kine"}
	case TargetKinePostgreSQL:
		names = map[*string]string{&b.Kine: "kine", new(string): "psql"}
	case TargetKineMariaDB:
		names = map[*string]string{&b.Kine: "kine", new(string): "mariadbd"}
	}
	names[&b.APIServer] = "kube-apiserver"
	if release != "" {
		names[&b.APIServer] += "@" + release
	}
	for path, name := range names {
		if *path, err = tools.Find(name); err != nil {
			return Binaries{}, err
		}
	}
	return b, nil
}
