package backupcmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/bucketcmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/historycmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/past"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/history/undo"
	"github.com/netsy-io/netsy/pkg/record"
)

func importKeysCommand() *command.Spec {
	return &command.Spec{
		Name:      "keys",
		Usage:     "write objects or keys from a file into a running cluster, or into an etcd",
		ArgsUsage: "FILE [KEY | TYPE/NAME]",
		OwnArgs:   true,
		Description: `FILE comes from netsyctl export keys or etcdctl snapshot save, or is a snapshot of a bucket. The
command is netsyctl undo --at for the moment of that file: it takes the same selections, shows a plan
and asks for confirmation. By default it only creates missing keys. It writes into the cluster of
--bucket, or into the etcd at --endpoints. If it is interrupted, run it again.

It skips keys with an etcd lease, all Events, all Lease objects, and any Pod that has a controller. To
move a Kubernetes cluster, pass --verbatim, which skips only the keys with an etcd lease. An import that
may be such a move is refused without --verbatim or --into-running-cluster. Keys can't be renamed,
because Kubernetes binds encrypted values to their key. See docs/recover/undo.md.

  netsyctl import keys nightly.db configmap/settings -n shop
  netsyctl import keys nightly.db --namespace shop --endpoints http://etcd-1:2379 --dry-run
  netsyctl import keys --bucket s3://staging/netsy --verbatim tenant-a.netsy`,
		Shared: command.Cluster | command.Nodes | command.Yes | command.Output,
		Flags: slices.Concat(past.SelectionFlags(), historycmd.PlanFlags(), []cli.Flag{
			&cli.BoolFlag{Name: "verbatim", Usage: "write all objects as they are, including Pods, Leases and Events; only where no kube-apiserver runs"},
			&cli.BoolFlag{Name: "into-running-cluster", Usage: "leave out what Kubernetes maintains itself, even if the file has a whole cluster"},
			bucketcmd.KeyringFlag(),
			command.SkipHashFlag(),
			&cli.StringFlag{Name: "from-encryption-key", Usage: "the master key of an encrypted file: a key `FILE` or unix://SOCKET (default: the cluster's)"},
		}, command.EtcdDestinationFlags("write into the etcd at these `URLS`, with commas; needs no bucket")),
		Run: runImportKeys,
	}
}

func runImportKeys(c *command.Call) (command.Result, error) {
	if len(c.Args) < 1 || len(c.Args) > 2 {
		return nil, c.SeeHelp("want FILE and at most one key or object, got %s", text.Plural(len(c.Args), "argument"))
	}
	path := c.Arg()
	sel, err := historycmd.SelectionWithObject(c, c.Args[1:])
	if err != nil {
		return nil, err
	}
	if c.Bool("delete-new") && sel == (query.Selection{}) {
		return nil, command.WrongUse("--delete-new would delete every key of the cluster that the file lacks: limit it with --prefix or --namespace")
	}
	if c.Bool("verbatim") && c.Bool("into-running-cluster") {
		return nil, command.WrongUse("--verbatim and --into-running-cluster can't be combined: give one")
	}
	return historycmd.Import(c, path, func() (*undo.State, error) {
		fmt.Fprintf(c.Stderr, "reading %s\n", path)
		state, err := loadKeys(c, path, sel)
		if err != nil || state.Len() > 0 {
			return state, err
		}
		orObject := ""
		if sel.Namespace == "" {
			orObject = sel.OrObject()
		}
		err = fmt.Errorf("%s has no keys of %v%s: without a selection, --verbatim --dry-run lists them all", path, sel, orObject)
		return nil, errors.Join(err, state.Close())
	})
}

// loadKeys reads a data file, or else a snapshot of etcd.
func loadKeys(c *command.Call, path string, sel query.Selection) (*undo.State, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close() // opened read-only
	keys := bucketcmd.FileKeys(c, path, cmp.Or(c.String("from-encryption-key"), c.Target.MasterKey()))
	state, err := undo.LoadState(c.Context, file, keys, sel, c.TempDir())
	if errors.Is(err, undo.ErrNoDataFile) {
		o := etcdsnap.OpenOptions{SkipHash: c.Bool("skip-hash-check"), Dir: c.TempDir()}
		snapshot, etcdErr := etcdsnap.Open(c.Context, path, o)
		if etcdErr != nil {
			return nil, fmt.Errorf("%s is not a file of netsyctl export keys, and can't be read as one of etcdctl snapshot save: %w", path, etcdErr)
		}
		defer snapshot.Close()
		state, err = loadEtcdKeys(c, snapshot, sel)
	}
	switch {
	case errors.Is(err, datafile.ErrKey):
		return nil, fmt.Errorf("%s: %w; if the file has a different master key from the cluster, "+
			"give that as --from-encryption-key", path, err)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return state, nil
}

func loadEtcdKeys(c *command.Call, snapshot *etcdsnap.File, sel query.Selection) (*undo.State, error) {
	plan, err := snapshot.Plan(c.Context)
	if err != nil {
		return nil, err
	}
	o := etcdsnap.Options{Now: time.Now(), Progress: func(n, of int64) { c.Progress.At("records", n, of) }}
	return undo.StateOf(func(take func(*record.Record) error) error {
		_, err := snapshot.Convert(c.Context, plan, o, take)
		return err
	}, sel, c.TempDir())
}
