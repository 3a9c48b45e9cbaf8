package certcmd

import (
	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/identity"
)

func caCommand() *command.Spec {
	return &command.Spec{
		Name:  "ca",
		Usage: "create a certificate authority for one cluster",
		Description: `Writes ca.crt and ca.key. Distribute ca.crt to every process and client. Keep ca.key only where
certificates are issued.

  netsyctl cert ca --cluster-id prod`,
		Shared: command.Output,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "cluster-id", Required: true, Usage: "the cluster_id of the cluster file"},
			validityFlag(CAValidity),
			dirFlag(),
			forceFlag(),
		},
		Run: runCA,
	}
}

func runCA(c *command.Call) (command.Result, error) {
	ca, err := identity.NewCA(c.String("cluster-id"), c.Duration("validity"))
	if err != nil {
		return nil, err
	}
	return writePair(c, &ca.KeyPair, c.String("dir"), CABase, Written{})
}
