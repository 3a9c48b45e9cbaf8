package ctl

import (
	"slices"

	"github.com/netsy-io/netsy/pkg/ctl/internal/backupcmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/bucketcmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/certcmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/clustercmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/configcmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/encryptioncmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/etcdcmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/historycmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/monitorcmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/setupcmd"
)

// commandTree returns the top-level commands in the order of the help.
func commandTree() []*command.Spec {
	return slices.Concat(
		under("Monitor",
			monitorcmd.Status(), monitorcmd.Top(), monitorcmd.Cost()),
		under("History",
			historycmd.History(), historycmd.Get(), historycmd.Diff(), historycmd.Du(),
			historycmd.Undo(), historycmd.Pin()),
		under("Back up and migrate",
			backupcmd.Backup(), backupcmd.Restore(), backupcmd.Rescue(),
			backupcmd.Import(etcdcmd.Import()), backupcmd.Export(etcdcmd.Export()), etcdcmd.Compare()),
		under("Manage",
			clustercmd.Group(), bucketcmd.Group()),
		under("Set up",
			setupcmd.Setup(), setupcmd.Init(), setupcmd.Dev(), configcmd.Group(), setupcmd.Context(), certcmd.Group(),
			encryptioncmd.Group(), setupcmd.DataDir(), setupcmd.Completion(), setupcmd.Version()),
	)
}

func under(heading string, commands ...*command.Spec) []*command.Spec {
	for _, c := range commands {
		c.Category = heading
	}
	return commands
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
OPTIONS:{{range .VisibleFlags}}
   {{.String}}{{end}}
`
)
