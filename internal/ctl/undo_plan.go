package ctl

import (
	"errors"
	"fmt"
	"io"
	"math"
	"text/tabwriter"
	"time"

	"github.com/urfave/cli/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/internal/history/undo"
	"github.com/netsy-io/netsy/pkg/identity"
)

// The steps shared by undo and import keys: build a plan, show it, confirm it and apply it.

func planFlags() []cli.Flag {
	return append([]cli.Flag{
		&cli.BoolFlag{Name: "overwrite", Usage: "also replace the values of keys that exist and differ"},
		&cli.BoolFlag{Name: "delete-new", Usage: "also delete the selected keys that are absent from the state being restored"},
		&cli.BoolFlag{Name: "dry-run", Usage: "show the plan, and write nothing"},
		&cli.DurationFlag{Name: "watch-for", Value: 10 * time.Second, Usage: "how long to check that restored Kubernetes objects are not deleted again; 0 skips the check"},
		&cli.BoolFlag{Name: "yes", Usage: "don't ask for confirmation"},
		&cli.IntFlag{Name: "limit", Value: 100, Usage: "maximum rows in the plan's table; 0 lists all, as JSON and YAML always do"},
		&cli.StringFlag{Name: "temp-dir", Usage: "directory for a temporary file with the selected values (default: the system's)"},
		clusterFileFlag(), outputFlag(),
	}, tlsFlags()...)
}

// keyWriter writes keys to a running cluster, as an admin.
type keyWriter struct {
	c         *cli.Context
	clusterID string
	bucket    string
	cluster   *undo.Cluster
	conns     []*grpc.ClientConn
}

// connectWriter connects to the nodes' client ports and checks that at least one is serving. The caller must close the
// result.
func connectWriter(c *cli.Context, b *clusterBucket) (*keyWriter, error) {
	cluster, err := b.readCluster(c.Context)
	if err != nil {
		return nil, err
	}
	d, err := dialer(c, b.clusterID)
	if err != nil {
		return nil, err
	}
	w := &keyWriter{c: c, clusterID: b.clusterID, bucket: fmt.Sprint(b.store)}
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
		_ = conn.Close() // fails only if the connection is already closed
	}
}

type planOutput struct {
	Result   string         `json:"result"`       // "dry run", "nothing to do", "done" or "incomplete"
	To       *replay.Point  `json:"to,omitempty"` // target of an undo with --at
	Bucket   string         `json:"bucket"`
	Deletion *undo.Deletion `json:"deletion,omitempty"` // the deletion being undone
	Others   []deletionRow  `json:"other_deletions,omitempty"`
	Related  []deletionRow  `json:"related_deletions,omitempty"` // deletions that appear to come from the same command
	File     string         `json:"file,omitempty"`
	*undo.Plan
	*undo.Outcome
	Trouble []undo.LeftOut `json:"trouble,omitempty"` // problems found during --watch-for

	// Suggested follow-up commands.
	Again           string `json:"again,omitempty"`
	WithRelated     string `json:"with_related,omitempty"`
	TakeBack        string `json:"take_back,omitempty"`
	TakeBackEarlier string `json:"take_back_earlier,omitempty"` // reverses the writes of an earlier run

	watched time.Duration
}

// planAndApply updates the cluster's keys to match the given state. The argument resume is a message that tells the
// user how to continue after an error.
func (w *keyWriter) planAndApply(state *undo.State, out planOutput, resume string) (err error) {
	c, p := w.c, &progress{w: w.c.App.ErrWriter}
	p.step("comparing %s with the cluster", text.Plural(state.Len(), "key"))
	o := undo.Options{Overwrite: c.Bool("overwrite"), DeleteNew: c.Bool("delete-new"), CancelDeletion: c.Bool("cancel-deletion"), Progress: p.at}
	o.Command = func(words ...string) string { return commandLine(c, words...) }
	o.Waiting = func(d time.Duration) {
		p.step("the definitions are back; waiting %v until Kubernetes watches their kinds", d)
	}
	if out.Plan, err = undo.MakePlan(c.Context, state, w.cluster, o); err != nil {
		return err
	}
	out.Bucket, out.TakeBackEarlier = w.bucket, takeBackLine(c, out.Earlier())
	planTable := func(w io.Writer) { out.planTable(w, c.Int("limit")) }
	if c.Bool("dry-run") || len(out.Steps) == 0 {
		why := "nothing to do"
		if out.Result = why; c.Bool("dry-run") {
			out.Result, why = dryRun, "dry run"
		}
		return show(c, out, func(w io.Writer) {
			planTable(w)
			fmt.Fprintf(w, "\nNothing was written: %s.\n", why)
		})
	}
	if err := w.confirmPlan(planTable); err != nil {
		return err
	}
	err = out.applyAndWatch(c, p, resume)
	return errors.Join(err, show(c, out, func(w io.Writer) { out.outcomeTable(w, c.Int("limit")) }))
}

func (o *planOutput) applyAndWatch(c *cli.Context, p *progress, resume string) error {
	outcome, err := o.Apply(c.Context)
	o.Result, o.Outcome, o.TakeBack = "incomplete", &outcome, takeBackLine(c, outcome.Writes)
	if err != nil {
		return fmt.Errorf("%w; %d of %d keys are written; to resume, %s", err, o.Written, len(o.Steps), resume)
	}
	if n, d := o.Watchable(), c.Duration("watch-for"); n > 0 && d > 0 {
		p.step("wrote %s; watching for %v", text.Plural(n, "object"), d)
		if o.Trouble, err = o.Watch(c.Context, d); err != nil {
			return fmt.Errorf("the keys are written, but were not checked afterwards: %w", err)
		}
		o.watched = d
	}
	switch {
	case len(o.Failed) > 0:
		return fmt.Errorf("%s could not be written, see above; for a new plan, %s", text.Plural(len(o.Failed), "key"), resume)
	case len(o.Trouble) > 0:
		return fmt.Errorf("trouble with %s, see above; when you have removed the cause, %s", text.Plural(len(o.Trouble), "object"), resume)
	}
	o.Result = "done"
	return nil
}

// confirmPlan prints the plan and asks for confirmation unless --yes is set. For JSON and YAML output, the plan goes to
// stderr, and only if confirmation is needed.
func (w *keyWriter) confirmPlan(planTable func(io.Writer)) error {
	to := w.c.App.Writer
	if !isTableOutput(w.c) {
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
