package devcluster

import (
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/netsy-io/netsy/internal/peer"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/internal/status/statuspage"
	"github.com/netsy-io/netsy/pkg/node"
)

// health is a node's health port, with the status page.
type health struct {
	addr   string // host:port
	server *http.Server
	page   *statuspage.Page
	served chan struct{} // closed when the server has ended
}

// serveHealth opens node i's health port: the configured one or, since nothing but a browser
// depends on it, any other that is free.
func (c *Cluster) serveHealth(i int, n *node.Node, d peer.Dialer) (*health, error) {
	l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(c.o.HealthPort+i)))
	if err != nil {
		if l, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return nil, err
		}
	}
	h := &health{addr: l.Addr().String(), served: make(chan struct{}), page: statuspage.New(statuspage.Options{
		ClusterID: c.o.ClusterID, Store: c.store, Known: n.ClusterState, Role: "netsy-node", Name: nodeID(i),
		Ask: clusterview.AskBy(d), Source: d.Source, Logger: c.o.Logger.Named("statuspage"),
	})}
	h.server = &http.Server{Handler: h.page.Handler(n.HealthHandler(nil)), ReadHeaderTimeout: 10 * time.Second}
	go func() { // ends with close
		defer close(h.served)
		_ = h.server.Serve(l) // http.ErrServerClosed
	}()
	return h, nil
}

func (h *health) close() {
	_ = h.server.Close() // of the listener, which ends in any case
	<-h.served
	h.page.Close()
}
