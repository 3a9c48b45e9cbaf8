package registry

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Node is nodes/{node_id}.json as of one version: where a node is, and which life
// of it.
type Node struct {
	ClusterID   string
	NodeID      string
	Incarnation string // random, made with the node's SQLite file
	StartCount  int64  // starts of that file, as it counts them itself
	Version     string // of the software
	ClientURLs  []string
	PeerURLs    []string

	// ListenerURLs are those that the node advertises for its client listeners. Unlike the addresses above, they may
	// change from one start to the next.
	ListenerURLs []string
	PlainText    bool // a client listener takes plain text from other machines

	Member *Member // nil: the node doesn't serve etcd's member calls

	KnowsLeases bool // as records, which a Primary must know that takes over
	KnowsUsers  bool // and roles
	HasKey      bool // it knows encrypted data files, and has opened the keyring
	Sleeps      bool // it stops while no client is connected, and the next one starts it

	KnowsReservations bool // after an accepted loss it jumps to Cluster.Reserved

	StartID  string    // random, one for each process; Registry fills it in
	Gone     bool      // deregistered; the document stays for a while, for its start count
	Modified time.Time // when the document was written, by the store's clock

	// lost: no registration was left of any node when this one was made, though there had been some, and
	// cluster.json was at lostAt. See Registry.lost.
	lost   bool
	lostAt record.Epoch

	seq     int64
	writeID string
	earlier []start // of other incarnations, the last one first
	version objectstore.Version
	raw     object
}

// Member is how a node appears in etcd's member list.
type Member struct {
	Name     string   `json:"name"`
	PeerURLs []string `json:"peer_urls"`

	TokenHash string `json:"token_hash,omitempty"` // of etcd's --initial-cluster-token
}

// start is how often an incarnation was started when it was last registered.
type start struct {
	Incarnation string `json:"incarnation"`
	Count       int64  `json:"start_counter"`
}

// listeners is what a document says of client listeners. It counts only in the version Seq of the document, because
// software that doesn't know the field keeps it.
type listeners struct {
	Seq       int64    `json:"seq"`
	URLs      []string `json:"urls"`
	PlainText bool     `json:"plain_text"`
}

// mostEarlier bounds what a document remembers. A disk is lost or replaced a few times in years.
const mostEarlier = 16

// succeed makes n the next version of have, which remembers what have says of other incarnations.
func (n *Node) succeed(have *Node) {
	n.raw, n.seq, n.earlier = have.raw, have.seq, nil
	for _, s := range append([]start{{have.Incarnation, have.StartCount}}, have.earlier...) {
		if s.Incarnation != n.Incarnation && len(n.earlier) < mostEarlier {
			n.earlier = append(n.earlier, s)
		}
	}
}

// lastStart is the last start of an incarnation that n knows of; 0: none.
func (n *Node) lastStart(incarnation string) int64 {
	for _, s := range append([]start{{n.Incarnation, n.StartCount}}, n.earlier...) {
		if s.Incarnation == incarnation {
			return s.Count
		}
	}
	return 0
}

// Ref names the node's present life.
func (n *Node) Ref() NodeRef { return NodeRef{NodeID: n.NodeID, Incarnation: n.Incarnation} }

// PeerAddress returns the host:port at which the node's peer port is dialed.
func (n Node) PeerAddress() string { return Address(n.PeerURLs[0]) }

// Address returns the host:port of one of a node's URLs. A URL without a host is returned as it is, so that the error of
// dialing it names it.
func Address(nodeURL string) string {
	if u, err := url.Parse(nodeURL); err == nil && u.Host != "" {
		return u.Host
	}
	return nodeURL
}

