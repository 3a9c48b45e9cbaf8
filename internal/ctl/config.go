package ctl

import "github.com/urfave/cli/v2"

func configCommand() *cli.Command {
	return &cli.Command{
		Name:  "config",
		Usage: "write, check and explain configuration",
		Description: `  netsyctl config sample > cluster.jsonc
  netsyctl config validate cluster.jsonc`,
		Subcommands: []*cli.Command{
			configValidateCommand(),
			configExplainCommand(),
			configSampleCommand(),
			configSchemaCommand(),
		},
	}
}
