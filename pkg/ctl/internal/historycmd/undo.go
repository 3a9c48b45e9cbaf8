package historycmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/past"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/history/undo"
	"github.com/netsy-io/netsy/pkg/record"
)

// Undo declares netsyctl undo.
func Undo() *command.Spec {
	return &command.Spec{
		Name:      "undo",
		Usage:     "restore deleted keys or objects in a running cluster",
		ArgsUsage: "[KEY | TYPE/NAME]",
		Description: `Specify a namespace, Kubernetes object, key or prefix. Undo finds its latest deletion, and restores the
last version of everything that it removed, with the same UIDs. With --at, it restores the state at that
time instead. It shows a plan and asks for confirmation before writing. With no selection, it only lists
recent deletions.

Undo skips keys with an etcd lease, all Events, all Lease objects, and any Pod that has a controller. If
it is interrupted, run it again to resume. See docs/recover/undo.md.

  netsyctl undo
  netsyctl undo --namespace shop
  netsyctl undo --namespace shop --endpoints http://etcd-1:2379
  netsyctl undo deployment/web -n shop
  netsyctl undo crd/certificates.cert-manager.io
  netsyctl undo --prefix /tenant-a/ --at "10m ago" --overwrite --dry-run`,
		Shared: command.Cluster | command.Nodes | command.Yes | command.Output,
		Flags: slices.Concat(past.SelectionFlags(), []cli.Flag{
			&cli.StringFlag{Name: "at", Usage: "restore the state at this point in time: " + replay.MomentForms},
			&cli.StringFlag{Name: "deletion", Usage: "undo the deletion that began in these `REVISIONS`, such as 4711 or 4711-4790 (default: the latest)"},
			&cli.StringFlag{Name: "since", Usage: "list the deletions since this point in time (default: an hour ago, or all if that hour has none)"},
			&cli.StringFlag{Name: "take-back", Usage: "reverse the writes of an undo or an import, given the `REVISIONS` or the @FILE that it printed"},
		}, command.EtcdDestinationFlags("for a followed bucket: "+command.EndpointsUsage), PlanFlags()),
		Run: runUndo,
	}
}

// undoMode returns the name of the flag that selects undo's mode, or "" if none is set.
func undoMode(c *command.Call, selected bool) (string, error) {
	modes := []string{"at", "deletion", "take-back", "since"}
	given := slices.DeleteFunc(modes, func(flag string) bool { return !c.IsSet(flag) })
	mode := cmp.Or(given...)
	isMoment, standsAlone := mode == "at", mode == "take-back" || mode == "since"
	switch {
	case len(given) > 1:
		return "", command.WrongUse("--%s and --%s can't be combined: give one", given[0], given[1])
	case selected && standsAlone:
		return "", command.WrongUse("--%s takes no key, object, --prefix or --namespace", mode)
	case !selected && (isMoment || mode == "deletion" || c.Bool("cancel-deletion")):
		return "", c.SeeHelp("undo what? give a key, an object, --prefix or --namespace")
	case c.Bool("delete-new") && !isMoment:
		return "", command.WrongUse("--delete-new needs a moment: add --at")
	}
	return mode, nil
}

func runUndo(c *command.Call) (_ command.Result, err error) {
	sel, err := SelectionWithObject(c, c.Args)
	if err != nil {
		return nil, err
	}
	selected := sel != query.Selection{}
	mode, err := undoMode(c, selected)
	if err != nil {
		return nil, err
	}
	b, err := c.OpenBucket()
	if err != nil {
		return nil, err
	}
	p := past.In(c, b)
	doc, err := followedEtcd(c, b)
	if err != nil {
		return nil, err
	}
	var (
		w             *keyWriter
		recordedUntil record.Revision
	)
	lists := !selected && mode != "take-back"
	if doc.Follows() {
		warnOfGaps(c, doc)
		if lists {
			err = prepareListing(c, b, doc)
		} else if w, err = connectFollowed(c, b, doc, p.Source); err == nil {
			defer w.close()
			recordedUntil = w.recordedUntil
		}
	}
	if err != nil {
		return nil, err
	}
	var (
		state *undo.State
		out   planOutput
	)
	switch {
	case mode == "take-back":
		state, out, err = beforeWrites(c, p)
	case lists:
		return listDeletions(c, p)
	case mode == "" || mode == "deletion":
		state, out, err = beforeDeletion(c, p, sel, recordedUntil)
	default:
		state, out, err = atMoment(c, p, sel)
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, state.Close()) }()
	if w == nil {
		if w, err = connectWriter(c, b); err != nil {
			return nil, err
		}
		defer w.close()
	}
	return planAndApply(c, w, state, out, "run "+out.Again)
}

