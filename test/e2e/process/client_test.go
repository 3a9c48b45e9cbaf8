//go:build linux

package process

import (
	"testing"

	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/load"
)

// client returns an etcd client of one node.
func (c *cluster) client(node string) *load.Client {
	c.t.Helper()
	src, err := identity.Open(identity.Options{Files: c.certs("client")})
	c.must(err)
	return load.Dial(c.t, node, c.node(node).client, src.ClientCredentials(identity.ExpectNode(clusterID, node)))
}

// etcdAPI lets clients use what kube-apiservers don't need.
func etcdAPI(cfg map[string]any) { cfg["etcd_api"] = "etcd" }

// startEtcdLoad starts a load that also writes several keys at once, deletes ranges and uses leases. It needs etcdAPI.
func startEtcdLoad(t testing.TB, h *check.History, cl *load.Client, name string) *load.Load {
	t.Helper()
	l := load.New(h, cl, name)
	l.Work = append(l.Work, load.Etcd...)
	l.Start(t)
	return l
}
