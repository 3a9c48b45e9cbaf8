package elector

import (
	"net"
	"syscall"
	"testing"
)

func TestFailureKind(t *testing.T) {
	kind := func(from, to int, err error) string {
		addr := func(port int) net.Addr { return &net.TCPAddr{IP: net.IPv6loopback, Port: port} }
		return failureKind(&net.OpError{Op: "read", Net: "tcp", Source: addr(from), Addr: addr(to), Err: err})
	}
	first := kind(40001, 2381, syscall.ECONNRESET)
	if again := kind(40002, 2381, syscall.ECONNRESET); again != first {
		t.Errorf("each attempt would be logged: %q, then %q", first, again)
	}
	if kind(40001, 2382, syscall.ECONNRESET) == first || kind(40001, 2381, syscall.ETIMEDOUT) == first {
		t.Error("another address or another cause would not be logged")
	}
}
