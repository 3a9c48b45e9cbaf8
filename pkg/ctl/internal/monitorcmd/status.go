// Package monitorcmd has the commands that watch a cluster: status, top and cost.
package monitorcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/bucket/standby"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/observe"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/ctl/internal/target"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// Status declares netsyctl status.
func Status() *command.Spec {
	return &command.Spec{
		Name:  "status",
		Usage: "show the cluster's health, problems and nodes",
		Description: `The first line is the verdict: healthy, degraded, down, stopped or unknown. It is followed by each problem
with its cause and fix, then the nodes and the details. For a bucket that follows an etcd, it shows the lag
and the gaps, and down means that copying has stopped, or that needed objects are missing.

With --all, it shows one row for each cluster directly below the prefix, worst first. The exit status
is the worst of theirs, except that a stopped cluster counts as 0.

Querying the nodes requires an admin certificate or, in a cluster without a CA, write access to the
bucket. Otherwise the command only reads the bucket, and never reports healthy.

Exit status: 0 no serious problem, 1 the command failed, a document is unreadable or the bucket has no
cluster, 2 usage error, 3 client requests are failing or blocked, or the current state can't be restored.

  netsyctl status --bucket s3://name/prefix
  netsyctl status --bucket s3://name/tenants --all --key-dir keys
  netsyctl status --bucket s3://name/prefix --data-dir /var/lib/netsy
  netsyctl status --config cluster.jsonc --tls-ca certs/ca.crt \
    --tls-cert certs/admin-alice.crt --tls-key certs/admin-alice.key
  netsyctl status --context prod --watch`,
		Shared:   command.Cluster | command.Nodes | command.SecondBucket | command.Output,
		ReadOnly: true,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "all", Usage: "show every cluster directly below the bucket's prefix"},
			&cli.StringFlag{Name: "key-dir", Usage: "with --all: a `DIRECTORY` that has each cluster's master key as NAME.key"},
			&cli.StringFlag{Name: "data-dir", Usage: "also compare the data `DIRECTORY` of a stopped node with the bucket"},
			&cli.BoolFlag{Name: "check", Usage: "download and check everything a new node would load, instead of trusting the cluster's last check"},
			&cli.BoolFlag{Name: "watch", Usage: "repeat until Ctrl-C"},
			&cli.DurationFlag{Name: "interval", Value: 2 * time.Second, DefaultText: "2s", Usage: "time between refreshes with --watch",
				Action: command.AtLeast("interval", 100*time.Millisecond)}, // each refresh lists the bucket, which costs money
		},
		Run: runStatus,
	}
}

func runStatus(c *command.Call) (command.Result, error) {
	read := readStatus
	if c.Bool("all") {
		if c.Bool("check") || c.String("data-dir") != "" {
			return nil, command.WrongUse("--check and --data-dir are for one cluster: leave them out, or --all")
		}
		read = readFleet
	} else if c.IsSet("key-dir") {
		return nil, command.WrongUse("--key-dir is for --all: give one cluster's key as --encryption-key")
	}
	b, err := c.OpenBucket()
	switch {
	case err != nil, !c.Target.NamesCertificate():
	case c.Bool("all"):
		_, err = c.Target.Certificate()
	default:
		_, err = c.Dialer(b.ClusterID) // report a wrong certificate instead of silently skipping the nodes
		if errors.As(err, new(*registry.CutoverError)) {
			err = nil
		}
	}
	switch {
	case c.Bool("watch") && (err == nil || errors.Is(err, target.ErrNoDirectory)):
		// Keep watching, because the first node may yet create the directory.
		return nil, watchStatus(c, read)
	case err != nil:
		return nil, unobserved(c, err)
	}
	return read(c)
}

