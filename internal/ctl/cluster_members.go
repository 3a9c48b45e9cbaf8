package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/status/clusterview"
)

func membersCommand() *cli.Command {
	return &cli.Command{
		Name:  "members",
		Usage: "list current and former members, in the style of etcdctl",
		Description: `A node that rejoins keeps its member id, unless many other nodes have also left.

  netsyctl cluster members --bucket s3://prod/netsy`,
		Flags: []cli.Flag{clusterFileFlag(), outputFlag()},
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			b, err := openBucket(c)
			if err != nil {
				return err
			}
			list, err := b.members(c.Context)
			if list != nil {
				if err := show(c, list, func(w io.Writer) { membersTable(w, list) }); err != nil {
					return err
				}
			}
			return err
		},
	}
}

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
func (b *clusterBucket) members(ctx context.Context) ([]memberRow, error) {
	m, err := b.reg.Members(ctx)
	if err != nil {
		return nil, b.explainNotFound(ctx, err)
	}
	nodes, problems, err := b.reg.NewNodeList().Refresh(ctx)
	if err != nil {
		return nil, err
	}
	list := []memberRow{}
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
		return list, fmt.Errorf("%s: %w", b.store, err)
	}
	return list, nil
}

func membersTable(w io.Writer, list []memberRow) {
	var nodes []clusterview.Node
	for _, m := range list {
		nodes = append(nodes, clusterview.Node{MemberID: m.MemberID, NodeID: m.NodeID, Registered: m.Registered,
			PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, ListenerURLs: m.ListenerURLs})
	}
	nodeTable(w, nodes, "MEMBER ID", "NODE", "CLIENT", "PEER")
}
