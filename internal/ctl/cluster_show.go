package ctl

import (
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/pkg/record"
)

func clusterShowCommand() *cli.Command {
	return &cli.Command{
		Name:  "show",
		Usage: "show the state recorded in the bucket: Primary, voters, nodes, end of the log",
		Description: `Reads only the bucket. To also query the nodes, use netsyctl status.

  netsyctl cluster show --bucket s3://prod/netsy`,
		Flags: []cli.Flag{clusterFileFlag(), outputFlag()},
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			b, err := openBucket(c)
			if err != nil {
				return err
			}
			v, err := b.view(c.Context, nil)
			if err != nil {
				return err
			}
			if err := show(c, v, func(w io.Writer) { clusterTable(w, v) }); err != nil {
				return err
			}
			return damagedDocuments(v)
		},
	}
}

// view returns the cluster's state. If ask is nil, it reads only the bucket.
func (b *clusterBucket) view(ctx context.Context, ask clusterview.Ask) (*clusterview.View, error) {
	v, err := clusterview.Collect(ctx, b.store, b.clusterID, ask)
	return v, b.explainNotFound(ctx, err)
}

// damagedDocuments returns a summary error if v has problems. The caller has already printed the details.
func damagedDocuments(v *clusterview.View) error {
	if n := len(v.Problems); n > 0 {
		return fmt.Errorf("%s: %s", v.Store, text.Plural(n, "problem"))
	}
	return nil
}

func clusterTable(w io.Writer, v *clusterview.View) {
	row(w, "cluster", v.ClusterID+" in "+v.Store)
	row(w, "epoch", fmt.Sprintf("%d (elector term %d)", v.Epoch, v.ElectorTerm))
	row(w, "primary", v.Primary.String())
	row(w, "durability", v.Durability.String())
	row(w, "compacted to", fmt.Sprintf("revision %d", v.CompactionRevision))
	row(w, "began with", showOrigin(v.Origin))
	if v.Loss != nil {
		row(w, "lost", v.Loss.String())
	}
	row(w, "elector", v.Elector.String())
	row(w, "object log", v.ObjectLog.String())
	row(w)
	nodeTable(w, v.Nodes, "NODE", "INCARNATION", "ROLE", "STARTS", "VERSION", "CLIENT", "PEER", "MEMBER ID")
	problemRows(w, v.Problems)
}

func problemRows(w io.Writer, problems []string) {
	for _, p := range problems {
		row(w)
		row(w, "PROBLEM", p)
	}
}

// showOrigin describes the history that the cluster was seeded with.
func showOrigin(origin record.Revision) string {
	if origin == 0 {
		return "nothing"
	}
	return fmt.Sprintf("a history up to revision %d", origin)
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}
