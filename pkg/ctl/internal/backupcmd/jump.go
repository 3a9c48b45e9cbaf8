package backupcmd

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/history/restore"
	"github.com/netsy-io/netsy/pkg/record"
)

// JumpFlags returns the flags that control whether a new cluster's revisions jump.
func JumpFlags() []cli.Flag {
	return []cli.Flag{
		&cli.BoolFlag{Name: "keep-revisions", Usage: "don't jump: continue right after the last revision, and keep the history; only if no client has seen a later one"},
		AboveRevisionFlag(),
		&cli.BoolFlag{Name: "bump-revision", Usage: "jump, which is the default"},
	}
}

// AboveRevisionFlag returns the one of JumpFlags that raises the jump.
func AboveRevisionFlag() cli.Flag {
	return &cli.Int64Flag{Name: "above-revision", Usage: "make revisions jump above this `REVISION` too, if clients have seen it elsewhere"}
}

// JumpChoice holds the parsed JumpFlags.
type JumpChoice struct {
	Jump bool
	Past restore.Past
}

// NoArgsAfterBump is Call.NoArgs for commands with JumpFlags. It has a specific error for "--bump-revision N", which is
// etcdutl's syntax.
func NoArgsAfterBump(c *command.Call) error {
	if c.Bool("bump-revision") && len(c.Args) > 0 {
		return command.WrongUse("--bump-revision takes no number (got %q), because Netsy calculates the jump; "+
			"to jump past a specific revision, use --above-revision", c.Arg())
	}
	return c.NoArgs()
}

// ChosenJump parses the JumpFlags.
func ChosenJump(c *command.Call) (JumpChoice, error) {
	j := JumpChoice{Jump: !c.Bool("keep-revisions"), Past: restore.Past{Revision: record.Revision(c.Int64("above-revision"))}}
	switch {
	case j.Past.Revision < 0:
		return j, command.WrongUse("--above-revision must not be negative (got %d)", j.Past.Revision)
	case !j.Jump && c.IsSet("above-revision"):
		return j, command.WrongUse("--keep-revisions contradicts --above-revision: give one")
	case !j.Jump && c.Bool("bump-revision"):
		return j, command.WrongUse("--keep-revisions contradicts --bump-revision: give one")
	}
	return j, nil
}

// From returns the Past that a jump from a source must exceed. epoch is that of the source's cluster.json, and next the
// restore that has replaced its cluster. Each may be zero.
//
// A source that a restore has retired has successors, whose revisions it doesn't record. Each further restore has added
// billions to them, so the clock is not above them, and only the operator can tell where they have got to.
func (j JumpChoice) From(epoch record.Epoch, next registry.Move) (restore.Past, error) {
	past := j.Past.With(record.Pos{Epoch: epoch})
	if !j.Jump || next.IsZero() {
		return past, nil
	}
	if j.Past.Revision == 0 {
		return past, fmt.Errorf("a restore into %s has replaced this cluster, so clients may have seen revisions that this bucket doesn't know. "+
			"Give the highest as --above-revision: netsyctl status shows it for the bucket that served last. If none has served since, give %d",
			next.To, next.Restore.Origin)
	}
	return past.With(record.Pos{Epoch: next.Restore.JumpEpoch, Revision: next.Restore.Origin}), nil
}

// ShowJump describes a jump in a table.
func ShowJump(to record.Revision) string {
	return fmt.Sprintf("to revision %d; all earlier history is compacted, so watching clients list again", to)
}