func parseNode(b []byte, info objectstore.Info, clusterID, key string) (Node, error) {
	n := Node{version: info.Version, Modified: info.Modified}
	var err error
	if n.raw, err = parseObject(b); err != nil {
		return Node{}, &DamagedError{Key: key, Err: err}
	}
	f := &fields{key: key, obj: n.raw}
	if f.get("cluster_id", &n.ClusterID); f.err == nil && n.ClusterID != clusterID {
		return Node{}, &ClusterMismatchError{Key: key, Want: clusterID, Found: n.ClusterID}
	}
	f.get("node_id", &n.NodeID)
	f.get("incarnation", &n.Incarnation)
	f.get("start_counter", &n.StartCount)
	f.get("version", &n.Version)
	f.get("client_urls", &n.ClientURLs)
	f.get("peer_urls", &n.PeerURLs)
	f.get("seq", &n.seq)
	f.get("write_id", &n.writeID)
	f.get("start_id", &n.StartID)
	var goneSeq, lostSeq, leasesSeq, usersSeq, sleepsSeq, keySeq, reservationsSeq int64
	f.optional("gone_seq", &goneSeq)
	f.optional("lost_seq", &lostSeq)
	f.optional("leases_seq", &leasesSeq)
	f.optional("users_seq", &usersSeq)
	f.optional("sleeps_seq", &sleepsSeq)
	f.optional("reservations_seq", &reservationsSeq)
	f.optional("key_seq", &keySeq)
	f.optional("lost_at_epoch", &n.lostAt)
	f.optional("earlier", &n.earlier)
	var l listeners
	if f.optional("listeners", &l); l.Seq == n.seq {
		n.ListenerURLs, n.PlainText = l.URLs, l.PlainText
	}
	f.optional("member", &n.Member)
	if f.err != nil {
		return Node{}, f.err
	}
	n.Gone, n.lost = goneSeq != 0 && goneSeq == n.seq, lostSeq != 0 && lostSeq == n.seq
	n.KnowsLeases, n.KnowsUsers = leasesSeq != 0 && leasesSeq == n.seq, usersSeq != 0 && usersSeq == n.seq
	n.KnowsReservations = reservationsSeq != 0 && reservationsSeq == n.seq
	n.Sleeps, n.HasKey = sleepsSeq != 0 && sleepsSeq == n.seq, keySeq != 0 && keySeq == n.seq
	if err := n.validate(); err != nil {
		return Node{}, &DamagedError{Key: key, Err: err}
	}
	if NodeKey(n.NodeID) != key {
		return Node{}, &DamagedError{Key: key, Field: "node_id", Err: fmt.Errorf("is %q, which belongs at %s", n.NodeID, NodeKey(n.NodeID))}
	}
	return n, nil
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

func (n *Node) encode() []byte {
	n.seq++
	n.writeID = newWriteID()
	o := n.raw.clone()
	o.set("cluster_id", n.ClusterID)
	o.set("node_id", n.NodeID)
	o.set("incarnation", n.Incarnation)
	o.set("start_counter", n.StartCount)
	o.set("version", n.Version)
	o.set("client_urls", n.ClientURLs)
	o.set("peer_urls", n.PeerURLs)
	o.set("seq", n.seq)
	o.set("write_id", n.writeID)
	o.set("start_id", n.StartID)
	if len(n.earlier) > 0 {
		o.set("earlier", n.earlier)
	} else {
		delete(o, "earlier")
	}
	if len(n.ListenerURLs) > 0 || n.PlainText {
		o.set("listeners", listeners{n.seq, n.ListenerURLs, n.PlainText})
	} else {
		delete(o, "listeners")
	}
	delete(o, "member")
	if n.Member != nil {
		o.set("member", n.Member)
	}
	if n.Gone {
		o.set("gone_seq", n.seq) // it ends with the next registration, also by a version that doesn't know the field
	}
	if n.KnowsLeases {
		o.set("leases_seq", n.seq) // the same
	}
	if n.KnowsUsers {
		o.set("users_seq", n.seq) // the same
	}
	if n.KnowsReservations {
		o.set("reservations_seq", n.seq) // the same
	}
	if n.Sleeps {
		o.set("sleeps_seq", n.seq) // the same
	}
	if n.HasKey {
		o.set("key_seq", n.seq) // the same
	}
	if n.lost {
		o.set("lost_seq", n.seq) // the same
		o.set("lost_at_epoch", n.lostAt)
	}
	n.raw = o
	return o.bytes()
}
