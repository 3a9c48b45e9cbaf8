package backupcmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/ctl/bucketcmd"
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/internal/ctl/historycmd"
	"github.com/netsy-io/netsy/internal/ctl/past"
	"github.com/netsy-io/netsy/internal/history/query"
	"github.com/netsy-io/netsy/internal/history/undo"
	"github.com/netsy-io/netsy/pkg/datafile"
)

func importKeysCommand() *command.Spec {
	return &command.Spec{
		Name:      "keys",
		Usage:     "write the keys of an exported file into a running cluster",
		ArgsUsage: "FILE",
		Description: `FILE comes from netsyctl export keys. Like netsyctl undo, the command shows a plan and asks for
confirmation. By default it only creates missing keys. Keys can't be renamed, because Kubernetes binds
encrypted values to their key. Keys with a lease are skipped. If the command is interrupted, run it
again.

  netsyctl import keys --bucket s3://staging/netsy tenant-a.netsy
  netsyctl import keys --bucket s3://staging/netsy --overwrite --dry-run tenant-a.netsy`,
		Shared: command.Cluster | command.Nodes | command.Yes | command.Output,
		Flags: slices.Concat(past.SelectionFlags(), historycmd.PlanFlags(), []cli.Flag{
			bucketcmd.KeyringFlag(),
			&cli.StringFlag{Name: "from-encryption-key", Usage: "the master key of an encrypted file: a key `FILE` or unix://SOCKET (default: the cluster's)"},
		}),
		Run: runImportKeys,
	}
}

func runImportKeys(c *command.Call) (_ command.Result, err error) {
	path := c.Arg()
	sel, err := past.Selection(c)
	if err != nil {
		return nil, err
	}
	if c.Bool("delete-new") && sel == (query.Selection{}) {
		return nil, command.WrongUse("--delete-new would delete every key of the cluster that the file lacks: limit it with --prefix or --namespace")
	}
	b, err := c.OpenBucket()
	if err != nil {
		return nil, err
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close() // opened read-only
	fmt.Fprintf(c.Stderr, "reading %s\n", text.Printable(path))
	keys := bucketcmd.FileKeys(c, path, cmp.Or(c.String("from-encryption-key"), b.MasterKey))
	state, err := undo.LoadState(c.Context, file, keys, sel, c.TempDir())
	if errors.Is(err, datafile.ErrKey) {
		return nil, fmt.Errorf("%s: %w; if the file has a different master key from the cluster, give that as --from-encryption-key", path, err)
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	defer func() { err = errors.Join(err, state.Close()) }()
	if state.Len() == 0 {
		return nil, fmt.Errorf("%s has no keys of %v: netsyctl bucket datafile cat lists its keys", path, sel)
	}
	return historycmd.Import(c, b, state, path)
}
