package admission

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

// Initial holds the --initial-cluster flags. As in etcd, they apply only to a process without data.
type Initial struct {
	State     InitialState
	TokenHash string // hash of --initial-cluster-token; empty if none was given
	Peers     []Peer // the other members
}

// Peer is a member that --initial-cluster names.
type Peer struct{ Name, Address string }

// ErrPeersElsewhere means that some members of --initial-cluster are running, but none of them is registered in the
// bucket. This may be temporary: they may be about to register, or be etcd members that are about to be stopped.
var ErrPeersElsewhere = errors.New("the other members don't use this bucket")

// checkInitial keeps a new process out of any cluster but the one that etcd's flags describe. A node
// that has belonged to a cluster is exempt, because its disk may be all that is left of a lost bucket.
func checkInitial(ctx context.Context, s *bucket.State, p Process) error {
	in, st := p.Initial, s.Store()
	hasDocument := s.Document().Kind != registry.KindAbsent
	followsCutover := (p.StoodBy && hasDocument) || s.Document().Kind == registry.KindHandedOver
	switch {
	case in.State == StateExisting && lacksCluster(ctx, s, p):
		return fmt.Errorf("--initial-cluster-state is existing, but %s holds no cluster: set NETSY_BUCKET to the other members' bucket, "+
			"or start the follower or the cutover from etcd first", st)
	case len(in.Peers) == 0 && in.TokenHash == "":
		return nil
	case followsCutover:
		// The peers that answer are etcd's fenced members, or nodes that are about to register. Waiting
		// for them would prolong the cutover's pause.
		return nil
	case p.mayHoldData(ctx):
		return nil
	}
	live := livePeers(ctx, in.Peers) // probe before listing the registrations, so that a live peer has had time to register
	list := registry.New(st, p.ClusterID).NewNodeList()
	nodes, _, err := list.Refresh(ctx)
	if err != nil {
		return err
	}
	nodes = append(nodes, list.Gone()...)
	switch {
	case in.State != StateExisting && otherToken(nodes, in.TokenHash):
		return refuse("the cluster in %s has another --initial-cluster-token. For a new cluster, name another prefix "+
			"in NETSY_BUCKET; to join this one, give its token or --initial-cluster-state=existing", st)
	case elsewhere(nodes, live):
		return fmt.Errorf("%w: %s of --initial-cluster answers at %s, and %s doesn't know it. If it runs Netsy, give all members the same "+
			"NETSY_BUCKET. If it runs etcd, import its data and stop it (docs/from-etcd/drop-in.md). If it is not a member, correct --initial-cluster",
			ErrPeersElsewhere, live[0].Name, live[0].Address, st)
	}
	return nil
}

// otherToken reports whether at least one node has registered a token hash, and no node has registered the given hash.
func otherToken(nodes []registry.Node, hash string) bool {
	var known []string
	for _, n := range nodes {
		if n.Member != nil && n.Member.TokenHash != "" {
			known = append(known, n.Member.TokenHash)
		}
	}
	return hash != "" && len(known) > 0 && !slices.Contains(known, hash)
}

// elsewhere reports whether there are live peers and none of them is registered. One registered peer is enough, so that
// a member with a mistyped bucket doesn't keep others from joining. Peers also match by name, because an address can be
// spelled in many ways.
func elsewhere(nodes []registry.Node, live []Peer) bool {
	known := map[string]bool{}
	for _, n := range nodes {
		known[n.PeerAddress()] = true
		if n.Member != nil {
			known[n.Member.Name] = true
		}
	}
	return len(live) > 0 && !slices.ContainsFunc(live, func(p Peer) bool { return known[p.Address] || known[p.Name] })
}

// peerTimeout bounds the wait for named peers whose machines are down.
const peerTimeout = 3 * time.Second

func livePeers(ctx context.Context, peers []Peer) []Peer {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	live := make([]Peer, len(peers))
	var probes sync.WaitGroup
	for i, p := range peers {
		probes.Go(func() {
			if serverAnswers(ctx, p.Address) {
				live[i] = p
			}
		})
	}
	probes.Wait()
	return slices.DeleteFunc(live, func(p Peer) bool { return p.Address == "" })
}

// serverAnswers reports whether a TLS ClientHello gets any response; etcd without TLS sends an HTTP error. An accepted
// connection would prove nothing, because the proxies of Docker and of service meshes accept even if the server is
// down.
func serverAnswers(ctx context.Context, address string) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	counted := &countingConn{Conn: conn}
	// The newline in the protocol name completes the request line that an HTTP server waits for.
	_ = tls.Client(counted, &tls.Config{ServerName: "peer.invalid", NextProtos: []string{"h2", "\n"}}).HandshakeContext(ctx)
	return counted.bytes > 0
}

type countingConn struct {
	net.Conn
	bytes int
}

func (c *countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bytes += n
	return n, err
}
