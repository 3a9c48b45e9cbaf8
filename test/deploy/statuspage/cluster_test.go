//go:build linux

package statuspage

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

const clusterID = "shop-prod"

// newCluster prepares a cluster of n nodes, each with an elector in its process.
func newCluster(t *testing.T, n int, opts ...cluster.Option) *cluster.Cluster {
	t.Helper()
	opts = append(opts, cluster.WithCA(), cluster.Named(clusterID), cluster.Nodes(n), cluster.NodeArgs("--with-elector"), cluster.EtcdAPI())
	return cluster.New(t, opts...)
}

// view holds the fields of /status.json that the tests check.
type view struct {
	Primary *struct {
		NodeID string `json:"node_id"`
	}
	Durability struct {
		Mode   string
		Voters []any
	}
	Elector *struct {
		LeaderID string `json:"leader_id"`
	}
	Nodes []struct {
		NodeID string `json:"node_id"`
		State  *struct{ Health string }
	}
	Page struct {
		Findings []struct{ Level, What string }
	} `json:"status_page"`
}

// await waits until a member's /status.json satisfies cond.
func await(t *testing.T, m *cluster.Member, what string, cond func(view) bool) (v view) {
	t.Helper()
	m.Await(t.Context(), what, func(ctx context.Context) error {
		status, body, err := proc.Page(ctx, m.HealthAddr, "/status.json")
		if err != nil {
			return err
		}
		v = view{}
		if err := json.Unmarshal(body, &v); err != nil {
			return fmt.Errorf("%d: %w: %s", status, err, body)
		}
		if !cond(v) {
			return fmt.Errorf("it says %s", body)
		}
		return nil
	})
	return v
}

// write puts n keys, eight at a time.
func write(t *testing.T, m *cluster.Member, n int) {
	t.Helper()
	client := m.Etcd()
	var g errgroup.Group
	g.SetLimit(8)
	for i := range n {
		g.Go(func() error {
			_, err := client.Put(t.Context(), fmt.Sprint("secret-key-", i), "secret-value")
			return err
		})
	}
	if err := g.Wait(); err != nil {
		t.Fatal(err)
	}
}
