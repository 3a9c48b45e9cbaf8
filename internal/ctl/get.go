package ctl

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/history/query"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/internal/kv/kube"
)

func getCommand() *cli.Command {
	return &cli.Command{
		Name:      "get",
		Usage:     "show a key as it was at a point in time",
		ArgsUsage: "KEY | TYPE/NAME",
		Description: `Reads the bucket, so it works even after a compaction or when all nodes are down. Fails if the key did
not exist at that time. With --manifest, prints a Kubernetes object without its status, UID and owners,
ready for kubectl apply.

  netsyctl get --bucket s3://prod/netsy --at "10m ago" --manifest deployment/web -n shop > web.yaml
  netsyctl get --bucket s3://prod/netsy --at 4711 --raw /app/config > config.old`,
		Flags: pastFlags(
			&cli.StringFlag{Name: "at", Usage: "the point in time: " + replay.MomentForms + " (default: now)"},
			&cli.BoolFlag{Name: "raw", Usage: "print only the value, byte for byte"},
			&cli.BoolFlag{Name: "manifest", Usage: "print only the Kubernetes object, as YAML that kubectl accepts"},
			objectNamespaceFlag(), showSecretsFlag()),
		Action: runGet,
	}
}

type getOutput struct {
	query.Name
	versionRow
	Object   json.RawMessage `json:"object,omitempty"` // set if the value can be decoded as a Kubernetes object
	At       replay.Point    `json:"at"`
	Warnings []string        `json:"warnings,omitempty"`
}

func runGet(c *cli.Context) error {
	sel, err := objectArg(c)
	if err != nil {
		return err
	}
	if c.Bool("raw") && !isTableOutput(c) {
		return wrongUse("--raw and --output can't be combined: give one")
	}
	if c.Bool("raw") && c.Bool("manifest") {
		return wrongUse("--raw and --manifest can't be combined: give one")
	}
	p, err := openPast(c)
	if err != nil {
		return err
	}
	at, err := p.moment("at")
	if err != nil {
		return err
	}
	name, v, read, err := query.Get(c.Context, p.src, sel, at)
	defer printWarnings(c, readWarnings(read))
	if err != nil {
		return err
	}
	out := getOutput{Name: name, versionRow: versionRowOf(v, c.Bool("show-secrets")), At: read.At, Warnings: readWarnings(read)}
	switch {
	case out.Hidden && (c.Bool("raw") || c.Bool("manifest")):
		return fmt.Errorf("%q is a Secret: add --show-secrets to print it", out.Key)
	case c.Bool("raw"):
		_, err := c.App.Writer.Write(out.Value)
		return err
	case c.Bool("manifest"):
		return out.printManifest(c)
	}
	out.Object, _ = query.ObjectJSON(out.Value) // on failure, the table explains why the value isn't decoded
	return show(c, out, out.table)
}

func (o *getOutput) printManifest(c *cli.Context) error {
	object, err := query.DecodeObject(o.Value)
	if err != nil {
		return fmt.Errorf("%q has no manifest, because %w: --raw prints the stored bytes", o.Key, err)
	}
	if query.ForKubectl(object); c.String("output") == formatJSON {
		return writeJSON(c.App.Writer, object)
	}
	return writeYAML(c.App.Writer, object)
}

func (o *getOutput) table(w io.Writer) {
	row(w, "key:", text.Printable(o.Key))
	if o.Kind != "" {
		row(w, "object:", objectText(o.Name))
	}
	row(w, "as of:", pointText(o.At))
	row(w, "written in:", pointText(replay.Point{Revision: o.Revision, Time: o.Time}))
	if o.Writer != "" {
		row(w, "written by:", text.Printable(o.Writer))
	}
	if o.UID != "" {
		row(w, "uid:", text.Printable(o.UID))
	}
	if o.Deleting {
		row(w, "state:", "its deletion has begun")
	}
	if o.Lease != 0 {
		row(w, "lease:", fmt.Sprintf("%x", o.Lease))
	}
	row(w, "size:", text.Size(o.Size))
	switch {
	case o.Hidden || o.Encoding == kube.Encrypted:
		row(w, "value:", o.preview())
	case len(o.Data) > 0:
		for _, name := range slices.Sorted(maps.Keys(o.Data)) {
			valueRows(w, "data "+text.Printable(name)+":", o.Data[name])
		}
	case o.Encoding == kube.Protobuf && o.Object == nil:
		row(w, "value:", "(protobuf of a kind that netsyctl doesn't know; --raw prints it)")
	case o.Object != nil:
		var indented bytes.Buffer
		_ = json.Indent(&indented, o.Object, "", "  ") // can't fail, because o.Object is valid JSON
		valueRows(w, "value:", indented.String())
	default:
		valueRows(w, "value:", string(o.Value))
	}
}

// valueRows writes every line of a value in the second column, so that no line can be mistaken for a table row.
func valueRows(w io.Writer, label, value string) {
	for line := range strings.SplitSeq(strings.TrimSuffix(value, "\n"), "\n") {
		row(w, label, text.Printable(line))
		label = ""
	}
}
