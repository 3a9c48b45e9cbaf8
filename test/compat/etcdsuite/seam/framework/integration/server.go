//go:build integration

package integration

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/client/pkg/v3/testutil"
	"go.etcd.io/etcd/client/pkg/v3/transport"
)

// serverEnv names the environment variable that holds the path of the server under test. test/devserver documents its
// protocol.
const serverEnv = "NETSY_TEST_SERVER"

// dataEnv names the environment variable that holds the directory for the servers' files.
const dataEnv = "NETSY_TEST_SERVER_DATA"

// server is a running cluster under test.
type server struct {
	cmd  *exec.Cmd
	in   io.WriteCloser
	out  *bufio.Reader
	log  string // file
	stop func() error
	mu   sync.Mutex // held from a command to its answer

	addresses []string // one per node
	tls       *tls.Config
}

// startServer starts a cluster. It ends with the test at the latest.
func startServer(t testutil.TB, args ...string) *server {
	t.Helper()
	path := os.Getenv(serverEnv)
	if path == "" {
		t.Fatalf("%s is not set: run these tests with `go run .` in test/compat/etcdsuite", serverEnv)
	}
	dir, err := os.MkdirTemp(os.Getenv(dataEnv), "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) }) // the suite removes what is left
	s := &server{log: filepath.Join(dir, "server.log")}
	log, err := os.Create(s.log)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	s.cmd = exec.Command(path, append(args, "-dir", filepath.Join(dir, "cluster"), "-log-level", "warn")...)
	s.cmd.Stderr = log
	if s.in, err = s.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := s.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	s.out = bufio.NewReader(out)
	if err := s.cmd.Start(); err != nil {
		t.Fatalf("start the server under test: %v", err)
	}
	var stopping atomic.Bool
	ended := make(chan error, 1)
	go func() {
		err := s.cmd.Wait()
		if !stopping.Load() { // tests would wait for it, some forever
			text, _ := os.ReadFile(s.log)
			panic(fmt.Sprintf("the server under test ended by itself: %v\n%s", err, text))
		}
		ended <- err
	}()
	s.stop = sync.OnceValue(func() error {
		stopping.Store(true)
		s.in.Close() // makes the server exit
		return <-ended
	})
	t.Cleanup(func() {
		err := s.stop()
		if err != nil {
			t.Errorf("the server under test ended badly: %v", err)
		}
		if text, _ := os.ReadFile(s.log); t.Failed() && len(text) > 0 {
			t.Logf("log of the server under test:\n%s", text)
		}
	})
	if err := s.connect(); err != nil {
		t.Fatalf("the server under test: %v", err)
	}
	return s
}

// connect reads the server's ready line.
func (s *server) connect() error {
	var ready struct {
		Endpoints     []string
		CA, Cert, Key string
	}
	if err := s.read(&ready); err != nil {
		return err
	}
	for _, e := range ready.Endpoints {
		u, err := url.Parse(e)
		if err != nil {
			return err
		}
		s.addresses = append(s.addresses, u.Host)
	}
	info := transport.TLSInfo{TrustedCAFile: ready.CA, CertFile: ready.Cert, KeyFile: ready.Key}
	var err error
	if s.tls, err = info.ClientConfig(); err != nil {
		return err
	}
	s.tls.NextProtos = []string{"h2"}
	return nil
}

// do has the server "stop" or "start" the i-th node, and waits until that is done.
func (s *server) do(what string, i int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := fmt.Fprintln(s.in, what, strconv.Itoa(i)); err != nil {
		return err
	}
	var answer struct{ Error string }
	if err := s.read(&answer); err != nil {
		return err
	}
	if answer.Error != "" {
		return fmt.Errorf("%s node %d: %s", what, i, answer.Error)
	}
	return nil
}

func (s *server) read(v any) error {
	line, err := s.out.ReadBytes('\n')
	if err != nil {
		return fmt.Errorf("it ended: %w", err)
	}
	return json.Unmarshal(line, v)
}

// node is one node of a server, as the far end of a bridge: the tests speak plain text to the
// bridge, which has the certificate that Netsy wants to see.
type node struct {
	server *server
	i      int
	id     uint64
}

// Dial returns a closed connection if the node is down, because an error would shut down the bridge.
func (n *node) Dial() (net.Conn, error) {
	conn, err := tls.Dial("tcp", n.server.addresses[n.i], n.server.tls)
	if err != nil {
		ended, other := net.Pipe()
		return ended, other.Close()
	}
	return conn, nil
}

// memberBridge is the bridge in front of a node.
type memberBridge struct {
	Bridge
	node *node
}
