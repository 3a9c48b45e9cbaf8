package daemon

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/admission"
	"github.com/netsy-io/netsy/internal/server"
)

const initialState = "initial-cluster-state"

// InitialStateFlag is for the programs that can begin a cluster: nodes and electors.
func InitialStateFlag() cli.Flag {
	return &cli.StringFlag{
		Name: initialState, EnvVars: []string{"NETSY_INITIAL_CLUSTER_STATE"}, DefaultText: "new",
		Usage: "new, or existing: an elector, or a node without data, then refuses an empty bucket, such as a mistyped one",
		Action: func(_ *cli.Context, state string) error {
			if state != "" && state != "new" && state != "existing" {
				return fmt.Errorf("--%s must be new or existing, not %q", initialState, state)
			}
			return nil
		},
	}
}

// WithInitialState adds the value of InitialStateFlag to a server's options.
func WithInitialState(c *cli.Context, o server.Options) server.Options {
	if c.String(initialState) == "existing" {
		o.Initial = &admission.Initial{Existing: true}
	}
	return o
}
