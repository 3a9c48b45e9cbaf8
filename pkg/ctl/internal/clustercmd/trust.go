package clustercmd

import (
	"context"
	"fmt"
	"io"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/ctl/internal/target"
)

func trustCommand() *command.Spec {
	return &command.Spec{
		Name:      "trust",
		Usage:     "switch a stopped cluster between CA-based and bucket-based trust",
		ArgsUsage: "ca|bucket",
		Description: `Processes authenticate each other with certificates that are either signed by a CA or published in the
bucket. Stop all nodes and electors, and run this command. For "ca", restart them with NETSY_TLS_* set.
For "bucket", restart them with --bucket and without those variables.

  netsyctl cluster trust --bucket s3://name/prefix ca`,
		Shared: command.Cluster | command.Output,
		Run:    runTrust,
	}
}

func runTrust(c *command.Call) (command.Result, error) {
	word := c.Arg()
	word = flags.Word(word)
	kind, ok := map[string]registry.Trust{"ca": registry.TrustCA, "bucket": registry.TrustBucket}[word]
	if !ok {
		return nil, command.WrongUse("the kind of trust is ca or bucket (got %q)", word)
	}
	b, err := c.OpenBucket()
	if err != nil {
		return nil, err
	}
	if err := changeTrust(c.Context, b, kind); err != nil {
		return nil, err
	}
	return command.WithTable(map[string]string{"trust": word}, func(w io.Writer) { table.Row(w, "trust", word) }), nil
}

func changeTrust(ctx context.Context, b *command.Bucket, kind registry.Trust) error {
	c, err := b.ReadCluster(ctx)
	if err != nil || c.Trust == kind {
		return err
	}
	name, address, err := target.FindLive(ctx, b.Store, b.ClusterID)
	if err != nil {
		return err
	}
	if name != "" {
		return fmt.Errorf("nothing was done: %s answers at %s: stop all nodes and electors first", name, address)
	}
	_, err = b.Registry.SwapCluster(ctx, c, func(c *registry.Cluster) error {
		c.Trust = kind
		return nil
	})
	return err
}
