package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/ctl/transfer"
)

// handOverWait is the default time to wait for the next Primary. It allows for repeated elections, which take seconds.
const handOverWait = 30 * time.Second

func handOverFlags() []cli.Flag {
	return append(tlsFlags(), clusterFileFlag(), outputFlag(),
		&cli.DurationFlag{Name: "timeout", Value: handOverWait, DefaultText: handOverWait.String(), Usage: "how long to wait for the next Primary"})
}

func clusterStepDownCommand() *cli.Command {
	return &cli.Command{
		Name:  "step-down",
		Usage: "make the Primary hand over to another node",
		Description: `The old Primary continues as a replica and voter. The elector picks the most up-to-date node, preferring
a different node in a tie. Writes pause, usually for well under a second, and watches stay open. Nothing
changes if no other node can take over within 5 s, as during an outage of the bucket.

  netsyctl cluster step-down --bucket s3://prod/netsy`,
		Flags: handOverFlags(),
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			return runHandOver(c, "")
		},
	}
}

func clusterTransferCommand() *cli.Command {
	return &cli.Command{
		Name:      "transfer",
		Usage:     "make the Primary hand over to a specific node",
		ArgsUsage: "NODE",
		Description: `Like step-down, but the Primary first waits until NODE has every write. The command fails if a different
node is elected. Nothing changes unless NODE is a healthy voter that has caught up.

  netsyctl cluster transfer --bucket s3://prod/netsy node-2`,
		Flags: handOverFlags(),
		Action: func(c *cli.Context) error {
			to, err := oneArg(c, "NODE")
			if err != nil {
				return err
			}
			return runHandOver(c, to)
		},
	}
}

func runHandOver(c *cli.Context, to string) error {
	if d := c.Duration("timeout"); d <= 0 {
		return wrongUse("--timeout must be above 0 (got %s)", d)
	}
	b, err := openBucket(c)
	if err != nil {
		return err
	}
	d, err := dialer(c, b.clusterID)
	if err != nil {
		return err
	}
	now, err := b.readCluster(c.Context)
	if err != nil {
		return err
	}
	nodes, problems, err := b.reg.NewNodeList().Refresh(c.Context)
	if err = errors.Join(append(problems, err)...); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	p := &progress{w: c.App.ErrWriter}
	done, err := transfer.Run(ctx, transfer.Request{Cluster: now, Nodes: nodes, Successor: to, Dialer: d, Progress: p.step})
	if done != nil {
		if serr := showChange(c, done, func(w io.Writer) { handOverTable(w, done) }); serr != nil {
			return serr
		}
	}
	return explainHandOver(c, err)
}

// explainHandOver adds the operator's next step to a handover error.
func explainHandOver(c *cli.Context, err error) error {
	switch {
	case errors.Is(err, transfer.ErrNobody):
		return fmt.Errorf("%w: check netsyctl status and the elector's log", err)
	case errors.Is(err, transfer.ErrUnknown):
		return fmt.Errorf("%w: check netsyctl status", err)
	case c.Context.Err() != nil && err != nil:
		return fmt.Errorf("%w (interrupted: the Primary may have stepped down; check netsyctl status)", err)
	}
	return err
}

func handOverTable(w io.Writer, r *transfer.Result) {
	row(w, "before", fmt.Sprintf("%s, epoch %d", handOverRef(r.Before.Primary), r.Before.Epoch))
	if r.SteppedDown {
		row(w, "stepped down", fmt.Sprintf("at revision %d, after %s", r.Revision, seconds(r.DrainSeconds)))
	} else {
		row(w, "stepped down", "no")
	}
	if r.After == nil {
		row(w, "after", "none yet")
		return
	}
	row(w, "after", fmt.Sprintf("%s, epoch %d", handOverRef(r.After.Primary), r.After.Epoch))
	row(w, "without a Primary", "about "+seconds(r.Seconds))
}

func handOverRef(r registry.NodeRef) string { return r.NodeID + "/" + r.Incarnation }

func seconds(s float64) string {
	return time.Duration(s * float64(time.Second)).Round(time.Millisecond).String()
}
