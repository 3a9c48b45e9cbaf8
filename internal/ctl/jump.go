package ctl

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/history/restore"
	"github.com/netsy-io/netsy/pkg/record"
)

// jumpFlags say whether the revisions of a new cluster jump.
func jumpFlags() []cli.Flag {
	return []cli.Flag{
		&cli.BoolFlag{Name: "bump-revision", Usage: "go on far above every revision that clients have seen, with all history compacted (the default for Kubernetes' keys)"},
		&cli.BoolFlag{Name: "keep-revisions", Usage: "go on right after the last revision, and keep the history; every client that watches must be restarted"},
		aboveRevisionFlag(),
	}
}

func aboveRevisionFlag() cli.Flag {
	return &cli.Int64Flag{Name: "above-revision", Usage: "jump, and above this `REVISION` too, which clients have seen elsewhere"}
}

// jumpChoice is what jumpFlags say.
type jumpChoice struct {
	when restore.Jump
	past restore.Past
}

// noArgsAfterBump is noArgs for a command with jumpFlags. It explains a habit from etcdutl, whose flag takes a number.
func noArgsAfterBump(c *cli.Context) error {
	if c.Bool("bump-revision") && c.Args().Present() {
		return wrongUse("--bump-revision takes no number (got %q), because Netsy finds out how far to jump; "+
			"to clear a revision that you know of, give --above-revision", c.Args().First())
	}
	return noArgs(c)
}

func chosenJump(c *cli.Context) (jumpChoice, error) {
	j := jumpChoice{when: restore.JumpIfKubernetes, past: restore.Past{Revision: record.Revision(c.Int64("above-revision"))}}
	bump := c.Bool("bump-revision") || c.IsSet("above-revision")
	switch {
	case j.past.Revision < 0:
		return j, wrongUse("--above-revision must not be negative (got %d)", j.past.Revision)
	case bump && c.Bool("keep-revisions"):
		return j, wrongUse("--keep-revisions contradicts --bump-revision and --above-revision: give one")
	case bump:
		j.when = restore.JumpAlways
	case c.Bool("keep-revisions"):
		j.when = restore.JumpNever
	}
	return j, nil
}

// warn tells somebody who has made no choice what it means that revisions did not jump.
func (j jumpChoice) warn(c *cli.Context, jumpedTo record.Revision) {
	if jumpedTo == 0 && j.when != restore.JumpNever {
		fmt.Fprintln(c.App.ErrWriter, "warning: revisions don't jump. A client that has seen later ones may miss changes: restart all clients that watch, "+
			"or begin again in an empty place with --bump-revision. --keep-revisions ends this warning.")
	}
}

func showJump(to record.Revision) string {
	return fmt.Sprintf("to revision %d; all before it is compacted, so clients that watch list again", to)
}
