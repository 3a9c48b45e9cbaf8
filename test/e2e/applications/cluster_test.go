package applications

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/netsy-io/netsy/internal/base/testutil/freeport"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/test/internal/proc"
)

const clusterID = "applications"

// cluster is three nodes and an elector, with default settings.
type cluster struct {
	t     testing.TB
	dir   string
	ca    *identity.CA
	nodes []*node
	etcd  *clientv3.Client

	// files of a certificate of role client
	caFile, certFile, keyFile string
}

type node struct {
	client, health string // addresses
	*proc.Proc
}

// startCluster returns once writes are acknowledged by a majority of the three.
func startCluster(t testing.TB) *cluster {
	t.Helper()
	c := &cluster{t: t, dir: proc.Dir(t)}
	c.caFile, c.certFile, c.keyFile = c.path("ca.crt"), c.path("client.crt"), c.path("client.key")
	var err error
	c.ca, err = identity.NewCA(clusterID, 2*time.Hour)
	must(t, err)
	must(t, c.ca.WriteFiles(c.caFile, c.path("ca.key"), false))
	c.issue("client", identity.RoleClient)
	must(t, os.Mkdir(c.path("objects"), 0o700))
	must(t, os.WriteFile(c.path("cluster.jsonc"), fmt.Appendf(nil,
		`{"cluster_id": %q, "etcd_api": "etcd", "storage": {"provider": "file", "bucket_name": %q}}`, clusterID, c.path("objects")), 0o600))
	c.start("netsy-elector", "elector-1", identity.RoleElector, freeport.Addr(t))
	for i := range 3 {
		n := &node{client: freeport.Addr(t), health: freeport.Addr(t)}
		id, peer := fmt.Sprintf("node-%d", i+1), freeport.Addr(t)
		n.Proc = c.start("netsy-node", id, identity.RolePeer, n.health, "NETSY_DATA_DIR="+c.path(id),
			"NETSY_BIND_CLIENT="+n.client, "NETSY_ADVERTISE_CLIENT="+n.client, "NETSY_BIND_PEER="+peer, "NETSY_ADVERTISE_PEER="+peer)
		c.nodes = append(c.nodes, n)
	}
	c.awaitVoters()
	c.connect()
	return c
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

func (c *cluster) issue(name string, role identity.Role) {
	c.t.Helper()
	pair, err := c.ca.Issue(identity.IssueRequest{Role: role, Name: name, IPs: []net.IP{net.IPv4(127, 0, 0, 1)}, Validity: time.Hour})
	must(c.t, err)
	must(c.t, pair.WriteFiles(c.path(name+".crt"), c.path(name+".key"), true))
}

func (c *cluster) start(binary, id string, role identity.Role, health string, env ...string) *proc.Proc {
	c.t.Helper()
	c.issue(id, role)
	election := freeport.Addr(c.t)
	return proc.Start(c.t, proc.Config{Name: id, Binary: binary, LogFile: c.path(id + ".log"), Env: append(env,
		"NETSY_CONFIG="+c.path("cluster.jsonc"), "NETSY_NODE_ID="+id, "NETSY_BIND_HEALTH="+health,
		"NETSY_BIND_ELECTION="+election, "NETSY_ADVERTISE_ELECTION="+election,
		"NETSY_TLS_CA="+c.caFile, "NETSY_TLS_CERT="+c.path(id+".crt"), "NETSY_TLS_KEY="+c.path(id+".key"))})
}

func (c *cluster) awaitVoters() {
	c.t.Helper()
	proc.Until(c.t, c.t.Context(), "all nodes are voters", func(context.Context) error {
		var j struct {
			Durability struct {
				Mode   string            `json:"mode"`
				Voters []json.RawMessage `json:"voters"`
			} `json:"durability"`
		}
		b, err := os.ReadFile(c.path("objects/cluster.json"))
		if err == nil {
			err = json.Unmarshal(b, &j)
		}
		if err == nil && (j.Durability.Mode != "quorum" || len(j.Durability.Voters) != len(c.nodes)) {
			err = fmt.Errorf("durability is %+v", j.Durability)
		}
		return err
	})
}

// primary waits until a running node is the active Primary.
func (c *cluster) primary() (primary *node) {
	c.t.Helper()
	proc.Until(c.t, c.t.Context(), "a node is the active Primary", func(ctx context.Context) error {
		for _, n := range c.nodes {
			if h, err := proc.AskHealth(ctx, n.health, "/readyz"); err == nil && h.Status == 200 && h.Active() {
				primary = n
				return nil
			}
		}
		return errors.New("none is")
	})
	return primary
}

// use writes things 0 to n-1 through or for an application, and reads each there. Halfway it kills
// the Primary, for good, and a thing later it compacts history, as operators should. In the end
// the application must have all of them.
func (c *cluster) use(app *proc.Proc, n int, write, read func(ctx context.Context, i int) error) {
	c.t.Helper()
	for i := range n {
		switch i {
		case n / 2:
			p := c.primary()
			p.Kill()
			c.t.Logf("killed %s, the Primary", p.Name)
		case n/2 + 1:
			now, err := c.etcd.Get(c.t.Context(), "any")
			must(c.t, err)
			_, err = c.etcd.Compact(c.t.Context(), now.Header.Revision)
			must(c.t, err)
		}
		await(c.t, app, fmt.Sprint("writes ", i), func(ctx context.Context) error { return write(ctx, i) })
		await(c.t, app, fmt.Sprint("has ", i), func(ctx context.Context) error { return read(ctx, i) })
	}
	for i := range n {
		if err := read(c.t.Context(), i); err != nil {
			c.t.Errorf("%s has lost %d: %v", app.Name, i, err)
		}
	}
}

// addresses returns host:port of all nodes for clients; urls is the same with https://.
func (c *cluster) addresses() (all []string) {
	for _, n := range c.nodes {
		all = append(all, n.client)
	}
	return all
}

func (c *cluster) urls() (all []string) {
	for _, a := range c.addresses() {
		all = append(all, "https://"+a)
	}
	return all
}

// connect makes etcd's own client, for what operators do.
func (c *cluster) connect() {
	c.t.Helper()
	tls, err := transport.TLSInfo{TrustedCAFile: c.caFile, CertFile: c.certFile, KeyFile: c.keyFile}.ClientConfig()
	must(c.t, err)
	c.etcd, err = clientv3.New(clientv3.Config{Endpoints: c.urls(), TLS: tls, Logger: zap.NewNop()})
	must(c.t, err)
	c.t.Cleanup(func() { must(c.t, c.etcd.Close()) })
}
