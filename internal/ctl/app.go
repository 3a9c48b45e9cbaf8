// Package ctl holds the commands of the admin CLI, one file each.
package ctl

import (
	"fmt"
	"os"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/input"
	"github.com/netsy-io/netsy/internal/base/redact"
	"github.com/netsy-io/netsy/internal/base/redact/cmdline"
	"github.com/netsy-io/netsy/internal/base/suggest"
	"github.com/netsy-io/netsy/internal/base/version"
)

// App assembles the commands. Errors are returned to the caller, never exited with.
func App() Program {
	app := &cli.App{
		Name:  "netsyctl",
		Usage: "administer Netsy clusters",
		Description: `Start here:

  netsyctl dev                                   run a local cluster and try it
  netsyctl --bucket s3://name/prefix status      see how a cluster is
  netsyctl config sample > cluster.jsonc         write a cluster file, then edit it
  netsyctl config validate cluster.jsonc         find every mistake in it
  netsyctl cert ca --cluster-id dev-cluster      make a certificate authority in ./certs
  netsyctl cert node --dns node-1.local node-1   issue node-1's certificate

Each command's --help has examples. Flags may stand anywhere.`,
		Commands: []*cli.Command{
			devCommand(),
			statusCommand(),
			topCommand(),
			nodesCommand(),
			membersCommand(),
			historyCommand(),
			getCommand(),
			diffCommand(),
			duCommand(),
			undoCommand(),
			logCommand(),
			datafileCommand(),
			dataDirCommand(),
			certCommand(),
			configCommand(),
			clusterCommand(),
			quotaCommand(),
			verifyCommand(),
			snapshotCommand(),
			pinCommand(),
			backupCommand(),
			keysCommand(),
			restoreCommand(),
			rescueCommand(),
			importCommand(),
			exportCommand(),
			contextCommand(),
			costCommand(),
			completionCommand(),
			versionCommand(),
		},
		Flags:                []cli.Flag{&cli.StringFlag{Name: "bucket", Usage: "the cluster's bucket; it may also follow the command"}},
		Version:              version.Get().String(),
		HideHelpCommand:      true,
		Suggest:              true,
		EnableBashCompletion: true,
		ErrWriter:            redact.Writer(os.Stderr),
		OnUsageError:         usageError,
		ExitErrHandler:       func(*cli.Context, error) {},
		Action:               noCommand,
	}
	prepare(app.Commands)
	return Program{app}
}

// olderSpellings is the category of flags and commands that remain for the scripts that use them.
const olderSpellings = "Older spellings"

// prepare gives every command, however deep, the same manners.
func prepare(commands []*cli.Command) {
	for _, c := range commands {
		c.OnUsageError, c.HideHelpCommand = usageError, true
		if len(c.Subcommands) > 0 && c.Action == nil {
			c.Action = noCommand
		}
		c.Action = refusingKeys(withTarget(c.Action))
		if findFlag(c.Flags, "config") != nil {
			c.Flags = append(c.Flags, bucketFlag(), contextFlag(), masterKeyFlag())
		}
		c.Flags = input.Flags(c.Flags)
		prepare(c.Subcommands)
	}
}

// refusingKeys runs action unless the command was given a private key in place of a name.
func refusingKeys(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		if err := cmdline.RefuseKeys(c); err != nil {
			return wrongUse("%w", err)
		}
		return action(c)
	}
}

func usageError(c *cli.Context, err error, _ bool) error {
	return wrongUse("%w%s (see %s --help)", err, suggest.Flag(err, c.Command.Flags), c.Command.HelpName)
}

// etcdctlCommands are those that people try here, too, and what they are looking for.
var etcdctlCommands = map[string]string{
	"snapshot save": "snapshot create", "snapshot status": "snapshot list", "snapshot restore": "restore",
	"member": "members", "endpoint": "status", "move-leader": "cluster step-down",
}

// noCommand runs where a subcommand is needed: it shows the help, or says that
// there is none of the name given.
func noCommand(c *cli.Context) error {
	name, at := c.Args().First(), c.Command.HelpName
	switch {
	case name == "":
		return cli.ShowSubcommandHelp(c)
	case name == "help" && at == c.App.Name:
		return c.App.RunContext(c.Context, append(append([]string{at}, c.Args().Tail()...), "--help"))
	}
	path := strings.TrimPrefix(at+" "+name, c.App.Name+" ")
	meant := ""
	if known := etcdctlCommands[path]; known != "" {
		meant = fmt.Sprintf(" - did you mean %q?", c.App.Name+" "+known)
	} else {
		var names []string
		for _, sub := range c.Command.Subcommands {
			names = append(names, sub.Name)
		}
		meant = suggest.Hint(name, names)
	}
	return wrongUse("there is no command %q%s (see %s --help)", name, meant, at)
}

// oneArg returns the command's only argument.
func oneArg(c *cli.Context, name string) (string, error) {
	if c.NArg() != 1 {
		return "", wrongUse("want exactly one argument, %s, got %d (see %s --help)", name, c.NArg(), c.Command.HelpName)
	}
	return c.Args().First(), nil
}

func noArgs(c *cli.Context) error {
	if c.Args().Present() {
		return wrongUse("want no arguments, got %q (see %s --help)", c.Args().First(), c.Command.HelpName)
	}
	return nil
}
