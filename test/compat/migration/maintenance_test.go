package migration

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	etcdutl "go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/identity"
)

// TestMaintenance uses the RPCs of an operator on three nodes, through etcd's own client and tools.
func TestMaintenance(t *testing.T) {
	n := newPlace(t).start(t, 3)
	newWorkload(t, n.Client, false).run(60)
	compacted := revision(t, n.Client) - 20
	_, err := n.Compact(within(t), compacted)
	check(t, err)
	idle, err := n.Grant(within(t), 5000)
	check(t, err)
	leased, err := n.Grant(within(t), 4000)
	check(t, err)
	_, err = n.Put(within(t), "/registry/leased", "", clientv3.WithLease(leased.ID))
	check(t, err)
	last := revision(t, n.Client)

	var nodes []clientv3.Config
	for _, endpoint := range n.cluster.Endpoints() {
		nodes = append(nodes, asAdmin(t, n, endpoint))
	}
	leader, members := sameHashes(t, nodes, compacted, last)
	t.Run("snapshot", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "snapshot.db")
		v, err := etcdutl.NewV3(zap.NewNop()).Save(within(t), nodes[(leader+1)%3], file)
		check(t, err)
		st, err := etcdutl.NewV3(zap.NewNop()).Status(file)
		check(t, err)
		if v != "3.6.0" || st.Version != v || st.Revision != last {
			t.Errorf("version %q, %+v, want revision %d", v, st, last)
		}
		e := restore(t, file)
		for _, rev := range []int64{compacted, last - 3, 0} {
			equal(t, "keys", stateAt(t, e.Client, rev), stateAt(t, n.Client, rev))
		}
		own := func(event string) bool { return strings.Contains(event, `"_netsy/`) }
		equal(t, "events", slices.DeleteFunc(eventsFrom(t, e.Client, compacted+1, last-1), own), eventsFrom(t, n.Client, compacted+1, last-1))
		ttl := leasesOf(t, e)
		if all := leasesOf(t, &etcd{Client: n.Client}); len(ttl) != len(all) || ttl[idle.ID] < 4900 || ttl[leased.ID] < 3900 || ttl[leased.ID] > 4000 {
			t.Errorf("leases %v, want %v", ttl, all)
		}
	})
	t.Run("move leader", func(t *testing.T) { moveLeader(t, nodes, members, leader) })
}

// asAdmin returns an admin's client configuration for one node.
func asAdmin(t *testing.T, n *netsy, endpoint string) clientv3.Config {
	t.Helper()
	src, err := identity.Open(identity.Options{Files: n.cluster.AdminFiles()})
	check(t, err)
	return clientv3.Config{Endpoints: []string{endpoint}, TLS: src.ClientTLS(identity.ExpectAnyNode("dev-cluster")), DialTimeout: patience, Logger: zap.NewNop()}
}

func connect(t *testing.T, cfg clientv3.Config) *clientv3.Client {
	t.Helper()
	c, err := clientv3.New(cfg)
	check(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// sameHashes compares the nodes, and returns which one leads and their ids.
func sameHashes(t *testing.T, nodes []clientv3.Config, compacted, last int64) (leader int, members []uint64) {
	t.Helper()
	hashes := map[uint32]bool{}
	for i, cfg := range nodes {
		c := connect(t, cfg)
		_, err := c.Get(within(t), "any") // wait for the node to catch up
		check(t, err)
		h, err := c.HashKV(within(t), cfg.Endpoints[0], last)
		check(t, err)
		if h.CompactRevision != compacted || h.HashRevision != last {
			t.Errorf("%+v, want revision %d, compacted at %d", h, last, compacted)
		}
		hashes[h.Hash] = true
		st, err := c.Status(within(t), cfg.Endpoints[0])
		check(t, err)
		if st.RaftIndex < uint64(last) || st.RaftAppliedIndex < uint64(last) || st.RaftTerm == 0 {
			t.Errorf("%+v", st)
		}
		if members = append(members, st.Header.MemberId); st.Leader == st.Header.MemberId {
			leader = i
		}
	}
	if len(hashes) != 1 {
		t.Errorf("hashes %v", hashes)
	}
	return leader, members
}

func moveLeader(t *testing.T, nodes []clientv3.Config, members []uint64, leader int) {
	next := (leader + 1) % 3
	old, other := connect(t, nodes[leader]), connect(t, nodes[next])
	if _, err := other.MoveLeader(within(t), members[next]); !errors.Is(err, rpctypes.ErrNotLeader) {
		t.Errorf("asked a follower: %v", err)
	}
	if _, err := old.MoveLeader(within(t), 42); !errors.Is(err, rpctypes.ErrBadLeaderTransferee) {
		t.Errorf("to nobody: %v", err)
	}
	ctx := within(t)
	_, err := old.MoveLeader(ctx, members[next])
	for status.Code(err) == codes.FailedPrecondition && ctx.Err() == nil { // the target has only just started following
		time.Sleep(50 * time.Millisecond)
		_, err = old.MoveLeader(ctx, members[next])
	}
	check(t, err)
	for _, c := range []*clientv3.Client{old, other} {
		_, err := c.Put(within(t), "/registry/moved", "")
		check(t, err)
		if st, err := c.Status(within(t), c.Endpoints()[0]); err != nil || st.Leader != members[next] {
			t.Errorf("%+v, %v, want leader %d", st, err, members[next])
		}
	}
}
