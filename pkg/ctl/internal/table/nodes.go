package table

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// Nodes writes the table of nodes. Each command chooses the columns that it has data for.
func Nodes(w io.Writer, nodes []clusterview.Node, columns ...string) {
	Row(w, columns...)
	for i := range nodes {
		cells, line := nodeCells(&nodes[i]), make([]string, len(columns))
		for j, column := range columns {
			line[j] = OrDash(cells[column])
		}
		Row(w, line...)
	}
}

// nodeCells returns a node's table cells, keyed by column heading.
func nodeCells(n *clusterview.Node) map[string]string {
	cells := map[string]string{
		"NODE": n.NodeID, "INCARNATION": n.Incarnation, "ROLE": roles(n), "VERSION": n.Version,
		"CLIENT": clientURLs(n), "PEER": strings.Join(n.PeerURLs, ","),
	}
	cells["HEALTH"], cells["NOTE"] = n.Condition(), nodeNote(n)
	if n.MemberID != 0 {
		cells["MEMBER ID"] = strconv.FormatUint(n.MemberID, 16)
	}
	if n.Registered {
		cells["STARTS"] = fmt.Sprint(n.StartCount)
	}
	if s := n.State; s != nil {
		cells["STATE"], cells["STARTED"] = s.PrimaryState, Time(s.Started)
		cells["REVISION"], cells["EPOCH"], cells["LAG"] = fmt.Sprint(s.Revision), fmt.Sprint(s.Epoch), fmt.Sprint(s.Lag)
	}
	return cells
}

// clientURLs returns the URLs for etcd clients. It prefers client listeners to the client port. The client port accepts
// only Netsy certificates, and clients can't obtain those in a cluster without a CA.
func clientURLs(n *clusterview.Node) string {
	if !n.Registered {
		return "not registered"
	}
	return cmp.Or(strings.Join(n.ListenerURLs, ","), strings.Join(n.ClientURLs, ","))
}

// nodeNote explains a node's condition.
func nodeNote(n *clusterview.Node) string {
	switch s := n.State; {
	case !n.Registered:
		return "incarnation " + n.Incarnation + " is not registered any more"
	case n.Asleep:
		return "the next client starts it"
	case s != nil && s.Leaving:
		return "leaving " + s.Note()
	case s != nil:
		return s.Note()
	case n.Cause.IsExpiry():
		return "a certificate has expired"
	}
	return n.Error
}

// roles returns the roles that cluster.json gives a node.
func roles(n *clusterview.Node) string {
	var all []string
	if n.Primary {
		all = append(all, "primary")
	}
	if n.Voter {
		all = append(all, "voter")
	}
	return OrDash(strings.Join(all, ","))
}
