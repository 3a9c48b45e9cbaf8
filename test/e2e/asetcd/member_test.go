//go:build linux

package asetcd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// member is a netsy-node process running under the name etcd. It gets only etcd's settings and a bucket.
type member struct {
	*proc.Proc
	t                  *testing.T
	dir, name          string
	clientAddr, peerAt string
	args, env          []string
	starts             int
}

// newMember describes a member by flags. Without a bucket it has its own.
func newMember(t *testing.T, name, bucket string, args ...string) *member {
	m := &member{t: t, dir: proc.Dir(t), name: name, clientAddr: testutil.FreeAddr(t), peerAt: "http://" + testutil.FreeAddr(t)}
	must(t, os.Symlink(tools.Path(t, "netsy-node"), filepath.Join(m.dir, "etcd")))
	m.inBucket(bucket)
	m.args = append([]string{
		"--name", name, "--data-dir", m.dataDir(), "--listen-client-urls", m.url(), "--advertise-client-urls", m.url(),
		"--listen-peer-urls", m.peerAt, "--initial-advertise-peer-urls", m.peerAt,
	}, args...)
	return m
}

func (m *member) url() string     { return "http://" + m.clientAddr }
func (m *member) dataDir() string { return filepath.Join(m.dir, "data") }

func (m *member) start(args ...string) *member {
	m.starts++
	m.Proc = proc.Start(m.t, proc.Config{
		Name: m.name, Binary: filepath.Join(m.dir, "etcd"), Args: slices.Concat(m.args, args), Env: m.env,
		LogFile: filepath.Join(m.dir, fmt.Sprintf("%d.log", m.starts)),
	})
	return m
}

// ready waits for etcd's /readyz.
func (m *member) ready() *member {
	m.t.Helper()
	m.Await(m.t.Context(), "is ready", func(ctx context.Context) error {
		status, body, err := proc.Page(ctx, m.clientAddr, "/readyz")
		if err == nil && status != 200 {
			err = fmt.Errorf("%s", body)
		}
		return err
	})
	return m
}

// ends waits for the process to exit, and checks its status and output.
func (m *member) ends(status int, saying string) {
	m.t.Helper()
	if got := m.Exit(proc.EventTimeout); got != status {
		m.t.Fatalf("%s: exit status %d, want %d", m.name, got, status)
	}
	m.AwaitOutput(m.t.Context(), saying)
}

func (m *member) wipe() { must(m.t, os.RemoveAll(m.dataDir())) }

func (m *member) client() *clientv3.Client {
	return connect(m.t, clientv3.Config{Endpoints: []string{m.url()}})
}

func connect(t *testing.T, c clientv3.Config) *clientv3.Client {
	t.Helper()
	c.Logger, c.MaxCallSendMsgSize = zap.NewNop(), 32<<20
	client, err := clientv3.New(c)
	must(t, err)
	t.Cleanup(func() { client.Close() })
	return client
}

// within returns the context of a test's calls.
func within(t *testing.T) context.Context {
	ctx, cancel := proc.WithTimeout(t.Context(), 4*proc.EventTimeout)
	t.Cleanup(cancel)
	return ctx
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
