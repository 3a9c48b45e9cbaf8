package devcluster_test

import (
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/netsy-io/netsy/pkg/devcluster"
)

func TestStoppedNodeKeepsItsPort(t *testing.T) {
	c := start(t, devcluster.Options{Dir: t.TempDir()})
	addr, err := net.ResolveTCPAddr("tcp", strings.TrimPrefix(c.Endpoints()[0], "https://"))
	if err := errors.Join(err, c.StopNode(0)); err != nil {
		t.Fatal(err)
	}
	if _, err := net.DialTCP("tcp", nil, addr); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a connection to the port: %v, want it refused", err)
	}
	if _, err := net.DialTCP("tcp", addr, addr); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("a connection from the port: %v, want the address to be in use", err)
	}
	if err := c.StartNode(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
}
