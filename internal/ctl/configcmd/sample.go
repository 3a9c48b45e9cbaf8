package configcmd

import (
	"fmt"

	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/pkg/config"
)

func sampleCommand() *command.Spec {
	return &command.Spec{
		Name:  "sample",
		Usage: "print a commented cluster file with all defaults",
		Description: `Change cluster_id and storage; keep or delete the rest.

  netsyctl config sample > cluster.jsonc`,
		Run: runSample,
	}
}

func runSample(c *command.Call) (command.Result, error) {
	_, err := fmt.Fprint(c.Stdout, config.Sample())
	return nil, err
}
