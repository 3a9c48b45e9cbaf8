package historycmd

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/history/undo"
)

// These functions print an undo plan and its outcome as tables.

func (o *planOutput) title() string {
	switch {
	case o.Deletion != nil:
		return fmt.Sprintf("undo the deletion of %s, which began in %s", deletionText(*o.Deletion), table.Point(o.Deletion.Began))
	case o.To != nil:
		return fmt.Sprintf("bring %v back to %s", o.Selection(), table.Point(*o.To))
	case o.File != "" && o.Selection() != query.Selection{}:
		return fmt.Sprintf("import %v from %s", o.Selection(), o.File)
	case o.File != "":
		return "import " + o.File
	}
	return "take back the writes of an undo or an import"
}

func (o *planOutput) planTable(w io.Writer, limit int) {
	cluster := o.Bucket
	if o.Etcd != nil {
		cluster = etcdName(o.Etcd)
	}
	fmt.Fprintf(w, "Plan: %s.\n", o.title())
	fmt.Fprintf(w, "Cluster: %s\n", cluster)
	steps, more := table.Limited(o.Steps, limit)
	if len(steps) > 0 {
		table.Heading(w, "ACTION", "FROM REVISION", "SIZE", "KEY")
	}
	for _, s := range steps {
		from, size := "-", "-"
		if s.Action != undo.Delete {
			from, size = table.Int(s.From), text.Size(s.Size)
		}
		table.Row(w, string(s.Action), from, size, s.Key)
	}
	table.More(w, more)
	counts := o.actions()
	fmt.Fprintf(w, "\n%d to create, %d to overwrite, %d to delete; %d unchanged, %d left out.\n",
		counts[undo.Create], counts[undo.Overwrite], counts[undo.Delete], o.Unchanged, len(o.LeftOut))
	if n := counts[undo.Cancel]; n > 0 {
		fmt.Fprintf(w, "%s to cancel.\n", text.Plural(n, "pending deletion"))
	}
	if ports := slices.Concat(slices.Collect(maps.Values(o.NodePorts))...); len(ports) > 0 {
		slices.Sort(ports)
		fmt.Fprintf(w, "Node ports to reserve: %v.\n", ports)
	}
	if o.TakeBackEarlier != "" {
		fmt.Fprintf(w, "Some keys are back already. To remove those again: %s\n", o.TakeBackEarlier)
	}
	leftOutTable(w, o.LeftOut)
	laterTable(w, o.Later, limit)
	if related, more := table.Limited(o.Related, limit); len(related) > 0 {
		fmt.Fprintln(w, "\nThe same command seems to have deleted more, which this plan does not bring back:")
		deletionsTable(w, related)
		table.More(w, more)
		fmt.Fprintf(w, "To bring back all of it: %s\n", o.WithRelated)
	}
	if len(o.Others) > 0 {
		fmt.Fprintln(w, "\nThe latest other deletions, which this plan leaves as they are:")
		deletionsTable(w, o.Others)
		fmt.Fprintln(w, "To undo several at once, give --deletion a range of revisions, such as 4711-4790.")
	}
	o.warningLines(w, limit)
}

func (o *planOutput) warningLines(w io.Writer, limit int) {
	if len(o.Warnings) > 0 {
		fmt.Fprintln(w)
	}
	if limit > 0 {
		limit += len(o.Unreadable) // their warnings come first, and must displace no other
	}
	warnings, more := table.Limited(o.Warnings, limit)
	for _, warning := range warnings {
		fmt.Fprintln(w, "warning:", warning)
	}
	if more > 0 {
		fmt.Fprintf(w, "and %s (see --limit)\n", text.Plural(more, "more warning"))
	}
	if len(warnings) > 0 && o.Again != "" {
		fmt.Fprintf(w, "To run this again later: %s\n", o.Again)
	}
}

func (o *planOutput) actions() map[undo.Action]int {
	counts := map[undo.Action]int{}
	for _, s := range o.Steps {
		counts[s.Action]++
	}
	return counts
}

// leftOutTable summarizes the skipped keys, with one row for each reason for skipping.
func leftOutTable(w io.Writer, all []undo.LeftOut) {
	counts, examples := map[string]int{}, map[string]string{}
	for _, l := range all {
		counts[l.Reason]++
		examples[l.Reason] = cmp.Or(examples[l.Reason], l.Key)
	}
	if len(all) > 0 {
		table.Heading(w, "LEFT OUT", "WHY", "FOR EXAMPLE")
	}
	for _, reason := range slices.Sorted(maps.Keys(counts)) {
		table.Row(w, strconv.Itoa(counts[reason]), reason, examples[reason])
	}
}

func laterTable(w io.Writer, all []undo.Later, limit int) {
	later, more := table.Limited(all, limit)
	if len(later) > 0 {
		table.Heading(w, "LATER CHANGE", "REVISION", "TIME", "KEY")
	}
	for _, l := range later {
		effect := "changed: the older version comes back"
		if l.Change == query.Created {
			effect = "created: does not come back"
		}
		table.Row(w, effect, table.Int(l.Revision), table.When(l.Point()), l.Key)
	}
	table.More(w, more)
}

// reasonsTable lists keys with the reason recorded for each, one row per key.
func reasonsTable(w io.Writer, heading string, all []undo.LeftOut, limit int) {
	keys, more := table.Limited(all, limit)
	if len(keys) > 0 {
		table.Heading(w, heading, "WHY")
	}
	for _, k := range keys {
		table.Row(w, k.Key, k.Reason)
	}
	table.More(w, more)
}

func (o *planOutput) outcomeTable(w io.Writer, limit int) {
	reasonsTable(w, "NOT WRITTEN", o.Failed, limit)
	reasonsTable(w, "NEEDS A PERSON", o.Trouble, limit)
	if o.WithRelated != "" {
		fmt.Fprintf(w, "\nTo bring back what was deleted at the same time: %s\n", o.WithRelated)
	}
	fmt.Fprintf(w, "\nWrote %d of %s.\n", o.Written, text.Plural(len(o.Steps), "key"))
	if o.Regenerated > 0 {
		fmt.Fprintf(w, "Kubernetes controllers had already recreated %d.\n", o.Regenerated)
	}
	if o.watched > 0 && len(o.Trouble) == 0 {
		fmt.Fprintf(w, "No object was removed again within %v.\n", o.watched)
	}
	if len(o.Warnings) > 0 {
		fmt.Fprintf(w, "Read the plan's %s above: more may be left to do.\n", text.Plural(len(o.Warnings), "warning"))
	}
	if o.Untraced > 0 {
		fmt.Fprintf(w, "The answers to %s were lost, so taking this back skips those keys.\n", text.Plural(o.Untraced, "deletion"))
	}
	for _, u := range o.Unreadable {
		if !u.Unchecked {
			fmt.Fprintln(w, "warning:", u.Warning)
		}
	}
	if len(o.RemoveUnreadable) > 0 {
		fmt.Fprintln(w, "If listing a kind fails now, kube-apiserver can't read an imported value.")
	}
	for _, line := range o.RemoveUnreadable {
		fmt.Fprintf(w, "To remove such a value: %s\n", line)
	}
	if o.TakeBack != "" {
		fmt.Fprintf(w, "To take this back: %s\n", o.TakeBack)
	}
}