// beforeDeletion reads the state before a deletion. See keyWriter for recordedUntil.
func beforeDeletion(
	c *command.Call, p *past.Reader, sel query.Selection, recordedUntil record.Revision,
) (_ *undo.State, out planOutput, err error) {
	var span undo.Span
	if c.IsSet("deletion") {
		if span, err = undo.ParseSpan(c.String("deletion")); err != nil {
			return nil, out, command.WrongUse("--deletion: %w", err)
		}
	}
	c.Progress.Step("looking for the deletion of %v", sel)
	state, err := undo.ReadDeletion(c.Context, p.Source, sel, span, c.TempDir())
	if err == nil && recordedUntil > 0 && !c.IsSet("deletion") {
		causes := []string{"the follower has not copied them"}
		err = errors.Join(&undo.UnreadError{Deletion: state.Deletion.Span, After: recordedUntil, Causes: causes}, state.Close())
	}
	if unread, ok := errors.AsType[*undo.UnreadError](err); ok {
		err = fmt.Errorf("%w.\nNothing was written. To undo that deletion anyway: %s",
			err, undoLine(c, sel, "--deletion", unread.Deletion.String()))
	}
	if err != nil {
		return nil, out, err
	}
	for _, d := range deletionRows(c, state.Suspects) {
		state.Warnings = append(state.Warnings, fmt.Sprintf("%s was deleted just afterwards. It is encrypted, so its owner is unknown. "+
			"To bring it back too: %s", objectText(d.First), d.Command))
	}
	for _, d := range deletionRows(c, state.Elsewhere) {
		state.Warnings = append(state.Warnings, fmt.Sprintf("%s was deleted meanwhile under the prefix %q. "+
			"If that belongs to the same cluster, bring it back afterwards: %s",
			deletionText(d.Deletion), d.Selection.Prefix, d.Command))
	}
	const othersShown = 3
	others, _ := table.Limited(state.Others, othersShown)
	out.Deletion, out.Others = state.Deletion, deletionRows(c, others)
	if out.Related = deletionRows(c, state.Related); len(out.Related) > 0 {
		out.WithRelated = undoLine(c, state.Whole.Selection, "--deletion", state.Whole.Span.String())
	}
	out.Again = undoLine(c, sel, "--deletion", state.Deletion.Span.String())
	return state, out, nil
}

func atMoment(c *command.Call, p *past.Reader, sel query.Selection) (_ *undo.State, out planOutput, _ error) {
	to, err := p.Moment("at")
	if err != nil {
		return nil, out, err
	}
	c.Progress.Step("reading %v as it was at %v", sel, to)
	state, err := undo.ReadState(c.Context, p.Source, sel, to, c.TempDir())
	if err != nil {
		return nil, out, err
	}
	at := state.Read.At
	switch {
	case state.Read.TailErr != nil:
		err = fmt.Errorf("%v may be among the writes that are not in the bucket yet, and no node supplied them (%v): "+
			"try again in a minute", to, state.Read.TailErr)
	case state.Len() == 0 && !c.Bool("delete-new"):
		err = fmt.Errorf("%v had no keys at %s: check the name, or leave out --at to undo its latest deletion", sel, table.Point(at))
	}
	if err != nil {
		return nil, out, errors.Join(err, state.Close())
	}
	state.Warnings = append(state.Warnings, state.Read.Warnings...)
	// Suggest a revision, because a relative time such as "10m ago" will have moved when the command is rerun.
	return state, planOutput{To: &at, Again: undoLine(c, sel, "--at", fmt.Sprintf("%d", at.Revision))}, nil
}

func beforeWrites(c *command.Call, p *past.Reader) (_ *undo.State, out planOutput, _ error) {
	text := c.String("take-back")
	out.Again = undoLine(c, query.Selection{}, "--take-back", text)
	if path, ok := strings.CutPrefix(text, "@"); ok {
		content, err := os.ReadFile(path)
		if err != nil {
			return nil, out, command.WrongUse("--take-back: %w", err)
		}
		text = string(content)
	}
	writes, err := undo.ParseRevisions(text)
	if err != nil {
		return nil, out, command.WrongUse("--take-back: %w", err)
	}
	state, err := undo.ReadWrites(c.Context, p.Source, writes, c.TempDir())
	return state, out, err
}

// undoLine returns an undo command line for a selection. It carries over the current command's planning flags, such as
// --overwrite.
func undoLine(c *command.Call, sel query.Selection, flags ...string) string {
	words := advice.Netsyctl("undo")
	for _, flag := range []string{"overwrite", "delete-new", "cancel-deletion"} {
		if c.Bool(flag) {
			flags = append(flags, "--"+flag)
		}
	}
	if strings.HasPrefix(sel.Object, "-") {
		flags = append(flags, "--", sel.Object)
	} else if sel.Object != "" {
		words = append(words, sel.Object)
	}
	if sel.Prefix != "" {
		words = append(words, "--prefix", sel.Prefix)
	}
	if sel.Namespace != "" {
		words = append(words, "--namespace", sel.Namespace)
	}
	return c.Advice.Line(append(words, flags...))
}

// takeBackLine returns the command that reverses some writes, or "" if there are none. The writes of other clients
// split the revisions into many spans, so a list that is too long to paste goes into a file.
func takeBackLine(c *command.Call, writes undo.Revisions) string {
	const longest = 2000
	text := writes.String()
	if text == "" {
		return ""
	}
	if len(text) > longest {
		// If the file can't be written, put the full list on the command line.
		if path, err := saveTemporary(c.TempDir(), text); err == nil {
			text = "@" + path
		}
	}
	return c.Advice.Netsyctl("undo", "--take-back", text)
}

func saveTemporary(dir, text string) (string, error) {
	f, err := os.CreateTemp(dir, "netsy-take-back-*")
	if err != nil {
		return "", err
	}
	_, writeErr := f.WriteString(text)
	path, err := filepath.Abs(f.Name())
	return path, errors.Join(writeErr, f.Close(), err)
}
