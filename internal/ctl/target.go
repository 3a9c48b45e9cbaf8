package ctl

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/ctl/target"
	"github.com/netsy-io/netsy/internal/peer"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Flags and helpers that select and open a cluster. Package target implements the rules.

func bucketFlag() cli.Flag {
	return &cli.StringFlag{Name: "bucket", EnvVars: []string{"NETSY_BUCKET"}, Usage: "the cluster's bucket, in the same form as netsy-node --bucket"}
}

func contextFlag() cli.Flag {
	return &cli.StringFlag{Name: "context", EnvVars: []string{"NETSY_CONTEXT"}, Usage: "instead of --bucket: a cluster from contexts.json (see netsyctl context)"}
}

func clusterFileFlag() cli.Flag {
	return &cli.StringFlag{Name: "config", EnvVars: []string{"NETSY_CONFIG"}, Usage: "the cluster file"}
}

// tlsFlags returns the flags for the certificate used to contact nodes.
func tlsFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "tls-ca", EnvVars: []string{"NETSY_TLS_CA"}, Usage: "PEM file of the cluster's CA"},
		&cli.StringFlag{Name: "tls-cert", EnvVars: []string{"NETSY_TLS_CERT"}, Usage: "PEM file of an admin's certificate (netsyctl cert admin)"},
		&cli.StringFlag{Name: "tls-key", EnvVars: []string{"NETSY_TLS_KEY"}, Usage: "PEM file of the certificate's private key"},
	}
}

func masterKeyFlag() cli.Flag {
	return &cli.StringFlag{Name: "encryption-key", EnvVars: []string{"NETSY_ENCRYPTION_KEY"},
		Usage: "the master key of an encrypted cluster: a key `FILE`, or unix:// and the socket of a KMS plugin"}
}

// sourceFlags returns the flags of a command that only reads a bucket.
func sourceFlags() []cli.Flag {
	return []cli.Flag{
		clusterFileFlag(),
		&cli.StringFlag{Name: "dir", Category: olderSpellings, Usage: "like --bucket with a directory, but never contacts nodes"},
	}
}

type targetKey struct{}

// withTarget resolves the target cluster before running action, and adds its flags to any command suggested in action's
// error.
func withTarget(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		in := target.Input{
			Typed: typedFlags(c), Variables: map[string]string{},
			Warn: func(err error) { fmt.Fprintln(c.App.ErrWriter, "netsyctl:", err) },
		}
		for _, f := range c.Command.Flags {
			for _, name := range f.(cli.DocGenerationFlag).GetEnvVars() {
				in.Variables[f.Names()[0]] = os.Getenv(name)
			}
		}
		t := target.Resolve(in)
		c.Context = context.WithValue(c.Context, targetKey{}, t)
		defer t.Close(c.Context)
		return completeError(c, action(c))
	}
}

// chosen returns the command's target cluster.
func chosen(c *cli.Context) *target.Target { return c.Context.Value(targetKey{}).(*target.Target) }

// clusterBucket is a cluster's open bucket and its settings.
type clusterBucket struct {
	clusterID string // empty with --dir
	key       string // master key in the form of --encryption-key, if any
	settings  *config.Cluster
	store     objectstore.Store
	reg       *registry.Registry
}

// openBucket opens the bucket of the chosen cluster, which must exist.
func openBucket(c *cli.Context) (*clusterBucket, error) { return openChosen(c, target.Refuse) }

func openChosen(c *cli.Context, missing target.IfMissing) (*clusterBucket, error) {
	t := chosen(c)
	settings, err := t.Settings()
	if errors.Is(err, target.ErrUnnamed) {
		return nil, wrongUse("which cluster? name its bucket with --bucket or NETSY_BUCKET, its cluster file with --config or NETSY_CONFIG, "+
			"or a context with --context (see %s --help)", c.Command.HelpName)
	}
	st, clusterID, err := t.Open(c.Context, missing)
	if err != nil {
		return nil, err
	}
	return &clusterBucket{clusterID: clusterID, key: t.MasterKey(), settings: settings, store: st, reg: registry.New(st, clusterID)}, nil
}

// openSource is openBucket for a command that needs only the store and the cluster's id.
func openSource(c *cli.Context) (st objectstore.Store, clusterID string, err error) {
	b, err := openBucket(c)
	if err != nil {
		return nil, "", err
	}
	return b.store, b.clusterID, nil
}

// toFill returns the policy for a missing destination directory: create it, except in a dry run.
func toFill(c *cli.Context) target.IfMissing {
	if c.Bool("dry-run") {
		return target.Pretend
	}
	return target.Create
}

func dialer(c *cli.Context, clusterID string) (peer.Dialer, error) {
	return chosen(c).Dialer(c.Context, clusterID)
}

// asker returns a function that asks a node for its state.
func asker(c *cli.Context, clusterID string) (clusterview.Ask, error) {
	d, err := dialer(c, clusterID)
	if err != nil {
		return nil, err
	}
	return clusterview.AskBy(d), nil
}
