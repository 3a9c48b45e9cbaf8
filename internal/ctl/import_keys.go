package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/history/query"
	"github.com/netsy-io/netsy/internal/history/undo"
	"github.com/netsy-io/netsy/pkg/datafile"
)

func importKeysCommand() *cli.Command {
	return &cli.Command{
		Name:      "keys",
		Usage:     "write the keys of an exported file into a running cluster",
		ArgsUsage: "FILE",
		Description: `FILE comes from netsyctl export keys. Like netsyctl undo, the command shows a plan and asks for
confirmation. By default it only creates missing keys. Keys can't be renamed, because Kubernetes binds
encrypted values to their key. Keys with a lease are skipped. If the command is interrupted, run it
again.

  netsyctl import keys --bucket s3://staging/netsy tenant-a.netsy
  netsyctl import keys --bucket s3://staging/netsy --overwrite --dry-run tenant-a.netsy`,
		Flags: slices.Concat(selectionFlags(), planFlags(), []cli.Flag{keyringFlag(),
			&cli.StringFlag{Name: "from-encryption-key", Usage: "the master key of an encrypted file: a key `FILE` or unix://SOCKET (default: the cluster's)"}}),
		Action: runImportKeys,
	}
}

func runImportKeys(c *cli.Context) (err error) {
	path, argErr := oneArg(c, "FILE")
	sel, err := selectionOf(c)
	if err := cmp.Or(argErr, err, notNegative(c, "limit")); err != nil {
		return err
	}
	if c.Bool("delete-new") && sel == (query.Selection{}) {
		return wrongUse("--delete-new would delete every key of the cluster that the file lacks: limit it with --prefix or --namespace")
	}
	b, err := openBucket(c)
	if err != nil {
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close() // opened read-only
	fmt.Fprintf(c.App.ErrWriter, "reading %s\n", text.Printable(path))
	keys := fileKeys{c, path, cmp.Or(c.String("from-encryption-key"), b.key)}
	state, err := undo.LoadState(c.Context, file, keys, sel, c.String("temp-dir"))
	if errors.Is(err, datafile.ErrKey) {
		return fmt.Errorf("%s: %w; if the file has a different master key from the cluster, give that as --from-encryption-key", path, err)
	} else if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	defer func() { err = errors.Join(err, state.Close()) }()
	if state.Len() == 0 {
		return fmt.Errorf("%s has no keys of %v: netsyctl bucket datafile cat lists its keys", path, sel)
	}
	w, err := connectWriter(c, b)
	if err != nil {
		return err
	}
	defer w.close()
	return w.planAndApply(state, planOutput{File: path}, "run the same command again")
}
