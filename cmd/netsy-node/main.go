// Command netsy-node is a Netsy data node. It serves etcd's API from a local copy of the history kept in object
// storage.
package main

import (
	"io"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/daemon"
	"github.com/netsy-io/netsy/pkg/server"
)

// synopsis follows two lines of heading, and must fit a terminal of 80 by 24 with them.
const synopsis = `ONE COMMAND, on one machine or on three: a node, an elector and a compactor
   netsy-node --bucket s3://my-bucket/prod --encryption-key master.key

SPLIT ROLES, with electors and a compactor on other machines:
   netsy-node --bucket URL --with-elector=false --with-compactor=false
   netsy-elector --bucket URL
   netsy-compactor --bucket URL

THE USUAL FLAGS (all flags and their variables follow):
   --bucket URL               s3://, gs:// or azblob://BUCKET/PREFIX, or a path;
                              for a compatible server, add ?endpoint=URL
   --data-dir DIR             the local copy (default: /var/lib/netsy)
   --listen-client-urls URLS  etcd's API (default: http://127.0.0.1:2379)
   --trusted-ca-file FILE     the CA of the clients' certificates, for https://
   --ca-key-file FILE         its key; or else --cert-file and --key-file
   --node-id NAME             the node's permanent name (default: the host name)
   --encryption-key FILE      encrypt the data in the bucket
   --check                    test the settings, bucket and network, and exit`

const description = `The processes of a cluster find each other, and each other's certificates, in the bucket.

   netsy-node --bucket 's3://my-bucket/prod?endpoint=https://s3.example.com'
   netsy-node --bucket ./bucket

With a cluster file and a CA (netsyctl cert --help), each role runs only where it is enabled:

   NETSY_CONFIG=/etc/netsy/cluster.jsonc NETSY_NODE_ID=node-1 \
   NETSY_TLS_CA=certs/ca.crt NETSY_TLS_CERT=certs/node-1.crt \
   NETSY_TLS_KEY=certs/node-1.key netsy-node --with-elector

Called as etcd, through a link, it takes etcd's flags and variables instead (etcd --help).

It stops on SIGTERM or Ctrl-C, after finishing the requests in progress. Exit status 0
after such a stop means that its disk may be deleted, and 75 that the cluster may still need it.
The status is 78 if a setting or the cluster file is wrong, and 1 after any other failure.`

func main() {
	if daemon.CalledAsEtcd() {
		os.Exit(daemon.MainEtcd())
	}
	os.Exit(daemon.Main(daemon.Program{
		Settings:    config.NodeProgram,
		Usage:       "serve etcd's API from object storage",
		Synopsis:    synopsis,
		Description: description,
		Flags: []cli.Flag{&cli.BoolFlag{
			Name: "with-elector", EnvVars: []string{"NETSY_WITH_ELECTOR"},
			Usage: "run an elector in this process; set it to false if you run netsy-elector", DefaultText: "true with --bucket",
		}, &cli.BoolFlag{
			Name: "with-compactor", EnvVars: []string{"NETSY_WITH_COMPACTOR"},
			Usage: "run a compactor in this process; set it to false if you run netsy-compactor", DefaultText: "true with --bucket",
		}, daemon.InitialStateFlag()},
		Run: func(c *cli.Context, o server.Options) error {
			return daemon.RunNode(c.Context, daemon.WithInitialState(c, o))
		},
		Check: func(c *cli.Context, o server.Options, out io.Writer) error {
			return server.Check(c.Context, daemon.WithInitialState(c, o), config.NodeProgram, false, out)
		},
	}))
}
