//go:build linux

package partial

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
)

// An endpoint is one of kube-apiserver's --etcd-servers: an address that passes from a machine to its successor. It
// checks no health, so kube-apiserver keeps sending requests to a failed machine.
type endpoint struct {
	addr string
	t    *testing.T

	mu         sync.Mutex
	target     string
	ctx        context.Context // of the connections to target
	disconnect context.CancelFunc
}

func newEndpoint(t *testing.T) *endpoint {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	e := &endpoint{addr: l.Addr().String(), t: t}
	e.ctx, e.disconnect = context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { e.serve(conn) })
		}
	})
	t.Cleanup(func() {
		l.Close()
		wg.Wait()
	})
	return e
}

// forwardTo closes all connections, and sends new ones to target. If target is empty, new ones are closed too.
func (e *endpoint) forwardTo(target string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.disconnect()
	e.target = target
	e.ctx, e.disconnect = context.WithCancel(e.t.Context())
}

func (e *endpoint) serve(in net.Conn) {
	e.mu.Lock()
	target := e.target
	ctx, cancel := context.WithCancel(e.ctx)
	e.mu.Unlock()
	defer cancel()

	var wg sync.WaitGroup
	defer wg.Wait()
	defer in.Close()
	out, err := new(net.Dialer).DialContext(ctx, "tcp", target)
	if err != nil {
		return
	}
	defer out.Close()
	wg.Go(func() { _, _ = io.Copy(in, out); cancel() })
	wg.Go(func() { _, _ = io.Copy(out, in); cancel() })
	<-ctx.Done()
}
