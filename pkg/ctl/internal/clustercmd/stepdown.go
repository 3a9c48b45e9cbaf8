package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/ctl/transfer"
)

// handOverWait is the default time to wait for the next Primary. It allows for repeated elections, which take seconds.
const handOverWait = 30 * time.Second

func handOverFlags() []cli.Flag {
	return []cli.Flag{
		&cli.DurationFlag{Name: "timeout", Value: handOverWait, DefaultText: handOverWait.String(), Usage: "how long to wait for the next Primary",
			Action: command.AtLeast("timeout", time.Nanosecond)},
	}
}

func stepDownCommand() *command.Spec {
	return &command.Spec{
		Name:  "step-down",
		Usage: "make the Primary hand over to another node",
		Description: `The old Primary continues as a replica and voter. The elector picks the most up-to-date node, preferring
a different node in a tie. Writes pause, usually for well under a second, and watches stay open. Nothing
changes if no other node can take over within 5 s, as during an outage of the bucket.

  netsyctl cluster step-down --bucket s3://prod/netsy`,
		Shared: command.Cluster | command.Nodes | command.Output,
		Flags:  handOverFlags(),
		Run:    command.InBucket(runHandOver),
	}
}

func transferCommand() *command.Spec {
	return &command.Spec{
		Name:      "transfer",
		Usage:     "make the Primary hand over to a specific node",
		ArgsUsage: "NODE",
		Description: `Like step-down, but the Primary first waits until NODE has every write. The command fails if a different
node is elected. Nothing changes unless NODE is a healthy voter that has caught up.

  netsyctl cluster transfer --bucket s3://prod/netsy node-2`,
		Shared: command.Cluster | command.Nodes | command.Output,
		Flags:  handOverFlags(),
		Run:    command.InBucket(runHandOver),
	}
}

func runHandOver(c *command.Call, b *command.Bucket) (command.Result, error) {
	d, err := c.Dialer(b.ClusterID)
	if err != nil {
		return nil, err
	}
	now, err := b.ReadCluster(c.Context)
	if err != nil {
		return nil, err
	}
	list := b.Registry.NewNodeList()
	nodes, problems, err := list.Refresh(c.Context)
	if err = errors.Join(append(problems, err)...); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	done, err := transfer.Run(ctx, transfer.Request{
		Cluster:   now,
		Nodes:     nodes,
		Relist:    list.Refresh,
		Successor: c.Arg(),
		Dialer:    d,
		Progress:  c.Progress.Step,
	})
	err = explainHandOver(c, err)
	if done == nil {
		return nil, err
	}
	return command.WithTable(done, func(w io.Writer) { handOverTable(w, done) }), err
}

// explainHandOver adds the operator's next step to a hand-over error.
func explainHandOver(c *command.Call, err error) error {
	switch {
	case errors.Is(err, transfer.ErrNobody):
		return advice.Errorf("%w: check %s and the elector's log", err, advice.Netsyctl("status"))
	case errors.Is(err, transfer.ErrUnknown):
		return advice.Errorf("%w: check %s", err, advice.Netsyctl("status"))
	case c.Context.Err() != nil && err != nil:
		return advice.Errorf("%w (interrupted: the Primary may have stepped down; check %s)",
			err, advice.Netsyctl("status"))
	}
	return c.Advice.RelayedError(err) // it may quote why a node is unfit
}

func handOverTable(w io.Writer, r *transfer.Result) {
	table.Row(w, "before", fmt.Sprintf("%s, epoch %d", handOverRef(r.Before.Primary), r.Before.Epoch))
	if r.SteppedDown {
		table.Row(w, "stepped down", fmt.Sprintf("at revision %d, after %s", r.Revision, table.Seconds(r.DrainSeconds)))
	} else {
		table.Row(w, "stepped down", "no")
	}
	if r.After == nil {
		table.Row(w, "after", "none yet")
		return
	}
	table.Row(w, "after", fmt.Sprintf("%s, epoch %d", handOverRef(r.After.Primary), r.After.Epoch))
	table.Row(w, "without a Primary", "about "+table.Seconds(r.Seconds))
}

func handOverRef(r registry.NodeRef) string { return r.NodeID + "/" + r.Incarnation }
