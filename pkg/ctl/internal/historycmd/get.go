package historycmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/past"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kube"
)

// Get declares netsyctl get.
func Get() *command.Spec {
	return &command.Spec{
		Name:      "get",
		Usage:     "show a key as it was at a point in time",
		ArgsUsage: "KEY | TYPE/NAME",
		Description: `Reads the bucket, so it works even after a compaction or when all nodes are down. Fails if the key did
not exist at that time. With --manifest, prints a Kubernetes object without its status, UID and owners,
ready for kubectl apply.

  netsyctl get --bucket s3://prod/netsy --at "10m ago" --manifest deployment/web -n shop > web.yaml
  netsyctl get --bucket s3://prod/netsy --at 4711 --raw /app/config > config.old`,
		Shared:   command.Cluster | command.Nodes | command.Output,
		ReadOnly: true,
		Flags: []cli.Flag{
			past.AtFlag(),
			&cli.BoolFlag{Name: "raw", Usage: "print only the value, byte for byte"},
			&cli.BoolFlag{Name: "manifest", Usage: "print only the Kubernetes object, as YAML that kubectl accepts"},
			objectNamespaceFlag(),
			showSecretsFlag(),
		},
		Run: runGet,
	}
}

type getOutput struct {
	query.Name
	versionRow
	Object   json.RawMessage `json:"object,omitempty"` // set if the value can be decoded as a Kubernetes object
	At       replay.Point    `json:"at"`
	Warnings []string        `json:"warnings,omitempty"`
}

func runGet(c *command.Call) (command.Result, error) {
	sel, err := objectArg(c)
	if err != nil {
		return nil, err
	}
	if c.Bool("raw") && !c.IsTable() {
		return nil, command.WrongUse("--raw and --output can't be combined: give one")
	}
	if c.Bool("raw") && c.Bool("manifest") {
		return nil, command.WrongUse("--raw and --manifest can't be combined: give one")
	}
	p, err := past.Open(c)
	if err != nil {
		return nil, err
	}
	at, err := p.Moment("at")
	if err != nil {
		return nil, err
	}
	name, v, read, err := query.Get(c.Context, p.Source, sel, at)
	c.WarnLast(past.Warnings(read))
	if err != nil {
		return nil, err
	}
	out := getOutput{Name: name, versionRow: versionRowOf(v, c.Bool("show-secrets")), At: read.At, Warnings: past.Warnings(read)}
	switch {
	case out.Hidden && (c.Bool("raw") || c.Bool("manifest")):
		return nil, fmt.Errorf("%q is a Secret: add --show-secrets to print it", out.Key)
	case c.Bool("raw"):
		_, err := text.Raw(c.Stdout).Write(out.Value)
		return nil, err
	case c.Bool("manifest"):
		return nil, out.printManifest(c)
	}
	out.Object, _ = query.ObjectJSON(out.Value) // on failure, the table explains why the value isn't decoded
	return &out, nil
}

func (o *getOutput) printManifest(c *command.Call) error {
	object, err := query.DecodeObject(o.Value)
	if err != nil {
		return fmt.Errorf("%q has no manifest, because %w: --raw prints the stored bytes", o.Key, err)
	}
	query.ForKubectl(object)
	if c.String("output") == command.FormatJSON {
		return command.WriteJSON(c.Stdout, object)
	}
	return command.WriteYAML(c.Stdout, object)
}

func (o *getOutput) Table(w io.Writer) {
	table.Row(w, "key:", o.Key)
	if o.Kind != "" {
		table.Row(w, "object:", objectText(o.Name))
	}
	table.Row(w, "as of:", table.Point(o.At))
	table.Row(w, "written in:", table.Point(o.Point()))
	table.Optional(w, "written by:", o.Writer)
	table.Optional(w, "uid:", o.UID)
	if o.Deleting {
		table.Row(w, "state:", "its deletion has begun")
	}
	if o.Lease != 0 {
		table.Row(w, "lease:", fmt.Sprintf("%x", o.Lease))
	}
	table.Row(w, "size:", text.Size(o.Size))
	switch {
	case o.Hidden || o.Encoding == kube.Encrypted:
		table.Row(w, "value:", o.preview())
	case len(o.Data) > 0:
		for _, name := range slices.Sorted(maps.Keys(o.Data)) {
			valueRows(w, "data "+name+":", o.Data[name])
		}
	case o.Encoding == kube.Protobuf && o.Object == nil:
		table.Row(w, "value:", "(protobuf of a kind that netsyctl doesn't know; --raw prints it)")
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
		table.Row(w, label, line)
		label = ""
	}
}
