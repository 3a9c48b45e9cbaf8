package ctl

import "github.com/urfave/cli/v2"

func importCommand() *cli.Command {
	return &cli.Command{
		Name:        "import",
		Usage:       "begin a cluster with data from elsewhere, or add exported keys to one",
		Description: `  netsyctl import etcd --snapshot backup.db --bucket s3://prod/netsy`,
		Subcommands: []*cli.Command{importEtcdCommand(), importKeysCommand()},
	}
}

func exportCommand() *cli.Command {
	return &cli.Command{
		Name:        "export",
		Usage:       "write a cluster's data for others",
		Description: `  netsyctl export etcd --out backup.db --bucket s3://prod/netsy`,
		Subcommands: []*cli.Command{exportEtcdCommand(), exportKeysCommand()},
	}
}
