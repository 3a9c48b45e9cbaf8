package harness

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// Ports are taken and claimed as by internal/base/testutil/freeport, whose module this one doesn't require.
const lowestPort, highestPort = 12000, 32000

var claims struct {
	sync.Mutex
	held []net.Listener
}

// freePorts returns loopback addresses that are the caller's for the whole run. Processes keep
// theirs when they start again.
func freePorts(n int) ([]string, error) {
	claims.Lock()
	defer claims.Unlock()
	var addresses []string
	for range 100 * n {
		if len(addresses) == n {
			return addresses, nil
		}
		port := lowestPort + 2*rand.IntN((highestPort-lowestPort)/2)
		next, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port+1)))
		if err != nil {
			continue
		}
		claims.held = append(claims.held, next)
		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
		l, err := net.Listen("tcp", address)
		if err != nil {
			continue // somebody else's
		}
		if err := l.Close(); err != nil {
			return nil, fmt.Errorf("try a port: %w", err)
		}
		addresses = append(addresses, address)
	}
	return nil, errors.New("no free ports")
}
