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

// viewerTimeout limits how long a request waits for fresh data. Reading the bucket may use only half of that time, so
// that the nodes can still be queried when the bucket hangs.
const viewerTimeout = 2 * time.Second

// pageData is the data for one response. Each request has its own copy.
type pageData struct {
	findings.Observation
	Usage *usage // nil if no node has reported its usage
}

// collect waits up to viewerTimeout for stale data to be refreshed, and returns the data available by then.
func (p *Page) collect(ctx context.Context) pageData {
	ctx, cancel := context.WithTimeout(ctx, viewerTimeout)
	defer cancel()
	half, cancel := context.WithTimeout(ctx, viewerTimeout/2)
	defer cancel()
	p.bucket.get(half) // read the bucket first, because it lists the nodes to query
	a := p.answers.get(ctx)
	if time.Since(a.at) > findings.MaxAnswerAge { // discard old cached answers, because the nodes may have failed since then
		a.asked = nil
	}
	b := p.known()
	b.parts.Asked = a.asked
	for _, x := range a.asked {
		for i := range b.parts.Registered.Nodes {
			if n := &b.parts.Registered.Nodes[i]; n.Incarnation == "" && x.Answer != nil && x.Answer.Node.NodeID == n.NodeID {
				n.Incarnation = x.Answer.Node.Incarnation // the node's incarnation was unknown, so take it from the response
			}
		}
	}
	v := b.parts.View(p.o.ClusterID, p.o.Store.String())
	v.Certificates = a.certificates
	v.DropElectors(a.stopped)
	s := pageData{findings.Observation{View: v, Now: time.Now(), Asked: a.at, Oldest: findings.Oldest(v), Seen: b.seen, Target: unnamed}, a.usage}
	if s.Oldest == nil {
		v.Unflushed = nil // the Primary didn't report its backlog, and an estimate from the cached end of the log would be stale
	}
	public(v)
	return s
}

// known returns the cached state of the bucket, updated with any later term and new nodes that an elector has reported
// to this process. The caller owns the returned list of nodes.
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
