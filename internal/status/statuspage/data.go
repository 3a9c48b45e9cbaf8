package statuspage

import (
	"context"
	"slices"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/internal/status/findings"
	"github.com/netsy-io/netsy/pkg/record"
)

// viewerTimeout is how long a viewer waits for what is being read, half of it for the bucket: one
// that hangs must not keep back what the nodes say.
const viewerTimeout = 2 * time.Second

// pageData is what is known at one moment. It is the viewer's own.
type pageData struct {
	findings.Observation
	Usage *usage // nil: no node has told
}

// look waits for what is too old to be read again, as long as is reasonable, and returns what is known then.
func (p *Page) look(ctx context.Context) pageData {
	ctx, cancel := context.WithTimeout(ctx, viewerTimeout)
	defer cancel()
	half, cancel := context.WithTimeout(ctx, viewerTimeout/2)
	defer cancel()
	p.bucket.look(half) // first: it says whom to ask
	a := p.answers.look(ctx)
	if time.Since(a.at) > findings.MaxAnswerAge { // left from an earlier viewer: the nodes may have died since
		a.asked = nil
	}
	b := p.known()
	b.parts.Asked = a.asked
	for _, x := range a.asked {
		for i := range b.parts.Registered.Nodes {
			if n := &b.parts.Registered.Nodes[i]; n.Incarnation == "" && x.Answer != nil && x.Answer.Node.NodeID == n.NodeID {
				n.Incarnation = x.Answer.Node.Incarnation // known by name alone, it is whoever answers
			}
		}
	}
	v := b.parts.View(p.o.ClusterID, p.o.Store.String())
	v.Certificates = a.certificates
	s := pageData{findings.Observation{View: v, Now: time.Now(), Asked: a.at, Oldest: findings.Oldest(v), Seen: b.seen, Target: unnamed}, a.usage}
	if s.Oldest == nil {
		v.Unflushed = nil // what follows from the log's end is as old as that
	}
	public(v)
	return s
}

// known is what was read of the bucket, with what an elector has told this process beyond that: a
// later term, and nodes that were not registered then. Its nodes are the caller's own.
func (p *Page) known() bucketReading {
	b, told := p.bucket.known(), p.o.Known()
	var leadership clusterview.Leadership
	if b.parts.Leadership != nil {
		leadership = *b.parts.Leadership
	}
	if c := &leadership.Cluster; told.GetSeq() > c.Seq {
		c.Seq, c.Epoch, c.CompactionRevision = told.Seq, record.Epoch(told.Epoch), max(c.CompactionRevision, record.Revision(told.CompactionRevision))
		c.Primary = registry.NodeRef{NodeID: told.GetPrimary().GetNodeId(), Incarnation: told.GetPrimary().GetIncarnation()}
		b.parts.Leadership, b.seen.Remembered = &leadership, true
	}
	var registered clusterview.Registered
	if b.parts.Registered != nil {
		registered = *b.parts.Registered
	}
	nodes := slices.Clone(registered.Nodes)
	for _, m := range told.GetMembers() {
		if len(m.PeerUrls) > 0 && !slices.ContainsFunc(nodes, func(n registry.Node) bool { return n.NodeID == m.NodeId }) {
			nodes = append(nodes, registry.Node{ClusterID: p.o.ClusterID, NodeID: m.NodeId, ClientURLs: m.ClientUrls, PeerURLs: m.PeerUrls})
		}
	}
	registered.Nodes = nodes
	b.parts.Registered = &registered
	return b
}
