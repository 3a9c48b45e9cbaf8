package ctl

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/ctl/target"
)

func contextCommand() *cli.Command {
	return &cli.Command{
		Name:  "context",
		Usage: "list saved clusters and switch between them",
		Description: `A context holds a bucket or a cluster file, plus an admin certificate if the cluster has a CA, and an
encryption_key if it is encrypted. Define contexts in ~/.config/netsy/contexts.json, or in the file that
NETSY_CONTEXTS points to. Paths are relative to that file:

  {
    "current": "prod",
    "contexts": {
      "test": {"bucket": "s3://my-bucket/test"},
      "prod": {"config": "prod.jsonc", "tls_ca": "ca.crt", "tls_cert": "alice.crt", "tls_key": "alice.key"}
    }
  }

Commands select the cluster in this order: --context, --bucket or --config; NETSY_CONTEXT; NETSY_BUCKET
or NETSY_CONFIG; the current context.

  netsyctl context use prod`,
		Subcommands: []*cli.Command{contextListCommand(), contextUseCommand()},
	}
}

type contextRow struct {
	Name    string `json:"name"`
	Current bool   `json:"current"`
	target.Names
}

func contextListCommand() *cli.Command {
	return &cli.Command{
		Name:        "list",
		Usage:       "list the contexts",
		Description: `  netsyctl context list`,
		Flags:       []cli.Flag{outputFlag()},
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			f, err := target.ReadContexts()
			if err != nil {
				return err
			}
			list := []contextRow{}
			for _, name := range slices.Sorted(maps.Keys(f.Contexts)) {
				list = append(list, contextRow{name, name == f.Current, f.Contexts[name]})
			}
			return show(c, list, func(w io.Writer) {
				row(w, "CURRENT", "NAME", "CONFIG", "CERTIFICATE")
				for _, x := range list {
					mark := ""
					if x.Current {
						mark = "*"
					}
					row(w, mark, x.Name, cmp.Or(x.Config, x.Bucket), orDash(x.TLSCert))
				}
			})
		},
	}
}

func contextUseCommand() *cli.Command {
	return &cli.Command{
		Name:        "use",
		Usage:       "choose the current context",
		ArgsUsage:   "NAME",
		Description: `  netsyctl context use prod`,
		Action: func(c *cli.Context) error {
			name, err := oneArg(c, "NAME")
			if err != nil {
				return err
			}
			f, err := target.ReadContexts()
			if err != nil {
				return err
			}
			if err := f.Use(name); err != nil {
				return err
			}
			_, err = fmt.Fprintf(c.App.Writer, "using %s\n", name)
			return err
		},
	}
}
