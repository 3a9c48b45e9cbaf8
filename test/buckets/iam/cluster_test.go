//go:build linux

package iam

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

// site is a cluster behind a gate. Each role has a cluster file of its own: the files differ in the endpoint, which
// stands for the role's credentials.
type site struct {
	*cluster.Cluster
	t       *testing.T
	storage func(role, prefix string) map[string]any
}

func newSite(t *testing.T, storage func(role, prefix string) map[string]any) *site {
	t.Helper()
	return &site{t: t, storage: storage, Cluster: cluster.New(t, cluster.InDirectory(), cluster.WithCA(),
		cluster.FastFailover(), cluster.EtcdAPI(),
		cluster.Env("NETSY_INITIAL_CLUSTER_STATE", "new"), // except in TestInit
		cluster.Set("compaction_interval", "1s"),
		cluster.Set("elector.deregistration_timeout", "2s"),
		cluster.Set("replication.chunk_buffer.threshold_size_mb", 1),
		cluster.Set("snapshot", map[string]any{"threshold_records": 2, "retention": "10m", "keep": 2, "restore_window": "0", "keep_daily": 0}),
	)}
}

// config writes the cluster file of a role, for a cluster under a key prefix.
func (c *site) config(role, prefix string) string { return c.ConfigFileWith(c.storage(role, prefix)) }

// as gives a member the credentials of a role, for a cluster under a key prefix.
func (c *site) as(role, prefix string, m *cluster.Member) *cluster.Member {
	m.Storage = c.storage(role, prefix)
	return m
}

func (c *site) startNode(id, prefix string) *cluster.Member {
	return c.as("node", prefix, c.Node(id)).Start()
}

func (c *site) startElector(id, prefix string) *cluster.Member {
	return c.as("elector", prefix, c.Elector(id)).Start()
}

// compact runs a compactor until it exits.
func (c *site) compact(args ...string) string {
	c.t.Helper()
	m := c.as("compactor", keyPrefix, c.Compactor("compactor-1"))
	if code := m.Run(args...); code != 0 {
		c.t.Errorf("netsy-compactor %v: exit status %d\n%s", args, code, m.Out)
	}
	return m.Out.String()
}

// ctl runs netsyctl as a role, expects it to succeed, and returns all its output.
func (c *site) ctl(role, prefix string, args ...string) string {
	c.t.Helper()
	c.CtlEnv["NETSY_CONFIG"] = c.config(role, prefix)
	r := c.TryCtl(args...)
	if r.Status != 0 {
		c.t.Errorf("netsyctl %v as %s: exit status %d\n%s%s", args, role, r.Status, r.Stdout, r.Stderr)
	}
	return r.Stdout + r.Stderr
}

// write puts n large values through a node. Four of them fill a chunk.
func (c *site) write(m *cluster.Member, n int) {
	c.t.Helper()
	kv, value := m.Client().KV, bytes.Repeat([]byte("v"), 300<<10)
	for i := range n {
		m.Await(c.t.Context(), "takes a write", func(ctx context.Context) error { // the Primary may change meanwhile
			_, err := kv.Put(ctx, &pb.PutRequest{Key: fmt.Appendf(nil, "k%d", i), Value: value})
			return err
		})
	}
}
