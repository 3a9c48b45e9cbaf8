package clustercmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/ctl/internal/backupcmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/record"
)

func moveCommand() *command.Spec {
	return &command.Spec{
		Name:  "move",
		Usage: "move a cluster to another bucket, region or provider without data loss",
		Description: `Copies the history while the cluster runs, waits for the Primary to upload every acknowledged write,
permanently retires the old bucket, and activates the new one. Revisions, leases, users and member ids
are preserved. The new bucket must be empty or hold a copy of this cluster. If the command is
interrupted, run it again.

The old processes exit when their bucket is retired. Writes pause for about 8 s, plus the time that nodes
take to start on the new bucket, with either their existing data directories or empty ones. To keep the
pause short, run with --prepare first. Then either configure the processes with the new bucket, so that
their service manager restarts them on it, or start new processes on it, which wait for the move.

  netsyctl cluster move --bucket s3://old/netsy --into gs://new/netsy --prepare
  netsyctl cluster move --bucket s3://old/netsy --into gs://new/netsy`,
		Shared: command.Cluster | command.TempDir | command.Yes | command.Output,
		Flags: []cli.Flag{
			backupcmd.DestinationFlag("the new bucket"),
			&cli.BoolFlag{Name: "prepare", Usage: "only test the new bucket and copy the history; the cluster isn't disturbed"},
			&cli.BoolFlag{Name: "abort", Usage: "cancel a move that has not retired the old bucket yet"},
		},
		Run: backupcmd.WithEndpointNote(runMove),
	}
}

// The results of cluster move.
const (
	movePrepared = "prepared"
	moveAborted  = "aborted"
	moveDone     = "moved"
	moveAlready  = "moved already"
)

type moveResult struct {
	Result        string          `json:"result"`
	From          string          `json:"from"`
	To            string          `json:"to"`
	Revision      record.Revision `json:"revision,omitempty"` // the last revision copied
	PausedSeconds float64         `json:"paused_seconds,omitempty"`
	Warnings      []string        `json:"warnings,omitempty"`
}

func runMove(c *command.Call) (command.Result, error) {
	if c.Bool("prepare") && c.Bool("abort") {
		return nil, command.WrongUse("give one of --prepare and --abort")
	}
	o, err := backupcmd.CopyOptions(c, false)
	if err != nil {
		return nil, err
	}
	m := &backup.Mover{Copier: backup.New(o), Step: c.Progress.Step}
	r := moveResult{From: o.Source.String(), To: o.Copy.String()}
	switch {
	case c.Bool("abort"):
		r.Result, err = moveAborted, m.Abort(c.Context)
	case c.Bool("prepare"):
		r.Result, err = movePrepared, m.Prepare(c.Context)
		r.Revision = m.Result().Revision
	default:
		err = r.move(c, m, o.ClusterID)
	}
	if err != nil {
		return nil, err
	}
	r.Warnings = backupcmd.DamagedWarnings(c.Advice, m.Result())
	return &r, nil
}

func (r *moveResult) move(c *command.Call, m *backup.Mover, clusterID string) error {
	notice := []string{fmt.Sprintf("The cluster in %s will stop, and can continue only in %s.", r.From, r.To)}
	if strings.HasPrefix(r.To, "file://") {
		notice = append(notice, "That is a directory: nodes on other machines can't follow.")
	}
	if err := c.Confirm(clusterID, notice...); err != nil {
		return err
	}
	moved, err := m.Move(c.Context)
	r.Result, r.Revision, r.PausedSeconds = moveDone, moved.Revision, moved.Paused.Seconds()
	if moved.Already {
		r.Result = moveAlready
	}
	return err
}

func (r *moveResult) Table(w io.Writer) {
	table.Row(w, "result", r.Result)
	table.Row(w, "from", r.From)
	table.Row(w, "to", r.To)
	if r.Revision > 0 {
		table.Row(w, "last revision", fmt.Sprint(r.Revision))
	}
	if r.PausedSeconds > 0 {
		table.Row(w, "ready after", table.Seconds(r.PausedSeconds)+" without writes")
	}
	switch r.Result {
	case movePrepared:
		table.Row(w, "next", "configure the processes with the new bucket, or start new processes on it; then run this without --prepare")
	case moveAborted:
		table.Row(w, "next", "configure the processes with the old bucket again; the copied data remains as an ordinary copy")
	default:
		table.Row(w, "next", "check that nodes, electors and compactors run on the new bucket, and that none is left on the old one")
	}
	table.Rows(w, "warning", r.Warnings)
}
