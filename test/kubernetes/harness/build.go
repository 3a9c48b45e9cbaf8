// Package harness runs what the tests need as processes: kube-apiserver, and under it Netsy or,
// to check the tests themselves, etcd.
package harness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/netsy-io/netsy/test/internal/upstream"
)

// Binaries are the paths of the commands.
type Binaries struct{ APIServer, Etcd, Etcdctl, Kine, Node, Elector, Ctl string }

// Build compiles the commands for a target, with the kube-apiserver of a release of Kubernetes, into
// the user's cache directory, where an unchanged one is found again.
func Build(target, release string) (Binaries, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return Binaries{}, err
	}
	dir := filepath.Join(cache, "netsy-kubernetes", target)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return Binaries{}, err
	}
	kubernetes, err := upstream.Kubernetes(context.Background(), ".", release, "kube-apiserver")
	if err != nil {
		return Binaries{}, err
	}
	b := Binaries{APIServer: filepath.Join(kubernetes, "kube-apiserver")}
	builds := []command{{&b.Node, "../..", "./cmd/netsy-node"}, {&b.Elector, "../..", "./cmd/netsy-elector"}, {&b.Ctl, "../..", "./cmd/netsyctl"},
		{&b.Etcdctl, "../bench", "go.etcd.io/etcd/etcdctl/v3"}}
	switch target {
	case TargetEtcd:
		builds = []command{{&b.Etcd, ".", "go.etcd.io/etcd/server/v3"}}
	case TargetEtcd35:
		builds = []command{{&b.Etcd, "../migration/testdata/etcd-3.5", "go.etcd.io/etcd/server/v3"}}
	case TargetEtcd36:
		builds = []command{{&b.Etcd, "../migration", "go.etcd.io/etcd/server/v3"}}
	case TargetKine, TargetKinePostgreSQL, TargetKineMariaDB:
		builds = []command{{&b.Kine, "../bench/kine", "github.com/k3s-io/kine"}}
	}
	for _, c := range builds {
		if err := c.build(dir); err != nil {
			return Binaries{}, err
		}
	}
	return b, nil
}

// command is one to build: where its path goes, and what go build needs.
type command struct {
	path     *string
	dir, pkg string
}

func (c command) build(into string) error {
	*c.path = filepath.Join(into, filepath.Base(filepath.Dir(c.pkg))+"-"+filepath.Base(c.pkg))
	cmd := exec.Command("go", "build", "-p", "2", "-o", *c.path, c.pkg)
	cmd.Dir = c.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", c.pkg, err, out)
	}
	return nil
}
