package server

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/netsy-io/netsy/internal/admission"
	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
)

// checkInitial keeps a new node in etcd's place out of any cluster but the one that its flags describe. It only reads.
// A node that has run before may start, because its disk may be all that is left of a lost bucket.
func (d *process) checkInitial(ctx context.Context) error {
	in := d.options.Initial
	if in == nil || mvcc.Exists(d.DataDir) {
		return nil
	}
	backoff := wait.Backoff{First: time.Second, Longest: 10 * time.Second}
	for {
		err := d.awaitStorage(ctx, func() error {
			if err := d.learnClusterID(ctx); err != nil {
				return err
			}
			return admission.CheckInitial(ctx, d.store, d.Cluster.ClusterID, *in, livePeers(ctx, in.Peers))
		})
		if errors.As(err, new(*admission.RefusedError)) {
			return &Misconfigured{err}
		} else if !errors.Is(err, admission.ErrPeersElsewhere) {
			return err
		}
		d.tellStatus("waiting: " + err.Error())
		d.log.Warn("waiting, so as not to serve a second cluster", "event", logevent.PeersElsewhere, "error", err)
		if cause := backoff.Wait(ctx); cause != nil {
			return cause
		}
	}
}

// peerTimeout bounds the wait for named peers whose machines are down.
const peerTimeout = 3 * time.Second

func livePeers(ctx context.Context, peers []admission.Peer) []admission.Peer {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	live := make([]admission.Peer, len(peers))
	var asking sync.WaitGroup
	for i, p := range peers {
		asking.Go(func() {
			if serverAnswers(ctx, p.Address) {
				live[i] = p
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(live, func(p admission.Peer) bool { return p.Address == "" })
}

// serverAnswers reports whether a TLS greeting gets any answer; etcd without TLS sends an HTTP error. An accepted
// connection would prove nothing, because Docker's and service meshes' proxies accept for servers that don't run.
func serverAnswers(ctx context.Context, address string) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	heard := &hearingConn{Conn: conn}
	// The newline in the protocol's name ends the request line for which an HTTP server waits.
	_ = tls.Client(heard, &tls.Config{ServerName: "peer.invalid", NextProtos: []string{"h2", "\n"}}).HandshakeContext(ctx)
	return heard.bytes > 0
}

type hearingConn struct {
	net.Conn
	bytes int
}

func (c *hearingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bytes += n
	return n, err
}