// readStatus reads the status once.
func readStatus(c *command.Call) (command.Result, error) {
	b, err := c.OpenBucket()
	if err != nil {
		return nil, unobserved(c, err)
	}
	switch v, err := clusterview.ReadFollowed(c.Context, b.Store); {
	case err == nil && v.Document.Kind == registry.KindFollowed:
		return judgeFollowed(c, b, v)
	case errors.Is(err, objectstore.ErrUnavailable): // other errors get their diagnosis below
		return nil, unobserved(c, err)
	}
	o, err := observe.Cluster(c, b)
	if err != nil {
		return nil, unobserved(c, err)
	}
	if c.Bool("check") && o.Trouble == nil {
		if o.View.Checks.Bucket, err = b.Checker("").Check(c.Context, scrub.Present); err != nil {
			return nil, err
		}
	}
	if dir := c.String("data-dir"); dir != "" {
		if o.Disk, err = observe.Disk(c.Context, dir); err != nil {
			return nil, err
		}
	}
	if !c.Bool("all") { // NETSY_BACKUP_BUCKET names the copy of one cluster
		if err := inspectBackup(c, b, o.View); err != nil {
			return nil, err
		}
	}
	s := statusOutput{View: o.View, Name: c.Target.Name(), Report: o.Report(), unasked: o.Unasked, noElector: o.LacksElector()}
	if kind := o.Document().Kind; kind == registry.KindCuttingOver || kind == registry.KindHandedOver {
		if s.Standby, err = standby.Read(c.Context, b.Store); err != nil {
			return nil, unobserved(c, err)
		}
	}
	if o.Trouble != nil { // there is no cluster, so the table has only the verdict and the finding
		err = &observe.DiagnosedError{Finding: s.Findings[0]}
		if len(o.Waiting) > 0 {
			err = blockedError{err}
		}
		return &vacantStatus{s}, err
	}
	return &s, cmp.Or(command.Problems(s.Store, len(s.Problems)), s.trouble())
}

// unobserved prints the verdict "unknown" if err is a store error and the output is a table. It returns err.
func unobserved(c *command.Call, err error) error {
	if c.IsTable() && errors.As(err, new(*objectstore.Error)) {
		fmt.Fprintf(c.Stdout, "%s: The bucket can't be read from here. A node's status page works without it.\n", findings.Unknown)
	}
	return err
}

// statusOutput is the output of status.
type statusOutput struct {
	*clusterview.View
	Name string `json:"name"`
	findings.Report
	Standby standby.Roster `json:"standby,omitempty"` // only during a cutover

	unasked   error
	noElector bool
}

// vacantStatus is the output for a bucket without a cluster.
type vacantStatus struct{ statusOutput }

func (s *vacantStatus) Table(w io.Writer) { s.writeVerdict(w) }

func (s *statusOutput) writeVerdict(w io.Writer) {
	fmt.Fprintf(w, "%s: %s\n", s.Verdict, s.Summary)
	writeStandby(w, s.Standby)
}

func (s *statusOutput) trouble() error {
	if s.Verdict == findings.Down || (len(s.Findings) > 0 && s.Findings[0].Level == findings.Trouble) {
		return ErrTrouble
	}
	if s.Verdict == findings.Stopped {
		return blockedError{errors.New("the cluster is stopped")} // whoever asks about one cluster expects it to serve
	}
	return nil
}

// toTop is the ANSI sequence that moves the cursor home and clears the screen.
const toTop = "\x1b[H\x1b[J"

// watchStatus reads the status periodically and redraws the screen. Errors are displayed and don't stop the
// loop. For JSON and YAML it writes a stream of documents.
func watchStatus(c *command.Call, read command.Run) error {
	out := c.Stdout
	defer func() { c.Stdout = out }()
	return every(c.Context, c.Duration("interval"), func(ctx context.Context) error {
		var b bytes.Buffer // buffered to avoid flicker
		c.Stdout = text.LineWriter(&b)
		if c.IsTable() {
			fmt.Fprintf(&b, "%severy %s, %s; Ctrl-C ends it\n\n", toTop, c.Duration("interval"), table.Time(time.Now()))
		} else if c.String("output") == command.FormatYAML {
			b.WriteString("---\n")
		}
		result, err := read(c)
		if result != nil {
			err = cmp.Or(c.Print(result), err)
		}
		if ctx.Err() != nil {
			return err // discard partial output
		} else if err != nil && c.IsTable() {
			fmt.Fprintf(&b, "\n%s\n", text.Message(err.Error()))
		} else if err != nil {
			fmt.Fprintln(c.Stderr, "netsyctl:", err)
		}
		_, err = text.Raw(out).Write(b.Bytes())
		return err
	})
}

// every calls fn repeatedly with a pause between calls. It returns fn's first error, or nil once ctx is done.
func every(ctx context.Context, pause time.Duration, fn func(context.Context) error) error {
	for {
		err := fn(ctx)
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			return err
		}
		if wait.For(ctx, pause) != nil {
			return nil
		}
	}
}

// blockedError is an error that counts as ErrTrouble, such as the diagnosis of nodes that run, but wait
// for an elector to begin their cluster.
type blockedError struct{ error }

func (e blockedError) Unwrap() []error { return []error{e.error, ErrTrouble} }

// ErrTrouble is returned by status after it has printed a serious finding.
var ErrTrouble = errors.New("something is wrong with the cluster: see above for the cause and the next step")
