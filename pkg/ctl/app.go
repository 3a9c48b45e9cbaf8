// Package ctl assembles netsyctl. Each folder whose name ends in "cmd" has one group of commands,
// and package command runs them. The other folders have what several groups need.
//
// The tests here cover the whole program, or commands of several groups. Each group's own tests are in its folder, and use package
// ctltest.
package ctl

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/redact"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/base/version"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
)

// App assembles the commands. Running it returns errors to the caller and never exits the process.
func App() Program { return assemble(commandTree()) }

func assemble(commands []*command.Spec) Program {
	app := &cli.App{
		Name:  "netsyctl",
		Usage: "administer Netsy clusters",
		Description: `Start here:

  netsyctl dev                                               run a local cluster and try it
  netsyctl status --bucket s3://name/prefix                  check a cluster's health
  netsyctl diff --bucket s3://name/prefix --since "1h ago"   see what has changed

Each command's --help has examples. Flags can go anywhere. --at takes a point in time, --into a destination.`,
		CustomAppHelpTemplate: programHelp,
		Flags:                 flags.Lenient([]cli.Flag{&cli.StringFlag{Name: "bucket", Usage: "the cluster's bucket; or set NETSY_BUCKET"}}),
		Version:               version.Get().String(),
		HideHelpCommand:       true,
		Suggest:               true,
		EnableBashCompletion:  true,
		ErrWriter:             redact.Writer(os.Stderr),
		OnUsageError:          usageError,
		ExitErrHandler:        func(*cli.Context, error) {},
		Action:                checked(noCommand),
	}
	for _, c := range commands {
		app.Commands = append(app.Commands, c.CLI())
	}
	prepare(app.Commands)
	return Program{app}
}

// prepare recursively installs the shared help template and error handling.
func prepare(commands []*cli.Command) {
	for _, c := range commands {
		c.OnUsageError, c.HideHelpCommand, c.CustomHelpTemplate = usageError, true, commandHelp
		if c.Action == nil {
			c.Action = noCommand
		}
		c.Action = checked(c.Action)
		prepare(c.Subcommands)
	}
}

// checked wraps action with the checks that every command has. flags.Lenient has refused empty flags by then.
func checked(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		if err := flags.RefuseKeys(c); err != nil {
			return command.WrongUse("%w", err)
		}
		if slices.Contains(c.Args().Slice(), "") {
			return command.WrongUse("an argument %w", flags.ErrEmpty)
		}
		// A shell has the user's own variables too, so the warnings would accompany every command.
		if refused, _ := config.CheckVariables(config.CtlProgram, os.Environ(), c.IsSet); len(refused) > 0 {
			return command.WrongUse("%w", refused)
		}
		return action(c)
	}
}

func usageError(c *cli.Context, err error, _ bool) error {
	return command.WrongUse("%w%s (see %s --help)", err, flags.Hint(err, c.Command.Flags), c.Command.HelpName)
}

// etcdctlCommands maps common etcdctl commands to their netsyctl equivalents.
var etcdctlCommands = map[string]string{
	"snapshot save": "bucket snapshot create", "snapshot status": "bucket snapshot list",
	"snapshot restore": "import etcd --snapshot FILE",
	"member":           "cluster members", "endpoint": "status", "move-leader": "cluster step-down",
}

// noCommand is the action of a command group. It shows the help, or reports an unknown subcommand.
func noCommand(c *cli.Context) error {
	name, at := c.Args().First(), c.Command.HelpName
	switch {
	case name == "" && at == c.App.Name:
		return cli.ShowAppHelp(c)
	case name == "":
		return cli.ShowSubcommandHelp(c)
	case name == "help" && at == c.App.Name:
		return c.App.RunContext(c.Context, append(append([]string{at}, c.Args().Tail()...), "--help"))
	}
	path := strings.TrimPrefix(strings.TrimPrefix(at+" "+name, c.App.Name+" "), "bucket ")
	meant := ""
	if known := cmp.Or(etcdctlCommands[path], etcdctlCommands[path+" "+c.Args().Get(1)]); known != "" {
		meant = fmt.Sprintf(" - did you mean %q?", c.App.Name+" "+known)
	} else {
		var names []string
		for _, sub := range c.Command.Subcommands {
			names = append(names, sub.Name)
		}
		meant = text.Hint(name, names)
	}
	return command.WrongUse("there is no command %q%s (see %s --help)", name, meant, at)
}
