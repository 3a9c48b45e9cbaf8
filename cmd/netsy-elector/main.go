// Command netsy-elector watches the data nodes of a cluster and picks the Primary.
// Any number may run; one leads at a time.
package main

import (
	"io"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/daemon"
	"github.com/netsy-io/netsy/pkg/server"
)

const description = `Electors need nothing but the bucket (--bucket, or the cluster file's) and access to the
nodes' peer ports. They are stateless: any of them can be killed at any time.

   netsy-elector --bucket s3://my-bucket/prod --encryption-key master.key

   NETSY_CONFIG=/etc/netsy/cluster.jsonc NETSY_NODE_ID=elector-1 \
   NETSY_TLS_CA=certs/ca.crt NETSY_TLS_CERT=certs/elector-elector-1.crt \
   NETSY_TLS_KEY=certs/elector-elector-1.key netsy-elector

It stops on SIGTERM or Ctrl-C and gives up leadership at once. Exit status 0
after such a stop, 78 if a setting or the cluster file is wrong, 1 after any other failure.`

func main() {
	os.Exit(daemon.Main(daemon.Program{
		Settings:    config.ElectorProgram,
		Usage:       "watch the data nodes and pick the Primary",
		Description: description,
		Flags:       []cli.Flag{daemon.InitialStateFlag()},
		Run: func(c *cli.Context, o server.Options) error {
			return server.RunElector(c.Context, daemon.WithInitialState(c, o))
		},
		Check: func(c *cli.Context, o server.Options, out io.Writer) error {
			return server.Check(c.Context, daemon.WithInitialState(c, o), config.ElectorProgram, false, out)
		},
	}))
}
