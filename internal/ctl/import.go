package ctl

import "github.com/urfave/cli/v2"

func importCommand() *cli.Command {
	return &cli.Command{
		Name:        "import",
		Usage:       "create a cluster from etcd data, or load exported keys",
		Description: `  netsyctl import etcd --snapshot backup.db --bucket s3://prod/netsy`,
		Subcommands: []*cli.Command{importEtcdCommand(), importKeysCommand()},
	}
}

func exportCommand() *cli.Command {
	return &cli.Command{
		Name:        "export",
		Usage:       "export data as an etcd snapshot or a file of keys",
		Description: `  netsyctl export etcd --out backup.db --bucket s3://prod/netsy`,
		Subcommands: []*cli.Command{exportEtcdCommand(), exportKeysCommand()},
	}
}
