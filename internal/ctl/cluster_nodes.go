package ctl

import (
	"io"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/status/clusterview"
)

func nodesCommand() *cli.Command {
	return &cli.Command{
		Name:  "nodes",
		Usage: "list the nodes, with addresses and state",
		Description: `With an admin certificate, also queries each node. Unregistered voters are included.

  netsyctl cluster nodes --bucket s3://prod/netsy`,
		Flags: append(tlsFlags(), clusterFileFlag(), outputFlag()),
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			b, err := openBucket(c)
			if err != nil {
				return err
			}
			ask, _, err := mayAsk(c, b.clusterID)
			if err != nil {
				return err
			}
			v, err := b.view(c.Context, ask)
			if err != nil {
				return err
			}
			if err := show(c, v.Nodes, func(w io.Writer) { nodesTable(w, v) }); err != nil {
				return err
			}
			return damagedDocuments(v)
		},
	}
}

func nodesTable(w io.Writer, v *clusterview.View) {
	nodeTable(w, v.Nodes, "NODE", "INCARNATION", "ROLE", "HEALTH", "STARTED", "STARTS", "VERSION", "CLIENT", "PEER", "MEMBER ID")
	problemRows(w, v.Problems)
}
