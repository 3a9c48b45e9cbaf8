package backupcmd

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/past"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/ctl/internal/target"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/history/undo"
)

func exportKeysCommand() *command.Spec {
	return &command.Spec{
		Name:  "keys",
		Usage: "write the keys of one prefix or namespace to a file",
		Description: `Writes the value of each key at one point in time, for example to move a tenant. The file includes
Secrets, but not users, roles or quotas. Load it with netsyctl import keys, or view it with netsyctl
bucket datafile cat. Works even when all nodes are down.

If the cluster is encrypted, so is the file. Keep FILE.keyring.json with it.

  netsyctl export keys --bucket s3://prod/netsy --prefix /tenant-a/ --out tenant-a.netsy
  netsyctl export keys --bucket s3://prod/netsy --namespace shop --at "1h ago" --out shop.netsy`,
		Shared:   command.Cluster | command.Nodes | command.TempDir | command.Output,
		ReadOnly: true,
		Flags: slices.Concat(past.SelectionFlags(), newKeysFlags(), []cli.Flag{
			&cli.StringFlag{Name: "out", Required: true, Usage: "the file to write; it must not exist"},
			past.AtFlag(),
		}),
		Run: runExportKeys,
	}
}

type exportedKeys struct {
	File     string       `json:"file"`
	At       replay.Point `json:"at"`
	Keys     int          `json:"keys"`
	Size     int64        `json:"size"`
	Warnings []string     `json:"warnings,omitempty"`

	Encrypted string `json:"encrypted,omitempty"` // describes the master keys; empty if unencrypted
}

func runExportKeys(c *command.Call) (_ command.Result, err error) {
	sel, err := past.Selection(c)
	if err != nil {
		return nil, err
	}
	path, dir := c.String("out"), c.TempDir()
	if err := isDir(filepath.Dir(path)); err != nil {
		return nil, fmt.Errorf("--out: %w", err)
	}
	if err := checkNewDataFile(path); err != nil {
		return nil, err
	}
	b, err := c.OpenBucket()
	if err != nil {
		return nil, err
	}
	p := past.In(c, b)
	keys, err := keysLike(c, p.Source.Store, "")
	if err != nil {
		return nil, err
	}
	at, err := p.Moment("at")
	if err != nil {
		return nil, err
	}
	past.AwaitTarget(c, b.Store, b.ClusterID, at)
	state, err := undo.ReadState(c.Context, p.Source, sel, at, dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, state.Close()) }()
	out := exportedKeys{File: path, At: state.Read.At, Keys: state.Len(), Warnings: append(state.Warnings, past.Warnings(state.Read)...)}
	c.WarnLast(out.Warnings)
	if out.Keys == 0 {
		return nil, advice.Errorf("%v has no keys at %s: %s shows which prefixes and namespaces there are",
			sel, table.Point(out.At), advice.Netsyctl("du"))
	}
	c.Progress.Step("writing %s to %s", text.Plural(out.Keys, "key"), path)
	d, err := state.Export(c.Context, dir)
	if err != nil {
		return nil, err
	}
	out.Encrypted = keys.String()
	out.Size, err = writeDraft(c.Context, path, d, keys)
	if err := errors.Join(err, d.Close()); err != nil {
		return nil, err
	}
	return command.WithTable(out, func(w io.Writer) {
		table.Row(w, "exported:", fmt.Sprintf("%v to %s", sel, path))
		table.Row(w, "as of:", table.Point(out.At))
		table.Row(w, "keys:", strconv.Itoa(out.Keys))
		table.Row(w, "size:", text.Size(out.Size))
		if out.Encrypted != "" {
			table.Row(w, "encrypted:", out.Encrypted)
			table.Row(w, "keyring:", path+target.KeyringSuffix)
		}
	}), nil
}
