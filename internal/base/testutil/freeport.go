package testutil

import (
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"
)

// Ports are taken from below the range that the kernel gives to outgoing
// connections, so that nobody takes a node's port while it is down.
const lowestPort, highestPort = 12000, 32000

// A process claims an even port by listening on the next one until it exits. That keeps the tests of
// other packages away from it, which run at the same time in other processes.
var claims struct {
	sync.Mutex
	held []net.Listener // the garbage collector would close them
}

// FreeAddr returns a loopback address that is the caller's for the whole run.
func FreeAddr(t testing.TB) string {
	t.Helper()
	for range 1000 {
		if port := lowestPort + 2*rand.IntN((highestPort-lowestPort)/2); claim(port) {
			return loopback(port)
		}
	}
	t.Fatal("no free port")
	return ""
}

// claim reports whether the port was neither claimed nor in use.
func claim(port int) bool {
	next, err := net.Listen("tcp", loopback(port+1))
	if err != nil {
		return false
	}
	claims.Lock()
	claims.held = append(claims.held, next)
	claims.Unlock()
	l, err := net.Listen("tcp", loopback(port))
	if err != nil || l.Close() != nil {
		return false
	}
	// A child that another test has just forked keeps the listener open until it has started its program.
	conn, err := net.Dial("tcp", loopback(port))
	if err == nil {
		_ = conn.Close()
	}
	return err != nil
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
