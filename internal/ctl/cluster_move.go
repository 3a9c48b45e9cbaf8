package ctl

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket/backup"
	"github.com/netsy-io/netsy/pkg/record"
)

func clusterMoveCommand() *cli.Command {
	return &cli.Command{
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
		Flags: append(destinationFlags("the new bucket"), clusterFileFlag(), outputFlag(),
			&cli.BoolFlag{Name: "prepare", Usage: "only test the new bucket and copy the history; the cluster isn't disturbed"},
			&cli.BoolFlag{Name: "abort", Usage: "cancel a move that has not retired the old bucket yet"},
			&cli.BoolFlag{Name: "yes", Usage: "don't ask for confirmation"}),
		Action: runMove,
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

func runMove(c *cli.Context) error {
	if c.Bool("prepare") && c.Bool("abort") {
		return wrongUse("give one of --prepare and --abort")
	}
	if err := checkMeansDirectory(c); err != nil {
		return err
	}
	p := &progress{w: c.App.ErrWriter}
	o, err := copyOptions(c, p, false)
	if err != nil {
		return err
	}
	m := &backup.Mover{Copier: backup.New(o), Step: p.step}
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
		return err
	}
	r.Warnings = damagedWarnings(m.Result())
	completeAll(c, r.Warnings)
	return show(c, r, r.table)
}

// checkMeansDirectory returns an error if a multi-node cluster would be moved into a local directory whose name looks
// like a bucket URL with the scheme left out.
func checkMeansDirectory(c *cli.Context) error {
	to := cmp.Or(c.String("into"), c.String("to"))
	if to == "" || c.Bool("abort") || strings.Contains(to, "://") || strings.HasPrefix(to, ".") || filepath.IsAbs(to) {
		return nil
	}
	b, err := openBucket(c)
	if err != nil {
		return err
	}
	nodes, _, err := b.reg.NewNodeList().Refresh(c.Context)
	if err != nil || len(nodes) < 2 {
		return err
	}
	return wrongUse("%q is a directory on this machine, and the cluster has several nodes: for a bucket write %q; "+
		"to confirm the directory, write %q", to, "s3://"+to, "./"+to)
}

func (r *moveResult) move(c *cli.Context, m *backup.Mover, clusterID string) error {
	if !c.Bool("yes") {
		fmt.Fprintf(c.App.ErrWriter, "The cluster in %s will stop, and can continue only in %s.\n", r.From, r.To)
		if strings.HasPrefix(r.To, "file://") {
			fmt.Fprintln(c.App.ErrWriter, "That is a directory: nodes on other machines can't follow.")
		}
		if err := confirm(c, clusterID); err != nil {
			return fmt.Errorf("%w (scripts pass --yes)", err)
		}
	}
	moved, err := m.Move(c.Context)
	r.Result, r.Revision, r.PausedSeconds = moveDone, moved.Revision, moved.Paused.Seconds()
	if moved.Already {
		r.Result = moveAlready
	}
	return err
}

func (r *moveResult) table(w io.Writer) {
	row(w, "result", r.Result)
	row(w, "from", r.From)
	row(w, "to", r.To)
	if r.Revision > 0 {
		row(w, "last revision", fmt.Sprint(r.Revision))
	}
	if r.PausedSeconds > 0 {
		row(w, "ready after", seconds(r.PausedSeconds)+" without writes")
	}
	switch r.Result {
	case movePrepared:
		row(w, "next", "configure the processes with the new bucket, or start new processes on it; then run this without --prepare")
	case moveAborted:
		row(w, "next", "configure the processes with the old bucket again; the copied data remains as an ordinary copy")
	default:
		row(w, "next", "check that nodes, electors and compactors run on the new bucket, and that none is left on the old one")
	}
	for _, text := range r.Warnings {
		row(w, "warning", text)
	}
}
