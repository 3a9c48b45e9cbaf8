package ctl

import (
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/identity"
)

func certCACommand() *cli.Command {
	return &cli.Command{
		Name:  "ca",
		Usage: "create a certificate authority for one cluster",
		Description: `Writes ca.crt and ca.key. Distribute ca.crt to every process and client. Keep ca.key only on the machine
where you issue certificates.

  netsyctl cert ca --cluster-id prod`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "cluster-id", Required: true, Usage: "the cluster_id of the cluster file"},
			validityFlag(10 * 365 * 24 * time.Hour), dirFlag(), forceFlag(), outputFlag(),
		},
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			ca, err := identity.NewCA(c.String("cluster-id"), c.Duration("validity"))
			if err != nil {
				return err
			}
			return writePair(c, &ca.KeyPair, c.String("dir"), caBase, certOutput{})
		},
	}
}
