package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func membersCommand() *command.Spec {
	return &command.Spec{
		Name:  "members",
		Usage: "list current and former members, in the style of etcdctl",
		Description: `A node that rejoins keeps its member id, unless many other nodes have also left. A machine that has died
stays registered for a while, so the command asks each node, if it has the access that status needs.

  netsyctl cluster members --bucket s3://prod/netsy`,
		Shared:   command.Cluster | command.Nodes | command.Output,
		ReadOnly: true,
		Run:      command.InBucket(runMembers),
	}
}

func runMembers(c *command.Call, b *command.Bucket) (command.Result, error) {
	list, err := members(c.Context, b)
	if list == nil {
		return nil, err
	}
	list.addHealth(c, b)
	return list, err
}

// addHealth asks the nodes, if it can. The list is of use without their answers, so it ignores errors.
func (list memberList) addHealth(c *command.Call, b *command.Bucket) {
	var nodes []clusterview.Node
	if ask, err := c.Asker(b.ClusterID); err == nil {
		if v, err := b.View(c.Context, ask); err == nil {
			nodes = v.Nodes
		}
	}
	for i := range list {
		m := &list[i]
		m.node = clusterview.Node{Registered: m.Registered}
		if j := slices.IndexFunc(nodes, func(n clusterview.Node) bool { return n.Registered && n.NodeID == m.NodeID }); j >= 0 {
			m.node = nodes[j]
		}
		m.Health = m.node.Condition()
	}
}

type memberList []memberRow

type memberRow struct {
	MemberID   uint64   `json:"member_id,string"` // a string, because JSON numbers can't hold 64 bits exactly
	NodeID     string   `json:"node_id"`
	Registered bool     `json:"registered"`
	PeerURLs   []string `json:"peer_urls"`
	ClientURLs []string `json:"client_urls"`

	ListenerURLs []string `json:"listener_urls,omitempty"`
	Health       string   `json:"health"` // see clusterview.Node.Condition

	node clusterview.Node // has the node's answer, if any
}

// members lists the members, sorted by node id. If some registrations are damaged, it returns both the list and an
// error.
func members(ctx context.Context, b *command.Bucket) (memberList, error) {
	m, err := b.Registry.Members(ctx)
	if err != nil {
		return nil, b.ExplainNotFound(ctx, err)
	}
	nodes, problems, err := b.Registry.NewNodeList().Refresh(ctx)
	if err != nil {
		return nil, err
	}
	list := memberList{}
	for id, member := range m.IDs {
		x := memberRow{MemberID: member, NodeID: id, PeerURLs: []string{}, ClientURLs: []string{}}
		if i := slices.IndexFunc(nodes, func(n registry.Node) bool { return n.NodeID == id }); i >= 0 {
			x.Registered, x.PeerURLs, x.ClientURLs, x.ListenerURLs = true, nodes[i].PeerURLs, nodes[i].ClientURLs, nodes[i].ListenerURLs
		}
		list = append(list, x)
	}
	for _, n := range nodes { // add the nodes that are registered but have no member id yet
		if _, ok := m.IDs[n.NodeID]; !ok {
			list = append(list, memberRow{NodeID: n.NodeID, Registered: true, PeerURLs: n.PeerURLs, ClientURLs: n.ClientURLs, ListenerURLs: n.ListenerURLs})
		}
	}
	slices.SortFunc(list, func(a, b memberRow) int { return cmp.Compare(a.NodeID, b.NodeID) })
	if err := errors.Join(problems...); err != nil {
		return list, fmt.Errorf("%s: %w", b.Store, err)
	}
	return list, nil
}

func (list memberList) Table(w io.Writer) {
	var nodes []clusterview.Node
	for _, m := range list {
		n := m.node
		n.MemberID, n.NodeID, n.Registered = m.MemberID, m.NodeID, m.Registered
		n.PeerURLs, n.ClientURLs, n.ListenerURLs = m.PeerURLs, m.ClientURLs, m.ListenerURLs
		nodes = append(nodes, n)
	}
	table.Nodes(w, nodes, "MEMBER ID", "NODE", "CLIENT", "PEER", "HEALTH")
}
