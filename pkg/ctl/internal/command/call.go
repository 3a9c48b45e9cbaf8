package command

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/target"
)

// Call is one run of a command.
type Call struct {
	Context context.Context
	App     *cli.App
	Name    string // such as "netsyctl pin add"
	Args    []string
	Values

	Stdin          io.Reader
	Stdout, Stderr io.Writer // each is a text.LineWriter
	Progress       *Progress

	Target *target.Target
	Advice advice.Target // formats a suggested command for the same cluster, once its bucket is open

	warnings []string // see WarnLast

	configuredEtcd bool // EtcdConfig was called; see blameVariables
}

// Values gives the value of each flag by its name. A flag that the command lacks has the zero value.
type Values interface {
	IsSet(name string) bool
	Bool(name string) bool
	Int(name string) int
	Int64(name string) int64
	Float64(name string) float64
	Duration(name string) time.Duration
	String(name string) string
	StringSlice(name string) []string
}

type typedKey struct{}

// WithTyped notes the flag values given on the command line. The CLI library can't distinguish
// them from values set by environment variables.
func WithTyped(ctx context.Context, values map[string]string) context.Context {
	return context.WithValue(ctx, typedKey{}, values)
}

func newCall(line *cli.Context, readOnly bool) *Call {
	stderr := text.LineWriter(line.App.ErrWriter)
	c := &Call{
		Context:  line.Context,
		App:      line.App,
		Name:     line.Command.HelpName,
		Args:     line.Args().Slice(),
		Values:   line,
		Stdin:    line.App.Reader,
		Stdout:   text.LineWriter(line.App.Writer),
		Stderr:   stderr,
		Progress: &Progress{w: stderr, last: time.Now()},
		Target:   resolveTarget(line, stderr, readOnly),
	}
	c.Advice = c.targetFlags
	return c
}

func resolveTarget(line *cli.Context, stderr io.Writer, readOnly bool) *target.Target {
	in := target.Input{
		Variables: map[string]string{},
		Warn:      func(err error) { fmt.Fprintln(stderr, "netsyctl:", err) },
	}
	if !readOnly {
		in.Opened = func(t *target.Target) { fmt.Fprintf(stderr, "In %s:\n", t) }
	}
	in.Typed, _ = line.Context.Value(typedKey{}).(map[string]string)
	for _, f := range line.Command.Flags {
		for _, name := range f.(cli.DocGenerationFlag).GetEnvVars() {
			in.Variables[f.Names()[0]] = os.Getenv(name)
		}
	}
	return target.Resolve(in)
}

// targetFlags returns those of the target's flags that the advised command accepts.
func (c *Call) targetFlags(advised advice.Command) []string {
	at := &cli.Command{Subcommands: c.App.Commands}
	for _, word := range advised[1:] {
		at = cmp.Or(at.Command(word), at)
	}
	return c.Target.Flags(func(name string) bool { return FindFlag(at.Flags, name) != nil })
}

// For returns the same call for another cluster.
func (c *Call) For(ctx context.Context, t *target.Target) *Call {
	other := *c
	other.Context, other.Target = ctx, t
	other.Advice = other.targetFlags
	return &other
}

// Arg returns the first argument, or "".
func (c *Call) Arg() string {
	if len(c.Args) == 0 {
		return ""
	}
	return c.Args[0]
}

// Confirm asks the user to type the opened cluster's name, unless --yes is set. It also accepts the
// id, which scripts supply. The lines of the notice precede the question.
func (c *Call) Confirm(clusterID string, notice ...string) error {
	if c.Bool("yes") {
		return nil
	}
	for _, line := range notice {
		fmt.Fprintln(c.Stderr, line)
	}
	name := c.Target.Name()
	return c.Ask(fmt.Sprintf("Type the cluster's name, %s, to change %s", name, c.Target), name, clusterID)
}

// Ask fails unless the user types one of the answers, or --yes is set.
func (c *Call) Ask(prompt string, answers ...string) error {
	if c.Bool("yes") {
		return nil
	}
	fmt.Fprintf(c.Stderr, "\n%s: ", prompt)
	line, err := bufio.NewReader(c.Stdin).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("reading the confirmation: %w", err)
	}
	if !slices.Contains(answers, strings.TrimSpace(line)) {
		return errors.New("not confirmed; nothing was done (--yes doesn't ask)")
	}
	return nil
}
