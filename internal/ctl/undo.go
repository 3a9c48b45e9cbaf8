package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/history/lookback"
	"github.com/netsy-io/netsy/internal/history/moment"
	"github.com/netsy-io/netsy/internal/history/undo"
	"github.com/netsy-io/netsy/pkg/record"
)

func undoCommand() *cli.Command {
	return &cli.Command{
		Name:  "undo",
		Usage: "bring back a prefix or a Kubernetes namespace as it was, while the cluster runs",
		Description: `Writes the old values again, at new revisions: nothing stops, watches see the writes, and Kubernetes'
objects keep their UIDs. It shows a plan, and asks before it writes. By default it only brings back
what is missing. A key that somebody writes after the plan was made is left alone, and reported.

It leaves out keys with a lease, and Kubernetes' Events, Leases and Pods that have a controller. If it
is interrupted, run it again with the plan's revision: it goes on with what is left.

  netsyctl undo --context prod --namespace shop --to-time "10m ago"
  netsyctl undo --context prod --prefix /tenant-a/ --to-revision 4711 --overwrite --dry-run`,
		Flags: slices.Concat(selectionFlags(), []cli.Flag{
			&cli.StringFlag{Name: "to-time", Usage: "the moment to go back to: " + moment.Forms},
			&cli.Int64Flag{Name: "to-revision", Usage: "the revision to go back to"},
		}, planFlags()),
		Action: runUndo,
	}
}

func runUndo(c *cli.Context) (err error) {
	sel, err := selectionOf(c)
	if err := cmp.Or(noArgs(c), err, notNegative(c, "limit")); err != nil {
		return err
	}
	flag := "to-time"
	switch {
	case sel == (lookback.Selection{}):
		return wrongUse("undo what? give --prefix or --namespace (see %s --help)", c.Command.HelpName)
	case c.IsSet("to-time") == c.IsSet("to-revision"):
		return wrongUse("back to when? give --to-time or --to-revision (see %s --help)", c.Command.HelpName)
	case c.IsSet("to-revision"):
		flag = "to-revision"
	}
	b, err := openBucket(c)
	if err != nil {
		return err
	}
	p := pastOf(c, b.store, b.clusterID)
	to, err := p.moment(flag)
	if err != nil {
		return err
	}
	w, err := connectWriter(c, b)
	if err != nil {
		return err
	}
	defer w.close()

	p.step("reading %v as it was at %v", sel, to)
	state, err := undo.ReadState(c.Context, p.src, sel, to, c.String("temp-dir"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, state.Close()) }()
	at := state.Read.At
	switch {
	case state.Read.TailErr != nil:
		return fmt.Errorf("%v may lie among the writes that are not in the bucket yet, and no node supplied them (%v): "+
			"try again in a minute", to, state.Read.TailErr)
	case state.Len() == 0 && !c.Bool("delete-new"):
		return fmt.Errorf("%v had no keys at %s: check the name, or go further back "+
			"(netsyctl history KEY shows when a key was deleted)", sel, pointText(at))
	}
	state.Warnings = append(state.Warnings, state.Read.Warnings...)
	again := undoLine(sel, at.Revision, c.Bool("overwrite"), c.Bool("delete-new"))
	return w.planAndApply(state, planOutput{To: &at}, "run "+again)
}

// undoLine returns a command line, without the flags that name the cluster. It names a revision, because "10m ago" would
// be another moment by the time that the line is run.
func undoLine(sel lookback.Selection, to record.Revision, overwrite, deleteNew bool) string {
	line := "netsyctl undo"
	if sel.Prefix != "" {
		line += " --prefix " + shellWord(sel.Prefix)
	}
	if sel.Namespace != "" {
		line += " --namespace " + shellWord(sel.Namespace)
	}
	line += fmt.Sprintf(" --to-revision %d", to)
	if overwrite {
		line += " --overwrite"
	}
	if deleteNew {
		line += " --delete-new"
	}
	return line
}

var plainWord = regexp.MustCompile(`^[\w/.:@%+=,-]+$`)

// shellWord quotes s for a shell, if it needs that.
func shellWord(s string) string {
	switch {
	case plainWord.MatchString(s):
		return s
	case userText(s) != s:
		return "$'" + userText(strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(s)) + "'"
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
