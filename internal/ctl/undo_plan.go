package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/urfave/cli/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/history/lookback"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/internal/history/undo"
	"github.com/netsy-io/netsy/pkg/identity"
)

// What undo and import keys share: a plan is made, shown, confirmed and applied.

func planFlags() []cli.Flag {
	return append([]cli.Flag{
		&cli.BoolFlag{Name: "overwrite", Usage: "also replace the values of keys that exist and differ"},
		&cli.BoolFlag{Name: "delete-new", Usage: "also delete the selected keys that did not exist then"},
		&cli.BoolFlag{Name: "dry-run", Usage: "show the plan, and write nothing"},
		&cli.BoolFlag{Name: "yes", Usage: "don't ask for confirmation"},
		&cli.IntFlag{Name: "limit", Value: 100, Usage: "rows of the plan's table; 0 lists all, as JSON and YAML always do"},
		&cli.StringFlag{Name: "temp-dir", Usage: "directory for a temporary file with the selected values (default: the system's)"},
		clusterFileFlag(), outputFlag(),
	}, tlsFlags()...)
}

// keyWriter writes keys to a running cluster, as an admin.
type keyWriter struct {
	c         *cli.Context
	clusterID string
	cluster   *undo.Cluster
	conns     []*grpc.ClientConn
}

