package migration

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// patience bounds each wait for another system; none takes more than seconds.
const patience = time.Minute

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// etcd is a real etcd.
type etcd struct {
	*clientv3.Client
	server *proc.Proc
}

// startEtcd starts etcd 3.6 with dir as its data directory.
func startEtcd(t testing.TB, dir string) *etcd {
	t.Helper()
	return startProgram(t, "etcd", dir)
}

// startProgram starts the etcd that package tools knows by the given name.
func startProgram(t testing.TB, program, dir string) *etcd {
	t.Helper()
	client, peer := "http://"+testutil.FreeAddr(t), "http://"+testutil.FreeAddr(t)
	return serve(t, client, program, "--data-dir", dir, "--unsafe-no-fsync", "--listen-client-urls", client, "--advertise-client-urls", client,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
}

// serve runs a server until the test ends, and returns once it answers.
func serve(t testing.TB, endpoint, program string, args ...string) *etcd {
	t.Helper()
	p := proc.Start(t, proc.Config{Name: filepath.Base(program), Binary: program, Args: args, LogFile: filepath.Join(t.TempDir(), "log")})
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, DialTimeout: patience, Logger: zap.NewNop()})
	check(t, err)
	t.Cleanup(func() { c.Close() })
	revision(t, c)
	return &etcd{c, p}
}

// stop stops etcd cleanly.
func (e *etcd) stop() {
	e.Close()
	e.server.Stop()
}

// save is the equivalent of `etcdctl snapshot save`. The server appends the hash.
func (e *etcd) save(t testing.TB) string {
	t.Helper()
	r, err := e.Snapshot(t.Context())
	check(t, err)
	defer r.Close()
	path := filepath.Join(t.TempDir(), "etcd.db")
	f, err := os.Create(path)
	check(t, err)
	_, err = io.Copy(f, r)
	check(t, err)
	check(t, f.Close())
	return path
}

// restore runs `etcdutl snapshot restore`, and starts etcd on the result.
func restore(t testing.TB, file string) *etcd {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "restored")
	out, err := exec.CommandContext(within(t), tools.Path(t, "etcdutl"), "snapshot", "restore", file, "--data-dir", dir).CombinedOutput()
	if err != nil {
		t.Fatalf("etcdutl: %v\n%s", err, out)
	}
	return startEtcd(t, dir)
}

func within(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}
