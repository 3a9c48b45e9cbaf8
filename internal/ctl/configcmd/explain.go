package configcmd

import (
	"fmt"

	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/pkg/config"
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
	text, ok := config.Explain(name)
	if !ok {
		return nil, fmt.Errorf("there is no setting %q; %s", name, orAll(text))
	}
	_, err := fmt.Fprint(c.Stdout, text)
	return nil, err
}

func orAll(suggestion string) string {
	if suggestion == "" {
		return "netsyctl config explain lists them all"
	}
	return suggestion
}
