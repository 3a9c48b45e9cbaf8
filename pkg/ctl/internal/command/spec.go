// Package command runs a command of netsyctl. From a Spec it adds the shared flags, checks the
// arguments, resolves the target cluster, prints the result, and completes the advice in an error.
package command

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/flags"
)

// Spec declares a command, or a group of commands.
type Spec struct {
	Name        string
	Aliases     []string
	Category    string // the heading under which help lists it
	Usage       string // one line
	Description string // the help text, with examples

	// ArgsUsage names the arguments. The runner requires none if it is empty, and otherwise exactly
	// one, or at most one if it is in brackets. With OwnArgs, Run checks their number instead.
	ArgsUsage string
	OwnArgs   bool
	Choices   []string // the arguments that a shell completes

	Shared Shared
	Flags  []cli.Flag // the command's own

	// IsCheck marks a command whose failure means that it found a problem. An error without a
	// result is then inconclusive.
	IsCheck bool
	// ReadOnly marks a command that changes no bucket. Every other command prints the bucket, and what selected it,
	// as soon as it has opened it, so that a change to the wrong cluster is noticed.
	ReadOnly bool

	Run         Run
	Subcommands []*Spec
}

// Run does a command's work. A result that isn't nil is printed even if there is an error.
type Run func(*Call) (Result, error)

// InBucket returns a Run that first opens the target's bucket. A command that has to parse its
// input calls OpenBucket afterwards instead, so that a usage error never waits for the network.
func InBucket(run func(*Call, *Bucket) (Result, error)) Run {
	return func(c *Call) (Result, error) {
		b, err := c.OpenBucket()
		if err != nil {
			return nil, err
		}
		return run(c, b)
	}
}

// CLI converts the command and its subcommands for the CLI library.
func (s *Spec) CLI() *cli.Command {
	c := &cli.Command{
		Name:        s.Name,
		Aliases:     s.Aliases,
		Category:    s.Category,
		Usage:       s.Usage,
		Description: s.Description,
		ArgsUsage:   s.ArgsUsage,
		Flags:       flags.Lenient(slices.Concat(s.Flags, s.Shared.flags())),
	}
	if s.Run != nil {
		c.Action = s.action
	}
	if s.Choices != nil {
		c.BashComplete = func(line *cli.Context) {
			fmt.Fprintln(line.App.Writer, strings.Join(s.Choices, "\n"))
		}
	}
	for _, sub := range s.Subcommands {
		c.Subcommands = append(c.Subcommands, sub.CLI())
	}
	return c
}

func (s *Spec) action(line *cli.Context) error {
	c := newCall(line, s.ReadOnly)
	defer c.Target.Close(c.Context)
	if err := s.checkArgs(c); err != nil {
		return err
	}
	result, err := s.Run(c)
	hasTempDir := slices.ContainsFunc(line.Command.Flags, func(f cli.Flag) bool { return f.Names()[0] == "temp-dir" })
	if hasTempDir && isOfTempFile(err, c.TempDir()) {
		err = fmt.Errorf("%w; name a writable directory with enough room as --temp-dir", err)
	}
	printed := result != nil
	if printed {
		printErr := c.Print(result)
		printed = printErr == nil
		err = errors.Join(err, printErr)
	}
	c.printWarnings()
	if s.IsCheck && !printed {
		err = Inconclusive(err)
	}
	return c.blameVariables(c.Advice.Complete(err))
}

func (s *Spec) checkArgs(c *Call) error {
	optional := strings.HasPrefix(s.ArgsUsage, "[")
	switch n := len(c.Args); {
	case s.OwnArgs:
	case s.ArgsUsage == "":
		return c.NoArgs()
	case optional && n > 1:
		return c.SeeHelp("want at most one argument, got %d", n)
	case !optional && n != 1:
		return c.SeeHelp("want exactly one argument, %s, got %d", s.ArgsUsage, n)
	}
	return nil
}
