package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// The stores that NETSY_TEST_TARGET can select. The default is Netsy.
const (
	TargetNetsy = "netsy"
	TargetEtcd  = "etcd"
)

// Targets that serve only as migration sources.
const (
	TargetEtcd35         = "etcd-3.5"
	TargetEtcd36         = "etcd-3.6"
	TargetKine           = "kine-sqlite"
	TargetKinePostgreSQL = "kine-postgresql"
	TargetKineMariaDB    = "kine-mariadb"
)

// Shape is how many processes a store has. etcd has no electors.
type Shape struct {
	Nodes, Electors int
	Compaction      time.Duration // interval and retention of Netsy's automatic compaction, or 0 for the defaults
}

// Store is kube-apiserver's storage backend.
type Store struct {
	Endpoints       []string       // one per node
	Certs           identity.Files // of a client; zero for plain text
	Nodes, Electors []*Member
	Netsy           *cluster.Cluster // nil for the other targets

	t        testing.TB
	database *Process // under a kine; nil if there is none
}

// NewStore prepares a store. etcdAPI is Netsy's setting of that name.
func NewStore(t testing.TB, target, etcdAPI string, shape Shape) *Store {
	t.Helper()
	switch target {
	case TargetEtcd, TargetEtcd35, TargetEtcd36:
		return newEtcd(t, target, shape.Nodes)
	case TargetKine, TargetKinePostgreSQL, TargetKineMariaDB:
		return newKine(t, target)
	}
	opts := []cluster.Option{cluster.WithCA(), cluster.Nodes(shape.Nodes), cluster.Electors(shape.Electors), cluster.Set("etcd_api", etcdAPI),
		cluster.Set("compaction_interval", cmp.Or(shape.Compaction, 5*time.Minute).String()),
		cluster.Set("compaction_retention", shape.Compaction.String())}
	if shape.Nodes == 1 { // each of the suites' thousands of writes in sequence would wait for the bucket
		opts = append(opts, cluster.InDirectory())
	}
	return On(t, cluster.New(t, opts...))
}

// On returns a Netsy cluster as a store.
func On(t testing.TB, c *cluster.Cluster) *Store {
	s := &Store{t: t, Netsy: c, Endpoints: c.Endpoints(), Certs: c.ClientCerts}
	member := func(m *cluster.Member, leads string) *Member {
		return &Member{process: netsyProcess{m}, Name: m.ID, t: t, health: m.HealthAddr, leads: leads}
	}
	for _, m := range c.Nodes() {
		s.Nodes = append(s.Nodes, member(m, "\nnetsy_node_primary 1\n"))
	}
	for _, m := range c.Electors() {
		s.Electors = append(s.Electors, member(m, "\nnetsy_elector_epoch ")) // only the leader has this metric
	}
	return s
}

// Members returns the nodes and the electors.
func (s *Store) Members() []*Member { return slices.Concat(s.Nodes, s.Electors) }

// Start starts all members. It doesn't wait until they serve: kube-apiserver does.
func (s *Store) Start() {
	s.t.Helper()
	for _, m := range s.Members() {
		m.Start()
	}
}

// Stop stops all processes that the test has left running.
func (s *Store) Stop() {
	s.t.Helper()
	if s.Netsy != nil {
		s.Netsy.StopAll()
		return
	}
	for _, m := range s.Nodes {
		m.Stop()
	}
	if s.database != nil {
		s.database.Stop()
	}
}

// Client returns an etcd client of some of the store's endpoints, which lasts until the test ends.
func (s *Store) Client(endpoints ...string) *clientv3.Client {
	s.t.Helper()
	if s.Netsy != nil {
		return s.Netsy.EtcdAs(s.Certs, endpoints...)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
	must(s.t, err)
	s.t.Cleanup(func() { client.Close() })
	return client
}

// Leader waits until one of the members reports that it is the leader, and returns it.
func (s *Store) Leader(members []*Member) (leader *Member) {
	s.t.Helper()
	proc.Until(s.t, s.t.Context(), "a member of the store leads", func(ctx context.Context) error {
		for _, leader = range members {
			if text, err := leader.Metrics(ctx); err == nil && strings.Contains(text, leader.leads) {
				return nil
			}
		}
		return errors.New("none says so")
	})
	return leader
}

// Member is a process of the store.
type Member struct {
	process
	Name    string
	DataDir string // set only for etcd

	t      testing.TB
	health string // address of /readyz and /metrics
	leads  string // text in /metrics while it is the Primary, etcd's leader, or the leading elector
}

// process controls a member of any kind of store.
type process interface {
	Start()
	Stop()
	Kill()
	Pause()
	Resume()
	Running() bool
}

type netsyProcess struct{ *cluster.Member }

func (p netsyProcess) Start() { p.Member.Start() }

// Metrics returns the member's /metrics.
func (m *Member) Metrics(ctx context.Context) (string, error) { return m.page(ctx, "/metrics") }

// AwaitReady waits until the member reports that it is ready.
func (m *Member) AwaitReady() {
	m.t.Helper()
	proc.Until(m.t, m.t.Context(), m.Name+" is ready", func(ctx context.Context) error {
		if !m.Running() {
			m.t.Fatalf("%s has ended", m.Name)
		}
		_, err := m.page(ctx, "/readyz")
		return err
	})
}

func (m *Member) page(ctx context.Context, path string) (string, error) {
	status, body, err := proc.Page(ctx, m.health, path)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("%s of %s: status %d: %s", path, m.Name, status, body)
	}
	return string(body), err
}
