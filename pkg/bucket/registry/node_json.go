package registry

import (
	"encoding/json/jsontext"
	"fmt"

	"github.com/netsy-io/netsy/pkg/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// storedNode is the JSON of nodes/{node_id}.json. Node explains the fields.
type storedNode struct {
	ClusterID   string   `json:"cluster_id"`
	NodeID      string   `json:"node_id"`
	Incarnation string   `json:"incarnation"`
	StartCount  int64    `json:"start_counter"`
	Version     string   `json:"version"`
	ClientURLs  []string `json:"client_urls"`
	PeerURLs    []string `json:"peer_urls"`
	Seq         int64    `json:"seq"`
	WriteID     string   `json:"write_id"`
	StartID     string   `json:"start_id"`
	Earlier     []start  `json:"earlier,omitempty"`
	Member      *Member  `json:"member,omitzero"`

	// Each of these holds the Seq of the write that set it, and applies only while the document has that Seq. So the next
	// registration ends it, even if that comes from an earlier release, which carries the field over without knowing it.
	Listeners storedListeners `json:"listeners,omitzero"`
	Protocol  storedProtocol  `json:"protocol,omitzero"`
	GoneSeq   int64           `json:"gone_seq,omitzero"`
	SleepsSeq int64           `json:"sleeps_seq,omitzero"`
	KeySeq    int64           `json:"key_seq,omitzero"`
	LostSeq   int64           `json:"lost_seq,omitzero"`

	LostAt *record.Epoch `json:"lost_at_epoch,omitzero"` // stored with LostSeq, even if it is 0

	Unknown jsontext.Value `json:",embed"`
}

// requiredOfNode lists the fields that every release has written.
var requiredOfNode = []jsontext.Pointer{
	"/node_id", "/incarnation", "/start_counter", "/version", "/client_urls", "/peer_urls", "/seq", "/write_id", "/start_id",
}

type storedListeners struct {
	Seq       int64    `json:"seq"`
	URLs      []string `json:"urls"`
	PlainText bool     `json:"plain_text"`
}

type storedProtocol struct {
	Seq     int64            `json:"seq"`
	Version protocol.Version `json:"version"`
}

func parseNode(b []byte, info objectstore.Info, clusterID, key string) (Node, error) {
	o, err := parseOwnObject(key, b, clusterID)
	if err != nil {
		return Node{}, err
	}
	var s storedNode
	if err := o.decode(&s, requiredOfNode...); err != nil {
		return Node{}, err
	}
	n := s.node(info)
	if err := n.validate(); err != nil {
		return Node{}, &DamagedError{Key: key, Err: err}
	}
	if NodeKey(n.NodeID) != key {
		return Node{}, &DamagedError{Key: key, Field: "node_id", Err: fmt.Errorf("is %q, which belongs at %s", n.NodeID, NodeKey(n.NodeID))}
	}
	return n, nil
}

func (s storedNode) node(info objectstore.Info) Node {
	applies := func(seq int64) bool { return seq != 0 && seq == s.Seq }
	n := Node{
		ClusterID: s.ClusterID, NodeID: s.NodeID, Incarnation: s.Incarnation, StartCount: s.StartCount, Version: s.Version,
		ClientURLs: s.ClientURLs, PeerURLs: s.PeerURLs, Member: s.Member, StartID: s.StartID, Modified: info.Modified,
		Gone: applies(s.GoneSeq), Sleeps: applies(s.SleepsSeq), HasKey: applies(s.KeySeq), lost: applies(s.LostSeq),
		seq: s.Seq, writeID: s.WriteID, earlier: s.Earlier, version: info.Version, stored: s,
	}
	if s.Listeners.Seq == s.Seq {
		n.ListenerURLs, n.PlainText = s.Listeners.URLs, s.Listeners.PlainText
	}
	if s.Protocol.Seq == s.Seq {
		n.Protocol = s.Protocol.Version
	}
	if s.LostAt != nil {
		n.lostAt = *s.LostAt
	}
	return n
}

// encode advances n to its next version, and returns the JSON.
func (n *Node) encode() []byte {
	n.seq++
	n.writeID = newWriteID()
	s := &n.stored
	s.ClusterID, s.NodeID, s.Incarnation = n.ClusterID, n.NodeID, n.Incarnation
	s.StartCount, s.StartID, s.Earlier = n.StartCount, n.StartID, n.earlier
	s.ClientURLs, s.PeerURLs, s.Member = n.ClientURLs, n.PeerURLs, n.Member
	s.Version, s.Seq, s.WriteID = n.Version, n.seq, n.writeID
	s.Listeners = storedListeners{}
	if len(n.ListenerURLs) > 0 || n.PlainText {
		s.Listeners = storedListeners{n.seq, n.ListenerURLs, n.PlainText}
	}
	if n.Protocol != 0 {
		s.Protocol = storedProtocol{n.seq, n.Protocol}
	}
	if n.Gone {
		s.GoneSeq = n.seq
	}
	if n.Sleeps {
		s.SleepsSeq = n.seq
	}
	if n.HasKey {
		s.KeySeq = n.seq
	}
	if n.lost {
		s.LostSeq, s.LostAt = n.seq, new(n.lostAt)
	}
	return encodeObject(s)
}
