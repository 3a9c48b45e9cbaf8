package clustercmd

import (
	"io"

	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func nodesCommand() *command.Spec {
	return &command.Spec{
		Name:  "nodes",
		Usage: "list the nodes, with addresses and state",
		Description: `With an admin certificate, also queries each node. Unregistered voters are included.

  netsyctl cluster nodes --bucket s3://prod/netsy`,
		Shared:   command.Cluster | command.Nodes | command.Output,
		ReadOnly: true,
		Run:      command.InBucket(runNodes),
	}
}

func runNodes(c *command.Call, b *command.Bucket) (command.Result, error) {
	ask, err := c.Asker(b.ClusterID)
	if err != nil && c.Target.NamesCertificate() { // otherwise the bucket alone will do
		return nil, err
	}
	v, err := b.View(c.Context, ask)
	if err != nil {
		return nil, err
	}
	result := command.WithTable(v.Nodes, func(w io.Writer) { nodesTable(w, v) })
	return result, command.Problems(v.Store, len(v.Problems))
}

func nodesTable(w io.Writer, v *clusterview.View) {
	table.Nodes(w, v.Nodes, "NODE", "INCARNATION", "ROLE", "HEALTH", "STARTED", "STARTS", "VERSION", "CLIENT", "PEER", "MEMBER ID")
	problemRows(w, v.Problems)
}
