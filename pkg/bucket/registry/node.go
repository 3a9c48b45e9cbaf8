package registry

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Node is one version of nodes/{node_id}.json, which holds a node's addresses, incarnation and capabilities.
type Node struct {
	ClusterID   string
	NodeID      string
	Incarnation string // random, created with the node's SQLite file
	StartCount  int64  // number of starts, as recorded in the node's SQLite file
	Version     string // software version
	ClientURLs  []string
	PeerURLs    []string

	// ListenerURLs are the advertised URLs of the node's client listeners. Unlike the addresses above, they may change
	// between starts.
	ListenerURLs []string
	PlainText    bool // a client listener accepts remote connections without TLS

	Member *Member // nil if the node doesn't serve etcd's member calls

	Protocol protocol.Version // what the node's software can do
	HasKey   bool             // the node supports encrypted data files, and has opened the keyring
	Sleeps   bool             // the node stops while no client is connected, and is started by the next connection

	StartID  string    // random for each process; set by Registry
	Gone     bool      // the node is deregistered; the document is kept for a while to preserve StartCount
	Modified time.Time // when the document was written, by the store's clock

	// lost is set if all earlier registrations had disappeared from the bucket when this one was created. lostAt is the
	// epoch at that time. See Registry.lost.
	lost   bool
	lostAt record.Epoch

	seq     int64
	writeID string
	earlier []start // other incarnations, newest first
	version objectstore.Version
	stored  storedNode // as last read or written
}

// Member is how a node appears in etcd's member list.
type Member struct {
	Name     string   `json:"name"`
	PeerURLs []string `json:"peer_urls"`
	ID       uint64   `json:"id,string,omitempty"` // only of a member of etcd

	TokenHash string `json:"token_hash,omitempty"` // hash of etcd's --initial-cluster-token
}

// start is the last registered start count of an incarnation.
type start struct {
	Incarnation string `json:"incarnation"`
	Count       int64  `json:"start_counter"`
}

// maxEarlier limits the earlier incarnations in a document. Disks are rarely lost or replaced.
const maxEarlier = 16

// supersede makes n the next version of the given document, and carries over the start counts of other incarnations.
func (n *Node) supersede(have *Node) {
	n.stored, n.seq, n.earlier = have.stored, have.seq, nil
	for _, s := range append([]start{{have.Incarnation, have.StartCount}}, have.earlier...) {
		if s.Incarnation != n.Incarnation && len(n.earlier) < maxEarlier {
			n.earlier = append(n.earlier, s)
		}
	}
}

// lastStart returns the last registered start count of an incarnation, or 0 if it is unknown.
func (n *Node) lastStart(incarnation string) int64 {
	for _, s := range append([]start{{n.Incarnation, n.StartCount}}, n.earlier...) {
		if s.Incarnation == incarnation {
			return s.Count
		}
	}
	return 0
}

// Ref identifies the node's current incarnation.
func (n *Node) Ref() NodeRef { return NodeRef{NodeID: n.NodeID, Incarnation: n.Incarnation} }

// PeerAddress returns the host:port at which the node's peer port is dialed.
func (n Node) PeerAddress() string { return Address(n.PeerURLs[0]) }

// Address returns the host:port of a node's URL. A URL without a host is returned unchanged, so that it appears in the
// dial error.
func Address(nodeURL string) string {
	if u, err := url.Parse(nodeURL); err == nil && u.Host != "" {
		return u.Host
	}
	return nodeURL
}

func (n *Node) validate() error {
	switch {
	case n.NodeID == "" || strings.Contains(n.NodeID, "/"):
		return fmt.Errorf("node_id %q is not a node id", n.NodeID)
	case n.Incarnation == "":
		return fmt.Errorf("incarnation is empty")
	case n.StartCount < 1:
		return fmt.Errorf("start_counter is %d, expected 1 or more", n.StartCount)
	case len(n.ClientURLs) == 0 || slices.Contains(n.ClientURLs, ""):
		return fmt.Errorf("client_urls %q: expected at least one, none empty", n.ClientURLs)
	case len(n.PeerURLs) == 0 || slices.Contains(n.PeerURLs, ""):
		return fmt.Errorf("peer_urls %q: expected at least one, none empty", n.PeerURLs)
	}
	return nil
}
