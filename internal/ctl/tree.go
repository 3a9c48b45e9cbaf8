package ctl

import (
	"slices"

	"github.com/urfave/cli/v2"
)

// olderSpellings is the category of flags and commands kept for backward compatibility. Help lists them last.
const olderSpellings = "Older spellings"

// commandTree returns the top-level commands in the order of the help.
func commandTree() []*cli.Command {
	return slices.Concat(
		under("Monitor", statusCommand(), topCommand(), costCommand()),
		under("History", historyCommand(), getCommand(), diffCommand(), duCommand(), undoCommand(), pinCommand()),
		under("Back up and migrate", backupCommand(), restoreCommand(), rescueCommand(), importCommand(), exportCommand()),
		under("Manage", clusterCommand(), bucketCommand()),
		under("Set up", devCommand(), configCommand(), contextCommand(), certCommand(), keysCommand(), dataDirCommand(),
			completionCommand(), versionCommand()),
		under(olderSpellings,
			older("nodes", "cluster nodes", nodesCommand()),
			older("members", "cluster members", membersCommand()),
			older("quota", "cluster quota", quotaCommand()),
			older("verify", "bucket verify", verifyCommand()),
			older("log", "bucket log", logCommand()),
			older("snapshot", "bucket snapshot", snapshotCommand()),
			older("datafile", "bucket datafile", datafileCommand()),
			older("keys", "encryption", keysCommand())),
	)
}

func under(heading string, commands ...*cli.Command) []*cli.Command {
	for _, c := range commands {
		c.Category = heading
	}
	return commands
}

// older turns c into an alias with the name that it had in earlier releases.
func older(name, present string, c *cli.Command) *cli.Command {
	c.Name, c.Usage = name, "= "+present
	return c
}

// olderFlag returns a flag that keeps a former flag name working. The second argument is the flag's current name.
func olderFlag(name, present string) cli.Flag {
	return &cli.StringFlag{Name: name, Category: olderSpellings, Usage: "= --" + present}
}

// oneOf returns the name of the flag that is set, or "" if none is. It fails if more than one is set.
func oneOf(c *cli.Context, flags ...string) (given string, err error) {
	for _, name := range flags {
		switch {
		case !c.IsSet(name) || c.String(name) == "":
		case given != "":
			return "", wrongUse("give one of --%s and --%s", given, name)
		default:
			given = name
		}
	}
	return given, nil
}

// These templates replace the CLI library's, which sort headings and flags alphabetically.
const (
	helpHead = `NAME:
   {{template "helpNameTemplate" .}}

USAGE:
   {{.HelpName}}{{if .VisibleCommands}} COMMAND{{end}} [options]{{if .ArgsUsage}} {{.ArgsUsage}}{{end}}

DESCRIPTION:
   {{template "descriptionTemplate" .}}
`
	programHelp = helpHead + `
COMMANDS:{{$heading := ""}}{{range .VisibleCommands}}{{if ne .Category $heading}}{{$heading = .Category}}

 {{$heading}}{{end}}
   {{printf "%-12s" .Name}}{{.Usage}}{{end}}

GLOBAL OPTIONS:{{template "visibleFlagTemplate" .}}
`
	commandHelp = helpHead + `{{if .VisibleCommands}}
COMMANDS:{{template "visibleCommandTemplate" .}}
{{end}}
OPTIONS:{{range .VisibleFlags}}{{if not .GetCategory}}
   {{.String}}{{end}}{{end}}
{{if .VisibleFlagCategories}}
OLDER SPELLINGS:{{range .VisibleFlags}}{{if .GetCategory}}
   {{.String}}{{end}}{{end}}
{{end}}`
)
