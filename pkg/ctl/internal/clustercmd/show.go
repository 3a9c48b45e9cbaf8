package clustercmd

import (
	"fmt"
	"io"

	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func showCommand() *command.Spec {
	return &command.Spec{
		Name:  "show",
		Usage: "show the state recorded in the bucket: Primary, voters, nodes, end of the log",
		Description: `Reads only the bucket. To also query the nodes, use netsyctl status.

  netsyctl cluster show --bucket s3://prod/netsy`,
		Shared:   command.Cluster | command.Output,
		ReadOnly: true,
		Run:      command.InBucket(runShow),
	}
}

func runShow(c *command.Call, b *command.Bucket) (command.Result, error) {
	v, err := b.View(c.Context, nil)
	if err != nil {
		return nil, err
	}
	result := command.WithTable(v, func(w io.Writer) { clusterTable(w, c.Target.Name(), v) })
	return result, command.Problems(v.Store, len(v.Problems))
}

func clusterTable(w io.Writer, name string, v *clusterview.View) {
	table.Cluster(w, name, v.ClusterID, v.Store)
	table.Row(w, "epoch", fmt.Sprintf("%d (elector term %d)", v.Epoch, v.ElectorTerm))
	table.Row(w, "primary", v.Primary.String())
	table.Row(w, "durability", v.Durability.String())
	table.Row(w, "compacted to", fmt.Sprintf("revision %d", v.CompactionRevision))
	table.Row(w, "began with", showOrigin(v.Origin))
	if v.Loss != nil {
		table.Row(w, "lost", v.Loss.String())
	}
	table.Row(w, "elector", v.Elector.String())
	table.Row(w, "object log", v.ObjectLog.String())
	table.Row(w)
	table.Nodes(w, v.Nodes, "NODE", "INCARNATION", "ROLE", "STARTS", "VERSION", "CLIENT", "PEER", "MEMBER ID")
	problemRows(w, v.Problems)
}

func problemRows(w io.Writer, problems []string) {
	for _, p := range problems {
		table.Row(w)
		table.Row(w, "PROBLEM", p)
	}
}

// showOrigin describes the history that the cluster was seeded with.
func showOrigin(origin record.Revision) string {
	if origin == 0 {
		return "nothing"
	}
	return fmt.Sprintf("a history up to revision %d", origin)
}
