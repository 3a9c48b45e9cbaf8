//go:build linux

package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/internal/base/testutil/freeport"
	"github.com/netsy-io/netsy/internal/ctl/verify/verifytest"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/test/internal/load"
	"github.com/netsy-io/netsy/test/internal/proc"
)

const clusterID = "upgrade-test"

// patience ends calls to a cluster that doesn't come back: several times what a test takes on a busy machine.
const patience = 5 * time.Minute

// cluster is some nodes and electors, each of one version or the other.
type cluster struct {
	t       testing.TB
	ctx     context.Context
	dir     string
	objects string // the object store's directory
	ca      *identity.CA
	members map[string]*member
	started int
}

// member is a node or an elector.
type member struct {
	id                             string
	client, peer, election, health string // where it listens
	version                               // of its last start
	*proc.Proc                            // nil while it is off
}

func (m *member) node() bool { return strings.HasPrefix(m.id, "node") }

// newCluster makes a cluster of the members, whose names begin with "node" or "elector", and starts none.
func newCluster(t testing.TB, settings map[string]any, members ...string) *cluster {
	t.Helper()
	if why := skip(); why != "" {
		t.Skip(why)
	}
	dir := proc.Dir(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	c := &cluster{t: t, ctx: ctx, dir: dir, objects: filepath.Join(dir, "objects"), members: map[string]*member{}}
	var err error
	c.ca, err = identity.NewCA(clusterID, 2*time.Hour)
	c.must(err)
	c.must(c.ca.WriteFiles(c.path("ca.crt"), c.path("ca.key"), false))
	c.issue(identity.RoleClient, "client")
	for _, id := range members {
		m := &member{id: id, client: freeport.Addr(t), peer: freeport.Addr(t), election: freeport.Addr(t), health: freeport.Addr(t)}
		c.members[id] = m
		if m.node() {
			c.issue(identity.RolePeer, id)
		} else {
			c.issue(identity.RoleElector, id)
		}
	}
	config := map[string]any{
		"cluster_id":         clusterID,
		"storage":            map[string]any{"provider": "file", "bucket_name": c.objects},
		"heartbeat_interval": "200ms",
		"elector":            map[string]any{"primary_prior_timeout": "1500ms"},
	}
	maps.Copy(config, settings)
	b, err := json.Marshal(config)
	c.must(err)
	c.must(os.WriteFile(c.path("cluster.jsonc"), b, 0o600))
	t.Cleanup(func() { verifytest.SoundDir(t, c.objects) }) // after the processes' own
	return c
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) issue(role identity.Role, name string) {
	c.t.Helper()
	pair, err := c.ca.Issue(identity.IssueRequest{Role: role, Name: name, IPs: []net.IP{net.IPv4(127, 0, 0, 1)}, Validity: time.Hour})
	c.must(err)
	c.must(pair.WriteFiles(c.path(name+".crt"), c.path(name+".key"), false))
}

func (c *cluster) names(f func(*member) bool) (ids []string) {
	for _, id := range slices.Sorted(maps.Keys(c.members)) {
		if f(c.members[id]) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (c *cluster) nodes() []string { return c.names((*member).node) }
func (c *cluster) electors() []string {
	return c.names(func(m *member) bool { return !m.node() })
}

// start starts a member, and waits until it is ready.
func (c *cluster) start(id string, v version, args ...string) {
	c.t.Helper()
	m := c.members[id]
	env := []string{
		"NETSY_CONFIG=" + c.path("cluster.jsonc"), "NETSY_NODE_ID=" + id,
		"NETSY_TLS_CA=" + c.path("ca.crt"), "NETSY_TLS_CERT=" + c.path(id+".crt"), "NETSY_TLS_KEY=" + c.path(id+".key"),
		"NETSY_BIND_ELECTION=" + m.election, "NETSY_ADVERTISE_ELECTION=" + m.election, "NETSY_BIND_HEALTH=" + m.health, "NETSY_LOG_LEVEL=debug",
	}
	program := "netsy-elector"
	if m.node() {
		program = "netsy-node"
		env = append(env, "NETSY_DATA_DIR="+c.path(id), "NETSY_BIND_CLIENT="+m.client, "NETSY_ADVERTISE_CLIENT="+m.client,
			"NETSY_BIND_PEER="+m.peer, "NETSY_ADVERTISE_PEER="+m.peer)
	}
	m.version, m.Proc = v, c.launch(id, v, program, env, args...)
}

func (c *cluster) launch(id string, v version, program string, env []string, args ...string) *proc.Proc {
	c.t.Helper()
	c.started++
	return proc.Start(c.t, proc.Config{
		Name: fmt.Sprintf("%s (%s, start %d)", id, v, c.started), Binary: v.binary(c.t, program), Args: args, Env: env,
		LogFile: c.path(fmt.Sprintf("%03d-%s.log", c.started, id)),
	})
}

func (c *cluster) stop(id string) {
	c.t.Helper()
	if code := c.members[id].Stop(); code != 0 {
		c.t.Errorf("%s: exit status %d", c.members[id].Name, code)
	}
	c.members[id].Proc = nil
}

// kill is what happens to a machine that loses its power.
func (c *cluster) kill(id string) {
	c.t.Helper()
	c.members[id].Kill()
	c.members[id].Proc = nil
}

// on are the members that are not off.
func (c *cluster) on() []string { return c.names(func(m *member) bool { return m.Proc != nil }) }

// clusterJSON is what these tests look at in cluster.json.
type clusterJSON struct {
	Primary    ref `json:"primary"`
	Durability struct {
		Mode   string `json:"mode"`
		Voters []ref  `json:"voters"`
	} `json:"durability"`
}

type ref struct {
	NodeID string `json:"node_id"`
}

func (c *cluster) clusterJSON() (j clusterJSON, err error) {
	b, err := os.ReadFile(filepath.Join(c.objects, "cluster.json"))
	if err != nil {
		return j, err
	}
	return j, json.Unmarshal(b, &j)
}

// awaitReady waits until all members that are on are ready, and all nodes among them voters. It returns the
// Primary.
func (c *cluster) awaitReady() (primary string) {
	c.t.Helper()
	proc.Until(c.t, c.ctx, "all are ready", func(ctx context.Context) error {
		on := c.on()
		for _, id := range on {
			if !c.members[id].Running() {
				c.t.Fatalf("%s ended by itself: %v", c.members[id].Name, c.members[id].State())
			}
			path := "/readyz"
			if !c.members[id].node() {
				path = "/healthz"
			}
			if h, err := proc.AskHealth(ctx, c.members[id].health, path); err != nil || h.Status != 200 {
				return fmt.Errorf("%s says %+v (%v)", id, h, err)
			}
		}
		j, err := c.clusterJSON()
		if err != nil {
			return err
		}
		if primary = j.Primary.NodeID; !slices.Contains(on, primary) {
			return fmt.Errorf("the Primary is %q", primary)
		}
		nodes := slices.DeleteFunc(on, func(id string) bool { return !c.members[id].node() })
		if len(nodes) == 1 {
			return nil
		}
		for _, id := range nodes {
			if j.Durability.Mode != "quorum" || !slices.Contains(j.Durability.Voters, ref{id}) {
				return fmt.Errorf("%s is no voter: %+v", id, j.Durability)
			}
		}
		return nil
	})
	return primary
}

// client is an etcd client of one node, with what [load.Client] lacks.
type client struct {
	*load.Client
	Lease pb.LeaseClient
}

func (c *cluster) client(id string) *client {
	c.t.Helper()
	src, err := identity.Open(identity.Options{Files: identity.Files{CA: c.path("ca.crt"), Cert: c.path("client.crt"), Key: c.path("client.key")}})
	c.must(err)
	addr, creds := c.members[id].client, src.ClientCredentials(identity.ExpectNode(clusterID, id))
	conn, err := grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(creds), grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	c.must(err)
	c.t.Cleanup(func() { c.must(errors.Join(conn.Close())) })
	return &client{Client: load.Dial(c.t, id, addr, creds), Lease: pb.NewLeaseClient(conn)}
}