// connectWriter connects to the nodes' client ports, and makes sure that one of them serves. Close the result.
func connectWriter(c *cli.Context, b *bucket) (*keyWriter, error) {
	cluster, err := b.readCluster(c.Context)
	if err != nil {
		return nil, err
	}
	d, err := dialer(c, b.clusterID)
	if err != nil {
		return nil, err
	}
	w := &keyWriter{c: c, clusterID: b.clusterID}
	nodes, err := primaryFirst(c.Context, b.reg, cluster)
	var clients []pb.KVClient
	for _, n := range nodes {
		var conn *grpc.ClientConn
		creds := d.Source.ClientCredentials(identity.ExpectNode(b.clusterID, n.NodeID))
		conn, err = identity.Dial(registry.Address(n.ClientURLs[0]), creds, grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
		if err == nil {
			w.conns, clients = append(w.conns, conn), append(clients, pb.NewKVClient(conn))
		}
	}
	if len(clients) > 0 {
		w.cluster = undo.NewCluster(clients...)
		err = w.cluster.Ping(c.Context)
	}
	if err != nil {
		w.close()
		return nil, fmt.Errorf("%s needs a running cluster, and no node serves (see netsyctl status): %s",
			c.Command.HelpName, status.Convert(err).Message())
	}
	return w, nil
}

func (w *keyWriter) close() {
	for _, conn := range w.conns {
		_ = conn.Close() // it fails only if it is closed already
	}
}

type planOutput struct {
	Result string        `json:"result"`       // "dry run", "nothing to do", "done" or "incomplete"
	To     *replay.Point `json:"to,omitempty"` // of an undo
	File   string        `json:"file,omitempty"`
	*undo.Plan
	*undo.Outcome
}

// planAndApply makes the cluster's keys what they are in state. goOn says how to resume after an error.
func (w *keyWriter) planAndApply(state *undo.State, out planOutput, goOn string) (err error) {
	c, p := w.c, &progress{w: w.c.App.ErrWriter}
	p.step("comparing %s with the cluster", plural(state.Len(), "key"))
	o := undo.Options{Overwrite: c.Bool("overwrite"), DeleteNew: c.Bool("delete-new"), Progress: p.at}
	if out.Plan, err = undo.MakePlan(c.Context, state, w.cluster, o); err != nil {
		return err
	}
	planTable := func(w io.Writer) { out.planTable(w, c.Int("limit")) }
	if c.Bool("dry-run") || len(out.Steps) == 0 {
		if out.Result = "nothing to do"; c.Bool("dry-run") {
			out.Result = dryRun
		}
		return show(c, out, func(w io.Writer) {
			planTable(w)
			fmt.Fprintf(w, "\nNothing was written: %s.\n", out.Result)
		})
	}
	if err := w.confirmPlan(planTable); err != nil {
		return err
	}

	outcome, err := out.Apply(c.Context)
	out.Result, out.Outcome = "incomplete", &outcome
	switch {
	case err != nil:
		err = fmt.Errorf("%w; %d of %d keys are written; to go on, %s", err, outcome.Written, len(out.Steps), goOn)
	case len(outcome.Failed) > 0:
		err = fmt.Errorf("%s could not be written, see above; for a new plan, %s", plural(len(outcome.Failed), "key"), goOn)
	default:
		out.Result = "done"
	}
	return errors.Join(err, show(c, out, func(w io.Writer) { out.outcomeTable(w, c.Int("limit")) }))
}

// confirmPlan shows the plan to whoever is there to read it, and asks.
func (w *keyWriter) confirmPlan(planTable func(io.Writer)) error {
	to := w.c.App.Writer
	if !forPeople(w.c) {
		if w.c.Bool("yes") {
			return nil
		}
		to = w.c.App.ErrWriter
	}
	table := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	planTable(table)
	if err := table.Flush(); err != nil || w.c.Bool("yes") {
		return err
	}
	if err := confirm(w.c, w.clusterID); err != nil {
		return fmt.Errorf("%w (--yes doesn't ask)", err)
	}
	return nil
}

func (o *planOutput) planTable(w io.Writer, limit int) {
	if o.To != nil {
		fmt.Fprintf(w, "Plan: bring %v back to %s.\n", o.Selection(), pointText(*o.To))
	} else {
		fmt.Fprintf(w, "Plan: import %s.\n", userText(o.File))
	}
	steps, more := limited(o.Steps, limit)
	if len(steps) > 0 {
		row(w, "\nACTION", "FROM REVISION", "SIZE", "KEY")
	}
	for _, s := range steps {
		from, size := "-", "-"
		if s.Action != undo.Delete {
			from, size = strconv.FormatInt(int64(s.From), 10), sizeText(s.Size)
		}
		row(w, string(s.Action), from, size, userText(s.Key))
	}
	if more > 0 {
		fmt.Fprintf(w, "and %d more (see --limit)\n", more)
	}
	counts := o.actions()
	fmt.Fprintf(w, "\n%d to create, %d to overwrite, %d to delete; %d unchanged, %d left out.\n",
		counts[undo.Create], counts[undo.Overwrite], counts[undo.Delete], o.Unchanged, len(o.LeftOut))
	leftOutTable(w, o.LeftOut)
	if len(o.Warnings) > 0 {
		fmt.Fprintln(w)
	}
	warnings, more := limited(o.Warnings, limit)
	for _, text := range warnings {
		fmt.Fprintln(w, "warning:", userText(text))
	}
	if more > 0 {
		fmt.Fprintf(w, "and %s (see --limit)\n", plural(more, "more warning"))
	}
}

func (o *planOutput) actions() map[undo.Action]int {
	counts := map[undo.Action]int{}
	for _, s := range o.Steps {
		counts[s.Action]++
	}
	return counts
}

// leftOutTable has one row for each reason.
func leftOutTable(w io.Writer, all []undo.LeftOut) {
	counts, examples := map[string]int{}, map[string]string{}
	for _, l := range all {
		counts[l.Reason]++
		examples[l.Reason] = cmp.Or(examples[l.Reason], l.Key)
	}
	if len(all) > 0 {
		row(w, "\nLEFT OUT", "WHY", "FOR EXAMPLE")
	}
	for _, reason := range slices.Sorted(maps.Keys(counts)) {
		row(w, strconv.Itoa(counts[reason]), reason, userText(examples[reason]))
	}
}

func (o *planOutput) outcomeTable(w io.Writer, limit int) {
	failed, more := limited(o.Failed, limit)
	if len(failed) > 0 {
		row(w, "\nNOT WRITTEN", "WHY")
	}
	for _, f := range failed {
		row(w, userText(f.Key), userText(f.Reason))
	}
	if more > 0 {
		fmt.Fprintf(w, "and %d more (see --limit)\n", more)
	}
	fmt.Fprintf(w, "\nWrote %d of %s.\n", o.Written, plural(len(o.Steps), "key"))
	if o.Regenerated > 0 {
		fmt.Fprintf(w, "Kubernetes' controllers were faster with %d, and have made them anew.\n", o.Regenerated)
	}
	sel := o.Selection()
	if sel == (lookback.Selection{}) {
		sel.Prefix = o.commonPrefix()
	}
	if counts := o.actions(); o.Before > 0 && sel != (lookback.Selection{}) {
		fmt.Fprintf(w, "To take this back: %s\n", undoLine(sel, o.Before, counts[undo.Overwrite] > 0, counts[undo.Create] > 0))
	}
}

// commonPrefix returns the segments with which the keys of all steps begin.
func (o *planOutput) commonPrefix() string {
	prefix := o.Steps[0].Key
	for _, s := range o.Steps {
		for !strings.HasPrefix(s.Key, prefix) {
			prefix = prefix[:len(prefix)-1]
		}
	}
	return prefix[:strings.LastIndexByte(prefix, '/')+1]
}
