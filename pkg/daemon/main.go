// Package daemon runs the servers of package server as standalone programs. It handles process-wide concerns: the
// command line, the environment, signals, socket activation and the exit status.
package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/memory"
	"github.com/netsy-io/netsy/pkg/base/redact"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/base/version"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/server"
	"github.com/netsy-io/netsy/pkg/server/sdnotify"
)

// Program is the command line of a server.
type Program struct {
	Settings           config.Program // selects the program's settings
	Usage, Description string
	// Synopsis replaces the usage line of --help. It should fit one screen, and may be empty.
	Synopsis string
	Flags    []cli.Flag               // flags in addition to the settings
	Prepare  func(*cli.Context) error // sets the defaults that depend on Flags; may be nil
	Run      func(*cli.Context, server.Options) error
	Validate func(*cli.Context, *config.Process) error           // checks Flags for --validate; may be nil
	Check    func(*cli.Context, server.Options, io.Writer) error // replaces the usual --check; may be nil
}

// Exit statuses. After StatusFailure a service manager may restart the process, because the failure may be transient.
// StatusConfig (EX_CONFIG in sysexits) means that a restart will fail the same way until a setting or the cluster file
// is changed. StatusDiskNeeded (EX_TEMPFAIL) means that the node has stopped, but the cluster may still need its data
// directory.
const (
	StatusOK         = 0
	StatusFailure    = 1
	StatusDiskNeeded = 75
	StatusConfig     = 78
)

// statusOf returns the exit status for err. Configuration problems yield StatusConfig only if at least one is
// permanent, because externally provisioned files, especially certificates, may arrive later.
func statusOf(err error) int {
	var problems config.Problems
	switch {
	case err == nil:
		return StatusOK
	case errors.As(err, new(*server.Misconfigured)), errors.Is(err, node.ErrRemoved), errors.Is(err, encryption.ErrKeyNeeded):
		return StatusConfig
	case errors.As(err, &problems) && problems.Lasting():
		return StatusConfig
	case errors.Is(err, node.ErrDiskNeeded):
		return StatusDiskNeeded
	}
	return StatusFailure
}

// Main runs p with the process's arguments until it finishes or receives SIGINT or SIGTERM, and returns the exit
// status. A second signal kills the process.
func Main(p Program) int {
	ctx, stop := initProcess()
	defer stop()
	err := p.run(ctx, os.Args)
	if err != nil && !errors.As(err, new(*logged)) {
		fmt.Fprintf(os.Stderr, "%s: %s\n", p.Settings, text.Message(flags.RedactPasswords(redact.Text(objectstore.Message(err)), os.Args)))
	}
	return statusOf(err)
}

// initProcess prepares the process, and returns a context that is cancelled by the first SIGINT or SIGTERM.
func initProcess() (context.Context, context.CancelFunc) {
	flags.CleanEnvironment()
	limitHeap(memory.Physical())
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// run runs p. An error before the action starts is a flag error, and is reported as a misconfiguration.
func (p Program) run(ctx context.Context, args []string) error {
	begun := false
	err := p.app(func() { begun = true }).RunContext(ctx, args)
	if err != nil && !begun {
		return &server.Misconfigured{Err: err}
	}
	return err
}

func (p Program) app(begins func()) *cli.App {
	all := flags.Lenient(append(config.Flags(p.Settings), p.Flags...))
	return &cli.App{
		Name: p.Settings.String(), Version: version.Get().String(),
		Flags:                 all,
		CustomAppHelpTemplate: "{{.Metadata.help}}",
		Metadata:              map[string]any{"help": p.help(all)},
		HideHelpCommand:       true,
		// Print a single message, as for any other error, instead of the full usage.
		OnUsageError: func(c *cli.Context, err error, _ bool) error {
			return fmt.Errorf("%w%s (see --help)", err, flags.Hint(err, c.App.Flags))
		},
		Action: func(c *cli.Context) error {
			if err := flags.RefuseKeys(c); err != nil {
				return err
			}
			if c.Args().Present() {
				return strayArgument(p.Settings, c.Args().First())
			}
			begins()
			if p.Prepare != nil {
				if err := p.Prepare(c); err != nil {
					return err
				}
			}
			onlyChecks := c.Bool("validate") || c.Bool("check")
			proc, err := config.FromFlags(p.Settings, c)
			for flag, with := range map[string]*bool{"with-elector": &proc.WithElector, "with-compactor": &proc.WithCompactor} {
				if c.IsSet(flag) {
					*with = c.Bool(flag)
				}
			}
			// A start only warns, because a node may already keep its data under such a name.
			commented := commentedVariables(c)
			if onlyChecks && err == nil && len(commented) > 0 {
				return &server.Misconfigured{Err: commented}
			}
			proc.Warnings = append(proc.Warnings, commented...)
			if onlyChecks {
				return p.validate(c, proc, err)
			}
			if err == nil {
				err = withClusterFlags(p.serve(c, proc), proc)
			}
			if err != nil && proc.Bucket != "" && proc.ConfigFile == "" {
				err = server.InBucketTerms(err)
			}
			if err != nil && proc.LogFormat == "json" {
				proc.NewLogger(p.Settings.String(), os.Stderr).Error("the process can't continue", "event", logevent.ProcessFailed, "error", err)
				return &logged{err}
			}
			return err
		},
	}
}

// serve calls p.Run with this process's log and service manager.
func (p Program) serve(c *cli.Context, proc *config.Process) error {
	manager, err := sdnotify.FromEnvironment()
	if err != nil {
		return err
	}
	log := proc.NewLogger(p.Settings.String(), os.Stderr)
	return p.Run(c, server.Options{Settings: proc, Logger: log, Manager: manager, Profiles: profiles(proc)})
}

// logged wraps an error that has already been logged and must not be printed again.
type logged struct{ err error }

func (l *logged) Error() string { return l.err.Error() }
func (l *logged) Unwrap() error { return l.err }

// strayArgument returns the error for a positional argument. Accepting one would silently drop all flags after it.
func strayArgument(program config.Program, arg string) error {
	if _, err := flags.Bool(arg); err == nil {
		return fmt.Errorf("unexpected argument %q: a flag that is true or false is written with an equals sign, such as --with-elector=%s", arg, arg)
	}
	return fmt.Errorf("unexpected argument %q: %s has flags only (see --help)", arg, program)
}

// validate implements --validate and --check. err is the error from resolving the settings.
func (p Program) validate(c *cli.Context, proc *config.Process, err error) error {
	for _, w := range proc.Warnings {
		fmt.Fprintln(c.App.Writer, "warning:", w)
	}
	if err != nil {
		return err
	}
	if _, err := keyring.ParseMaster(proc.Cluster.Encryption.Key); err != nil {
		return err
	}
	if p.Validate != nil {
		if err := p.Validate(c, proc); err != nil {
			return err
		}
	}
	fmt.Fprintln(c.App.Writer, "the settings are valid")
	if c.Bool("check") {
		if isSinglePass := c.Bool("once") || c.Bool("dry-run"); isSinglePass { // such a compactor opens no port
			proc.BindHealth = ""
		}
		o := server.Options{Settings: proc, Logger: proc.NewLogger("check", os.Stderr)}
		out := redact.Writer(text.LineWriter(c.App.Writer))
		if p.Check != nil {
			return p.Check(c, o, out)
		}
		return server.Check(c.Context, o, p.Settings, false, out)
	}
	return nil
}
