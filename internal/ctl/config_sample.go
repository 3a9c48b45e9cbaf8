package ctl

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/config"
)

func configSampleCommand() *cli.Command {
	return &cli.Command{
		Name:  "sample",
		Usage: "print a commented cluster file with all defaults",
		Description: `Change cluster_id and storage; keep or delete the rest.

  netsyctl config sample > cluster.jsonc`,
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			_, err := fmt.Fprint(c.App.Writer, config.Sample())
			return err
		},
	}
}
