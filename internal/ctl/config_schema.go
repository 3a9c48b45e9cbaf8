package ctl

import (
	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/config"
)

func configSchemaCommand() *cli.Command {
	return &cli.Command{
		Name:  "schema",
		Usage: "print a JSON Schema of the cluster file",
		Description: `For editors that accept comments and trailing commas. netsyctl config validate checks more.

  netsyctl config schema > cluster.schema.json`,
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			b, err := config.Schema()
			if err != nil {
				return err
			}
			_, err = c.App.Writer.Write(b)
			return err
		},
	}
}
