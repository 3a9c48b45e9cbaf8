package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/internal/history/undo"
)

func exportKeysCommand() *cli.Command {
	return &cli.Command{
		Name:  "keys",
		Usage: "write the keys of one prefix or namespace to a file",
		Description: `Writes the value of each key at one point in time, for example to move a tenant. The file includes
Secrets, but not users, roles or quotas. Load it with netsyctl import keys, or view it with netsyctl
bucket datafile cat. Works even when all nodes are down.

If the cluster is encrypted, so is the file. Keep FILE.keyring.json with it.

  netsyctl export keys --bucket s3://prod/netsy --prefix /tenant-a/ --out tenant-a.netsy
  netsyctl export keys --bucket s3://prod/netsy --namespace shop --at "1h ago" --out shop.netsy`,
		Flags: pastFlags(append(slices.Concat(selectionFlags(), newKeysFlags()),
			&cli.StringFlag{Name: "out", Required: true, Usage: "the file to write; it must not exist"},
			&cli.StringFlag{Name: "at", Usage: "the point in time: " + replay.MomentForms + " (default: now)"},
			&cli.StringFlag{Name: "temp-dir", Usage: "directory for temporary files; needs room for a copy of the data (default: the system's)"})...),
		Action: runExportKeys,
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

func runExportKeys(c *cli.Context) (err error) {
	sel, err := selectionOf(c)
	if err := cmp.Or(noArgs(c), err); err != nil {
		return err
	}
	path, dir := c.String("out"), c.String("temp-dir")
	if err := isDir(filepath.Dir(path)); err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	if err := checkNewDataFile(path); err != nil {
		return err
	}
	p, err := openPast(c)
	if err != nil {
		return err
	}
	keys, err := keysLike(c, p.src.Store, "")
	if err != nil {
		return err
	}
	at, err := p.moment("at")
	if err != nil {
		return err
	}
	state, err := undo.ReadState(c.Context, p.src, sel, at, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, state.Close()) }()
	out := exportedKeys{File: path, At: state.Read.At, Keys: state.Len(), Warnings: append(state.Warnings, readWarnings(state.Read)...)}
	defer printWarnings(c, out.Warnings)
	if out.Keys == 0 {
		return fmt.Errorf("%v has no keys at %s: netsyctl du shows which prefixes and namespaces there are", sel, pointText(out.At))
	}
	p.step("writing %s to %s", text.Plural(out.Keys, "key"), path)
	d, err := state.Export(c.Context, dir)
	if err != nil {
		return err
	}
	out.Encrypted = keys.String()
	out.Size, err = keys.writeFile(c.Context, path, d)
	if err := errors.Join(err, d.Close()); err != nil {
		return err
	}
	return show(c, out, func(w io.Writer) {
		row(w, "exported:", fmt.Sprintf("%v to %s", sel, text.Printable(path)))
		row(w, "as of:", pointText(out.At))
		row(w, "keys:", strconv.Itoa(out.Keys))
		row(w, "size:", text.Size(out.Size))
		if out.Encrypted != "" {
			row(w, "encrypted:", out.Encrypted)
			row(w, "keyring:", text.Printable(path+keyringSuffix))
		}
	})
}
