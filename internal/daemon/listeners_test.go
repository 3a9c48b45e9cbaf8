package daemon

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/config"
)

// TestUnixSocketInTheWay: only the socket of a process that has ended is replaced.
func TestUnixSocketInTheWay(t *testing.T) {
	t.Chdir(t.TempDir()) // a socket's path must be short
	open := func(path string) (net.Listener, error) {
		return listenAtOne(config.Endpoint{Flag: config.ListenClientFlag, Network: "unix", Address: path})
	}
	first, err := open("socket")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile("file", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for path, says := range map[string]string{
		"socket": "another process's socket", "file": "a file of another kind", filepath.Join("no", "socket"): "doesn't exist: create it",
	} {
		if _, err := open(path); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: got %v, want %q", path, err, says)
		}
	}
	first.(*net.UnixListener).SetUnlinkOnClose(false) // as after a kill
	first.Close()
	second, err := open("socket")
	if err != nil {
		t.Fatal(err)
	}
	second.Close()
}

func TestListenersLeaveFilesToTheNode(t *testing.T) {
	for _, c := range []struct{ files, listeners, each int }{{1024, 1, 512}, {1024, 2, 256}, {65536, 2, 31744}, {4, 8, 1}} {
		if got := connectionsEach(c.files, c.listeners); got != c.each {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
