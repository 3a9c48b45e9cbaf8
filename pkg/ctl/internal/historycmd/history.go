// Package historycmd has the commands that read, keep and bring back earlier states of keys:
// history, get, diff, du, undo and pin.
package historycmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/past"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kube"
)

// History declares netsyctl history.
func History() *command.Spec {
	return &command.Spec{
		Name:      "history",
		Usage:     "list all changes to a key that the bucket retains",
		ArgsUsage: "KEY | TYPE/NAME",
		Description: `Reads the bucket, so it works even after a compaction or when all nodes are down. For a Kubernetes
object, shows the changed fields and the field manager that wrote them, such as kubectl-edit. Values of
up to 1 KiB are listed; netsyctl get --at REVISION prints any version.

  netsyctl history --bucket s3://prod/netsy /app/config
  netsyctl history --bucket s3://prod/netsy deployment/web -n shop`,
		Shared:   command.Cluster | command.Nodes | command.Output,
		ReadOnly: true,
		Flags: []cli.Flag{
			objectNamespaceFlag(),
			command.LimitFlag(10_000, "list only this many of the newest changes; 0 lists all"),
			showSecretsFlag(),
		},
		Run: runHistory,
	}
}

func runHistory(c *command.Call) (command.Result, error) {
	sel, err := objectArg(c)
	if err != nil {
		return nil, err
	}
	p, err := past.Open(c)
	if err != nil {
		return nil, err
	}
	h, covered, err := query.History(c.Context, p.Source, sel, c.Int("limit"))
	if err != nil {
		return nil, err
	}
	if len(covered.Segments) == 0 {
		return nil, advice.Errorf("%s has no history that can be read: check the bucket's name, and see %s",
			p.Source.Store, advice.Netsyctl("bucket", "verify"))
	}
	out := historyOutput{Name: h.Name, Changes: []versionRow{}, Omitted: h.Omitted, Covered: covered.Segments}
	since := covered.Segments[len(covered.Segments)-1].First.Revision
	out.noTrace = []string{
		fmt.Sprintf("The bucket has no trace of the key %s%s.", h.Key, sel.OrObject()),
		"To list the keys that have changed: " + c.Advice.Netsyctl("diff", "--since", fmt.Sprint(since)),
	}
	for _, v := range h.Versions {
		out.Changes = append(out.Changes, versionRowOf(v, c.Bool("show-secrets")))
	}
	for _, damage := range covered.Damage {
		out.Warnings = append(out.Warnings, damage+" (see "+
			c.Advice.Netsyctl("bucket", "verify")+")")
	}
	out.Warnings = append(out.Warnings, past.TailWarnings(covered.TailErr)...)
	c.WarnLast(out.Warnings)
	return &out, nil
}

type historyOutput struct {
	query.Name
	Changes  []versionRow     `json:"changes"` // oldest first
	Omitted  int              `json:"omitted"` // number of older changes left out because of --limit
	Covered  []replay.Segment `json:"covered"` // ranges for which the bucket has every change
	Warnings []string         `json:"warnings,omitempty"`

	noTrace []string // the lines to print if there are no changes
}

// versionRow describes one version of a key. It includes the value unless the value is hidden.
type versionRow struct {
	query.Version
	Text   *string           `json:"value,omitempty"`
	Bytes  []byte            `json:"value_base64,omitempty"`
	Hidden bool              `json:"value_hidden,omitempty"`
	Data   map[string]string `json:"data,omitempty"` // set for a ConfigMap or Secret stored as protobuf
}

func versionRowOf(v query.Version, showSecrets bool) versionRow {
	r := versionRow{Version: v, Hidden: v.Secret && !showSecrets}
	if r.Hidden {
		r.Value, r.Fields = nil, query.HideFields(r.Fields)
	} else if v.Value != nil {
		r.Text, r.Bytes = command.TextOrBytes(v.Value)
	}
	if data := kube.Data(r.Value); len(data) > 0 {
		r.Data = map[string]string{}
		for name, value := range data {
			r.Data[name] = string(value)
		}
	}
	return r
}

// previewLength is the number of characters of a value that a table shows.
const previewLength = 60

func (r *versionRow) preview() string {
	s := string(r.Value)
	switch {
	case r.Change == query.Deleted:
		return "-"
	case r.Encoding == kube.Encrypted:
		return "(encrypted)"
	case r.Hidden:
		return "(hidden; see --show-secrets)"
	case r.Encoding == kube.Protobuf && r.Data == nil:
		return "-"
	case r.Value == nil:
		return "(too large to list)"
	case r.Data != nil:
		s = strings.TrimPrefix(fmt.Sprint(r.Data), "map")
	case r.Encoding == kube.CBOR || r.Encoding == kube.JSON:
		s = string(kube.AsJSON(r.Value))
	}
	if runes := []rune(text.Printable(s)); len(runes) > previewLength {
		return string(runes[:previewLength]) + "..."
	}
	return text.Printable(s)
}

func (o *historyOutput) Table(w io.Writer) {
	if o.Kind != "" {
		table.Row(w, objectText(o.Name))
		fmt.Fprintln(w)
	}
	if len(o.Changes) == 0 {
		for _, line := range o.noTrace {
			table.Row(w, line)
		}
	} else {
		table.Row(w, "REVISION", "TIME", "CHANGE", "SIZE", "WRITTEN BY", "VALUE")
	}
	for _, r := range o.Changes {
		revision, change, size := table.Int(r.Revision), string(r.Change), text.Size(r.Size)
		if r.After > 0 {
			revision = fmt.Sprintf("%d to %s", r.After+1, revision)
		}
		if r.Deleting {
			change = "deleting"
		}
		if r.Change == query.Deleted {
			size = "-"
		}
		lines := fieldLines(r.Fields)
		if len(lines) == 0 {
			lines = []fieldLine{{change: r.preview()}}
		}
		table.Row(w, revision, table.When(r.Point()), change, size, table.OrDash(r.Writer), lines[0].change)
		for _, line := range lines[1:] {
			table.Row(w, "", "", "", "", "", line.change)
		}
	}
	fmt.Fprintln(w)
	if o.Omitted > 0 {
		fmt.Fprintf(w, "Not listed: %s (see --limit).\n", text.Plural(o.Omitted, "older change"))
	}
	for _, s := range o.Covered {
		fmt.Fprintf(w, "The bucket has every change from %s to %s.\n", table.Point(s.First), table.Point(s.Last))
	}
}
