package testserver

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/embed"
)

// CommandEnv and ArgsEnv name the environment variables that hold the server's path and its space-separated arguments.
//
// The server also gets --dir DIR and --progress-notify-interval DURATION. It must print a readyLine as one line of JSON
// once it is serving, and exit when its standard input is closed.
const (
	CommandEnv = "NETSY_TEST_SERVER"
	ArgsEnv    = "NETSY_TEST_SERVER_ARGS"
)

// readyLine holds the server's endpoints and the paths of the client's certificates. If CA is empty, the endpoints use
// plain text.
type readyLine struct {
	Endpoints []string `json:"endpoints"`
	CA        string   `json:"ca"`
	Cert      string   `json:"cert"`
	Key       string   `json:"key"`
}

// clientTLS returns nil for a server that speaks plain text.
func (r readyLine) clientTLS() (*tls.Config, error) {
	if r.CA == "" {
		return nil, nil
	}
	info := transport.TLSInfo{TrustedCAFile: r.CA, CertFile: r.Cert, KeyFile: r.Key}
	cfg, err := info.ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("client certificate of the server under test: %w", err)
	}
	return cfg, nil
}

// start runs the server under test until the test ends. A server that fails to start, or that
// ends by itself, fails the test with its log.
func start(t T, cfg *embed.Config) readyLine {
	t.Helper()
	path := os.Getenv(CommandEnv)
	if path == "" {
		t.Fatal(CommandEnv, "is not set: run these tests with `go run .` in test/kubernetes/conformance")
	}
	logPath := filepath.Join(t.TempDir(), "server.log")
	log, err := os.Create(logPath)
	if err != nil {
		t.Fatal(err)
	}
	args := append(strings.Fields(os.Getenv(ArgsEnv)), "--dir", cfg.Dir, "--progress-notify-interval", cfg.WatchProgressNotifyInterval.String())
	cmd := exec.Command(path, args...)
	cmd.Stderr = log
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal("start the server under test:", err)
	}
	t.Cleanup(func() {
		stdin.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("the server under test ended badly: %v", err)
		}
		log.Close()
		if t.Failed() {
			text, _ := os.ReadFile(logPath)
			t.Logf("log of the server under test:\n%s", text)
		}
	})
	line, err := bufio.NewReader(stdout).ReadBytes('\n')
	if err != nil {
		t.Fatal("the server under test ended before it was ready:", err)
	}
	var ready readyLine
	if err := json.Unmarshal(line, &ready); err != nil {
		t.Fatal("ready line of the server under test:", err, string(line))
	}
	return ready
}
