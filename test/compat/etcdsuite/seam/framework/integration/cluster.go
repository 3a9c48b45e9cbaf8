//go:build integration

// These functions take the place of those that etcd's package has under the same names, so that
// its tests find Netsy where they expect an etcd. All else in the package stays etcd's.
package integration

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/testutil"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
	"go.etcd.io/etcd/server/v3/storage"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

// poll is the polling interval.
const poll = 10 * time.Millisecond

// reconnect bounds how long a client waits before it tries again to reach a node that was stopped.
const reconnect = time.Second

// NewCluster starts a Netsy cluster. It honors the size, quota, progress notification interval and client limits in
// cfg. Tests that depend on other settings are listed as exceptions.
func NewCluster(t testutil.TB, cfg *ClusterConfig) *Cluster {
	t.Helper()
	assertInTestContext(t)
	own := *cfg
	own.PeerTLS = nil // Netsy has its own
	interval := cfg.WatchProgressNotifyInterval
	if interval == 0 {
		interval = v3rpc.GetProgressReportInterval() // some tests set this global
	}
	quota := cmp.Or(cfg.QuotaBackendBytes, storage.DefaultQuotaBytes) // Netsy's own default is none
	s := startServer(t, "-like-etcd", "-nodes", strconv.Itoa(cfg.Size), "-progress-notify-interval", interval.String(), "-quota", strconv.FormatInt(quota, 10))
	c := &Cluster{Cfg: &own, LastMemberNum: cfg.Size}
	for i := range s.addresses {
		m, err := newMember(t, &own, s, i)
		if err != nil {
			t.Fatalf("member %d: %v", i, err)
		}
		c.Members = append(c.Members, m)
	}
	return c
}

func newMember(t testutil.TB, cfg *ClusterConfig, s *server, i int) (*Member, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	address := "http://" + l.Addr().String()
	if cfg.ClientTLS != nil { // the certificates are the tests' own, which Netsy doesn't know
		server, err := cfg.ClientTLS.ServerConfig()
		if err != nil {
			return nil, err
		}
		server.NextProtos = []string{"h2"}
		address = "https://localhost:" + strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
		l = tls.NewListener(l, server)
	}
	n := &node{server: s, i: i}
	m := &Member{
		ClientTLSInfo: cfg.ClientTLS,
		MemberNumber:  i, UseBridge: true, UseTCP: true, GRPCURL: address, GRPCBridge: memberBridge{newBridge(n, l), n},
		DialOptions: []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: reconnect / 10, Multiplier: 1.6, Jitter: 0.2, MaxDelay: reconnect}, MinConnectTimeout: RequestTimeout,
		})},
		ClientMaxCallSendMsgSize: cfg.ClientMaxCallSendMsgSize, ClientMaxCallRecvMsgSize: cfg.ClientMaxCallRecvMsgSize,
	}
	t.Cleanup(m.GRPCBridge.Close)
	m.Name = fmt.Sprintf("m%d", i)
	m.Logger, m.LogObserver = memberLogger(t, m.Name)
	if m.ClientURLs, err = types.NewURLs([]string{m.GRPCURL}); err != nil {
		return nil, err
	}
	if m.Client, err = NewClientV3(m); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), RequestTimeout)
	defer cancel()
	status, err := m.Client.Status(ctx, m.GRPCURL)
	if err != nil {
		return nil, err
	}
	n.id = status.Header.MemberId
	return m, nil
}

func (m *Member) node() *node { return m.GRPCBridge.(memberBridge).node }

// ID returns the member's id.
func (m *Member) ID() types.ID { return types.ID(m.node().id) }

// Stop stops the member's node, gracefully.
func (m *Member) Stop(t testutil.TB) {
	m.Closed = true
	m.GRPCBridge.DropConnections()
	if err := m.node().server.do("stop", m.node().i); err != nil {
		t.Fatal(err)
	}
}

// Restart starts a stopped member.
func (m *Member) Restart(testutil.TB) error {
	m.Closed = false
	return m.node().server.do("start", m.node().i)
}

// Terminate stops the member for good.
func (m *Member) Terminate(t testutil.TB) { m.Stop(t) }

// WaitOK waits until the member answers.
func (m *Member) WaitOK(t testutil.TB) { m.WaitStarted(t) }

// Terminate ends the cluster.
func (c *Cluster) Terminate(t testutil.TB) {
	for _, m := range c.Members {
		for _, cli := range []*clientv3.Client{m.Client, m.ServerClient} { // the second is some tests' own
			if cli != nil {
				cli.Close()
			}
		}
	}
	for _, m := range c.Members {
		m.GRPCBridge.Close()
	}
	if err := c.Members[0].node().server.stop(); err != nil && t != nil {
		t.Errorf("the server under test ended badly: %v", err)
	}
}

// WaitMembersForLeader waits until the running members agree on a leader among them, and returns its index in membs.
func (c *Cluster) WaitMembersForLeader(t testing.TB, membs []*Member) int {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); time.Sleep(poll) {
		leaders := leadersOf(membs)
		if len(leaders) != 1 {
			continue
		}
		for i, m := range membs {
			if leaders[uint64(m.ID())] {
				return i
			}
		}
	}
	t.Fatal("no leader in 30 s")
	return -1
}

// WaitMembersNoLeader waits until no member that runs knows a leader.
func (c *Cluster) WaitMembersNoLeader(membs []*Member) {
	for {
		if leaders := leadersOf(membs); len(leaders) == 0 || len(leaders) == 1 && leaders[0] {
			return
		}
		time.Sleep(poll)
	}
}

// leadersOf returns the leader ids that the running members report, with 0 for no leader.
func leadersOf(membs []*Member) map[uint64]bool {
	leaders := map[uint64]bool{}
	for _, m := range membs {
		if !m.Closed {
			leaders[m.leader()] = true
		}
	}
	return leaders
}

// leader returns the id of the leader that the member knows, or 0.
func (m *Member) leader() uint64 {
	cli, err := NewClientV3(m) // tests may have closed the member's own
	if err != nil {
		return 0
	}
	defer cli.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if _, err := cli.Get(ctx, "0", clientv3.WithCountOnly()); err != nil {
		return 0
	}
	status, err := cli.Status(ctx, m.GRPCURL)
	if err != nil {
		return 0
	}
	return status.Leader
}
