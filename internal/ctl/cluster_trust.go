package ctl

import (
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/flags"
	"github.com/netsy-io/netsy/internal/bucket/registry"
)

func clusterTrustCommand() *cli.Command {
	return &cli.Command{
		Name:      "trust",
		Usage:     "switch a stopped cluster between CA-based and bucket-based trust",
		ArgsUsage: "ca|bucket",
		Description: `Processes authenticate each other with certificates that are either signed by a CA or published in the
bucket. Stop all nodes and electors, and run this command. For "ca", restart them with NETSY_TLS_* set.
For "bucket", restart them with --bucket and without those variables.

  netsyctl cluster trust --bucket s3://name/prefix ca`,
		Flags: []cli.Flag{clusterFileFlag(), outputFlag()},
		Action: func(c *cli.Context) error {
			word, err := oneArg(c, "ca|bucket")
			if err != nil {
				return err
			}
			word = flags.Word(word)
			kind, ok := map[string]registry.Trust{"ca": registry.TrustCA, "bucket": registry.TrustBucket}[word]
			if !ok {
				return wrongUse("the kind of trust is ca or bucket (got %q)", word)
			}
			b, err := openBucket(c)
			if err != nil {
				return err
			}
			if err := b.changeTrust(c.Context, kind); err != nil {
				return err
			}
			return showChange(c, map[string]string{"trust": word}, func(w io.Writer) { row(w, "trust", word) })
		},
	}
}

func (b *clusterBucket) changeTrust(ctx context.Context, kind registry.Trust) error {
	c, err := b.readCluster(ctx)
	if err != nil || c.Trust == kind {
		return err
	}
	name, address, err := findLive(ctx, b.store, b.clusterID)
	if err != nil {
		return err
	}
	if name != "" {
		return fmt.Errorf("nothing was done: %s answers at %s: stop all nodes and electors first", name, address)
	}
	_, err = b.reg.SwapCluster(ctx, c, func(c *registry.Cluster) error {
		c.Trust = kind
		return nil
	})
	return err
}
