package etcddiff

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// access holds a server's endpoints and the paths of the client's certificates. If CA is empty, the endpoints use plain
// text.
type access struct {
	Endpoints []string `json:"endpoints"`
	CA        string   `json:"ca"`
	Cert      string   `json:"cert"`
	Key       string   `json:"key"`
}

// server is one side of the comparison.
type server struct {
	access
	conn  *grpc.ClientConn
	KV    pb.KVClient
	Lease pb.LeaseClient
	Watch pb.WatchClient
	stop  func() error
}

func (s *server) close() error { return errors.Join(s.conn.Close(), s.stop()) }

// connect opens the one connection that all requests share. The options are for broken_test.go.
func connect(a access, stop func() error, opts ...grpc.DialOption) (*server, error) {
	creds := insecure.NewCredentials()
	if a.CA != "" {
		info := transport.TLSInfo{TrustedCAFile: a.CA, CertFile: a.Cert, KeyFile: a.Key}
		cfg, err := info.ClientConfig()
		if err != nil {
			return nil, errors.Join(fmt.Errorf("client certificate: %w", err), stop())
		}
		creds = credentials.NewTLS(cfg)
	}
	endpoint, err := url.Parse(a.Endpoints[0])
	if err != nil {
		return nil, errors.Join(err, stop())
	}
	target := endpoint.Host
	if endpoint.Scheme == "unix" {
		target = endpoint.String()
	}
	conn, err := grpc.NewClient(target, append(opts, grpc.WithTransportCredentials(creds))...)
	if err != nil {
		return nil, errors.Join(err, stop())
	}
	return &server{
		access: a, conn: conn, stop: stop,
		KV: pb.NewKVClient(conn), Lease: pb.NewLeaseClient(conn), Watch: pb.NewWatchClient(conn),
	}, nil
}

// startEtcd runs an empty etcd. program is its name in package tools.
func startEtcd(ctx context.Context, t testing.TB, program string, opts ...grpc.DialOption) (*server, error) {
	client, peer := "http://"+testutil.FreeAddr(t), "http://"+testutil.FreeAddr(t)
	p := proc.Start(t, proc.Config{Name: program, Binary: program, LogFile: filepath.Join(t.TempDir(), "log"), Args: []string{
		"--data-dir", "data", "--unsafe-no-fsync", "--bcrypt-cost", "4", "--log-level", "error",
		"--listen-client-urls", client, "--advertise-client-urls", client,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default=" + peer,
	}})
	stop := func() error {
		p.Signal(syscall.SIGKILL)
		<-p.Done
		return nil
	}
	if err := awaitEtcd(ctx, client); err != nil {
		return nil, errors.Join(fmt.Errorf("start %s: %w", program, err), stop())
	}
	return connect(access{Endpoints: []string{client}}, stop, opts...)
}

// awaitEtcd waits until etcd answers. It has its own connection, because broken_test.go alters the server's.
func awaitEtcd(ctx context.Context, endpoint string) error {
	ctx, cancel := proc.WithTimeout(ctx, proc.EventTimeout)
	defer cancel()
	s, err := connect(access{Endpoints: []string{endpoint}}, func() error { return nil })
	if err != nil {
		return err
	}
	_, err = s.KV.Range(ctx, everything, grpc.WaitForReady(true))
	return errors.Join(err, s.close())
}

// startNetsy runs the development server built from this repository, with an empty store. It
// prints one line once it serves, and ends when its standard input does. ctx bounds the start.
func startNetsy(ctx context.Context, binary, dir string, flags ...string) (*server, error) {
	cmd := exec.Command(binary, append([]string{"--dir", dir}, flags...)...)
	var log strings.Builder
	cmd.Stderr = &log
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", binary, err)
	}
	stop := func() error {
		stdin.Close()
		if err := cmd.Wait(); err != nil {
			return fmt.Errorf("server ended badly: %w; its log:\n%s", err, log.String())
		}
		return nil
	}
	defer context.AfterFunc(ctx, func() { cmd.Process.Kill() })()
	var a access
	line, err := bufio.NewReader(stdout).ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(line, &a)
	}
	if err == nil && len(a.Endpoints) == 0 {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("ready line of %s: %w", binary, err), stop())
	}
	return connect(a, stop)
}
