package configcmd

import (
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/pkg/config"
)

func schemaCommand() *command.Spec {
	return &command.Spec{
		Name:  "schema",
		Usage: "print a JSON Schema of the cluster file",
		Description: `For editors that accept comments and trailing commas. netsyctl config validate checks more.

  netsyctl config schema > cluster.schema.json`,
		Run: runSchema,
	}
}

func runSchema(c *command.Call) (command.Result, error) {
	b, err := config.Schema()
	if err != nil {
		return nil, err
	}
	_, err = c.Stdout.Write(b)
	return nil, err
}
