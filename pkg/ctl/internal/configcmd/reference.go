package configcmd

import (
	"cmp"
	"fmt"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
)

func explainCommand() *command.Spec {
	return &command.Spec{
		Name:      "explain",
		Usage:     "explain one setting, one section, or all settings",
		ArgsUsage: "[SETTING]",
		Description: `  netsyctl config explain storage.kms_key_id
  netsyctl config explain NETSY_ADVERTISE_CLIENT`,
		Run: runExplain,
	}
}

func runExplain(c *command.Call) (command.Result, error) {
	name := c.Arg()
	explanation, ok := config.Explain(name)
	if !ok {
		return nil, fmt.Errorf("there is no setting %q; %s", name, cmp.Or(explanation, "netsyctl config explain lists them all"))
	}
	_, err := fmt.Fprint(text.Raw(c.Stdout), explanation)
	return nil, err
}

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
	_, err := fmt.Fprint(text.Raw(c.Stdout), config.Sample())
	return nil, err
}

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
	_, err = text.Raw(c.Stdout).Write(b)
	return nil, err
}
