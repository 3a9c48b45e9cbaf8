package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/internal/ctl/table"
	"github.com/netsy-io/netsy/internal/status/clusterview"
)

// Members declares netsyctl cluster members.
func Members() *command.Spec {
	return &command.Spec{
		Name:  "members",
		Usage: "list current and former members, in the style of etcdctl",
		Description: `A node that rejoins keeps its member id, unless many other nodes have also left.

  netsyctl cluster members --bucket s3://prod/netsy`,
		Shared: command.Cluster | command.Output,
		Run:    command.InBucket(runMembers),
	}
}

func runMembers(c *command.Call, b *command.Bucket) (command.Result, error) {
	list, err := members(c.Context, b)
	if list == nil {
		return nil, err
	}
	return list, err
}

type memberList []memberRow

type memberRow struct {
	MemberID   uint64   `json:"member_id,string"` // a string, because JSON numbers can't hold 64 bits exactly
	NodeID     string   `json:"node_id"`
	Registered bool     `json:"registered"`
	PeerURLs   []string `json:"peer_urls"`
	ClientURLs []string `json:"client_urls"`

	ListenerURLs []string `json:"listener_urls,omitempty"`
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
		nodes = append(nodes, clusterview.Node{MemberID: m.MemberID, NodeID: m.NodeID, Registered: m.Registered,
			PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, ListenerURLs: m.ListenerURLs})
	}
	table.Nodes(w, nodes, "MEMBER ID", "NODE", "CLIENT", "PEER")
}
