package ctl

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/history/query"
	"github.com/netsy-io/netsy/internal/kv/kube"
)

// These helpers parse object arguments and print changed fields for the history, get, diff and undo commands.

func objectNamespaceFlag() cli.Flag {
	return &cli.StringFlag{Name: "namespace", Aliases: []string{"n"}, Usage: `the namespace of TYPE/NAME (default: "default")`}
}

// objectArg parses the command's only argument, which names a key or a Kubernetes object, into a selection.
func objectArg(c *cli.Context) (query.Selection, error) {
	sel, err := selectionOf(c)
	if err != nil {
		return sel, err
	}
	if sel.Object, err = oneArg(c, "KEY or TYPE/NAME"); err == nil && sel.Object == "" {
		err = wrongUse("KEY is empty")
	}
	return sel, errors.Join(err, refuseReserved(sel.Object))
}

// selectionWithObject is like selectionOf, but accepts an optional object argument. The argument "namespace/shop"
// selects everything in that namespace.
func selectionWithObject(c *cli.Context) (query.Selection, error) {
	if !c.Args().Present() {
		return selectionOf(c)
	}
	sel, err := objectArg(c)
	if ref, ok := kube.ParseRef(sel.Object); ok && ref.Is("namespaces") {
		sel.Object, sel.Namespace = "", ref.Name
	}
	return sel, err
}

// fieldsShown is the number of changed fields that a table shows for one change.
const fieldsShown = 20

// fieldLines returns lines such as "spec.replicas: 3 → 0". Numerous status changes are collapsed into one line, so that
// they don't bury the user's edits.
func fieldLines(all []query.Field) (lines []string) {
	const statusShown = 2
	fields := slices.DeleteFunc(slices.Clone(all), func(f query.Field) bool { return strings.HasPrefix(f.Path, "status.") })
	inStatus := len(all) - len(fields)
	if inStatus <= statusShown {
		fields = all
	}
	fields, more := limited(fields, fieldsShown)
	for _, f := range fields {
		change := fieldValue(f.Before) + " → " + fieldValue(f.After)
		if f.Hidden {
			change = "(hidden; see --show-secrets)"
		}
		lines = append(lines, text.Printable(f.Path+": "+change))
	}
	if more > 0 {
		lines = append(lines, "and "+text.Plural(more, "more field")+" (see -o yaml)")
	}
	if inStatus > statusShown {
		lines = append(lines, "status: "+text.Plural(inStatus, "field")+" (see -o yaml)")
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
