package historycmd

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/past"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/kube"
)

// These helpers parse object arguments and print changed fields for the history, get, diff and undo commands.

func objectNamespaceFlag() cli.Flag {
	return &cli.StringFlag{Name: "namespace", Aliases: []string{"n"}, Usage: `the namespace of TYPE/NAME (default: "default")`}
}

// objectArg parses the command's only argument, which names a key or a Kubernetes object, into a selection.
func objectArg(c *command.Call) (query.Selection, error) { return selectObject(c, c.Arg()) }

func selectObject(c *command.Call, object string) (query.Selection, error) {
	sel, err := past.Selection(c)
	if err != nil {
		return sel, err
	}
	sel.Object = object
	if sel.Object == "" {
		err = command.WrongUse("KEY is empty")
	}
	return sel, errors.Join(err, past.RefuseReserved(sel.Object))
}

// SelectionWithObject is like past.Selection, but args may name one key or object. The argument "namespace/shop"
// selects everything in that namespace.
func SelectionWithObject(c *command.Call, args []string) (query.Selection, error) {
	if len(args) == 0 {
		return past.Selection(c)
	}
	sel, err := selectObject(c, args[0])
	if ref, ok := kube.ParseRef(sel.Object); ok && ref.Is("namespaces") {
		sel.Object, sel.Namespace = "", ref.Name
	}
	return sel, err
}

// fieldsShown is the number of changed fields that a table shows for one change.
const fieldsShown = 20

// fieldLine describes changed fields, and names their writer if that is known.
type fieldLine struct{ change, writer string }

// fieldLines returns lines such as "spec.replicas: 3 → 0". Numerous status changes are collapsed into one line, so that
// they don't bury the user's edits.
func fieldLines(all []query.Field) (lines []fieldLine) {
	const statusShown = 2
	var fields, status []query.Field
	for _, f := range all {
		if strings.HasPrefix(f.Path, "status.") {
			status = append(status, f)
		} else {
			fields = append(fields, f)
		}
	}
	if len(status) <= statusShown {
		fields = all
	}
	fields, more := table.Limited(fields, fieldsShown)
	for _, f := range fields {
		change := fieldValue(f.Before) + " → " + fieldValue(f.After)
		if f.Hidden {
			change = "(hidden; see --show-secrets)"
		}
		lines = append(lines, fieldLine{text.Printable(f.Path + ": " + change), f.Writer})
	}
	if more > 0 {
		lines = append(lines, fieldLine{change: "and " + text.Plural(more, "more field") + " (see -o yaml)"})
	}
	if len(status) > statusShown {
		summary := "status: " + text.Plural(len(status), "field") + " (see -o yaml)"
		lines = append(lines, fieldLine{summary, query.SoleWriter(status)})
	}
	return lines
}

func fieldValue(v any) string {
	if v == nil {
		return "(none)"
	}
	var text strings.Builder
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // can't fail, because v was decoded from JSON
	return strings.TrimSpace(text.String())
}

// objectText formats a Kubernetes object as "Kind namespace/name", and any other key verbatim.
func objectText(n query.Name) string {
	switch {
	case n.Kind == "":
		return text.Printable(n.Key)
	case n.Namespace == "":
		return text.Printable(n.Kind + " " + n.Name)
	}
	return text.Printable(n.Kind + " " + n.Namespace + "/" + n.Name)
}

func showSecretsFlag() cli.Flag {
	return &cli.BoolFlag{Name: "show-secrets", Usage: "also show the values of Kubernetes Secrets"}
}
