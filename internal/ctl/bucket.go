package ctl

import "github.com/urfave/cli/v2"

func bucketCommand() *cli.Command {
	return &cli.Command{
		Name:  "bucket",
		Usage: "verify the bucket, and inspect its log, snapshots and files",
		Description: `These commands work even when all nodes are down.

  netsyctl bucket verify --bucket s3://name/prefix
  netsyctl bucket log --bucket s3://prod/netsy --tail 10`,
		Subcommands: []*cli.Command{verifyCommand(), logCommand(), snapshotCommand(), datafileCommand()},
	}
}
