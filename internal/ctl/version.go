package ctl

import (
	"io"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/version"
)

func versionCommand() *cli.Command {
	return &cli.Command{
		Name:  "version",
		Usage: "print the version of netsyctl",
		Description: `To see the nodes' versions, use netsyctl status.

  netsyctl version`,
		Flags: []cli.Flag{outputFlag()},
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			i := version.Get()
			return show(c, i, func(w io.Writer) { row(w, "netsyctl version "+i.String()) })
		},
	}
}
