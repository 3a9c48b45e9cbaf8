// Command netsy-compactor merges a cluster's object log into snapshots and frees the objects that they supersede. Any
// number of compactors may run, but only one is active at a time.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"text/tabwriter"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/compactor"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/daemon"
	"github.com/netsy-io/netsy/pkg/server"
)

const description = `A compactor needs nothing but the bucket (--bucket, or the cluster file's), and some local
disk for the snapshot being built. It can be killed at any time.

   export NETSY_ENCRYPTION_KEY=master.key
   netsy-compactor --bucket s3://my-bucket/prod --once     # for timers and CronJobs
   netsy-compactor --bucket s3://my-bucket/prod            # a service
   netsy-compactor --bucket s3://my-bucket/prod --dry-run  # only print the plan

It follows the settings that the bucket records (netsyctl config show), and never keeps less
than their retention. Each pass writes a snapshot if one of the thresholds in the section
"snapshot" is reached, and frees objects that two intact snapshots supersede and no restore within
snapshot.restore_window needs. It also deletes expired pins. A service makes a pass each
--interval; it remembers which snapshots it has read, so it reads each one once. With
--once that memory is lost: two snapshots may be read in full in each pass that has
something to free.

With --backup-bucket, or backup.bucket in the cluster file, it also keeps a copy in that
second bucket. With --backup-only it does nothing else, and only reads the first. Its health
port is then 8082.

With --follow-etcd it keeps a continuous backup of an etcd, which it only reads, in a bucket
or prefix that is empty at first. A remote one needs a master key, or --allow-unencrypted.
It then makes a pass every five minutes, unless --interval is set, and its health port
has a status page. See docs/from-etcd/follow.md.

   netsy-compactor --bucket s3://my-bucket/etcd --encryption-key master.key --follow-etcd http://127.0.0.1:2379

Exit status of --once and --dry-run: 0 if the pass completed, even if there was nothing
to do or another compactor has or took the lock; 1 after any failure, even one that the
pass worked around, such as a corrupt snapshot, and in a bucket without a cluster. A service: 0 after SIGTERM
or Ctrl-C, 1 after a permanent failure. In any case 78 if a setting or the
cluster file is wrong.`

func main() {
	os.Exit(daemon.Main(daemon.Program{
		Settings:    config.CompactorProgram,
		Usage:       "turn the object log into snapshots and free superseded objects",
		Description: description,
		Flags: append(followFlags(),
			&cli.BoolFlag{Name: "once", Usage: "make one pass and exit"},
			&cli.DurationFlag{Name: "interval", EnvVars: []string{"NETSY_COMPACTOR_INTERVAL"}, Value: compactor.DefaultInterval, Usage: "time between the passes of a service; with --once, how often the timer runs it, so that status notices a missed run"},
			&cli.BoolFlag{Name: "backup-only", EnvVars: []string{"NETSY_BACKUP_ONLY"}, Usage: "only keep the copy in the second bucket; the cluster's bucket is only read"},
			&cli.BoolFlag{Name: "backup-report", EnvVars: []string{"NETSY_BACKUP_REPORT"}, Usage: "with --backup-only: still write backup.json to the cluster's bucket, so that status can show the lag"},
			&cli.BoolFlag{Name: "dry-run", Usage: "print what a pass would do, and change nothing"},
			flags.AnyCase(&cli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: "table", Usage: "output format of --once and --dry-run: table or json"}),
			&cli.StringFlag{Name: "dir", EnvVars: []string{"NETSY_COMPACTOR_DIR"}, Usage: "directory for the snapshot being built (default: the system's temporary directory)"},
		),
		Prepare:  useCopiersPort,
		Run:      run,
		Validate: validateFollowing,
		Check:    checkStart,
	}))
}

// useCopiersPort gives a copier a default health port of its own, because it may run beside a compactor.
func useCopiersPort(c *cli.Context) error {
	if !c.Bool("backup-only") || c.String("bind-health") != "" {
		return nil
	}
	return c.Set("bind-health", ":8082")
}

func run(c *cli.Context, o server.Options) error {
	if err := check(c); err != nil {
		return &server.Misconfigured{Err: err}
	}
	if c.IsSet("interval") {
		o.Interval = c.Duration("interval")
	}
	switch {
	case follows(c):
		f, err := following(c, o.Settings)
		if err != nil {
			return err
		}
		return server.RunFollower(c.Context, o, f)
	case c.Bool("backup-only") && c.Bool("once"):
		result, err := server.CopyOnce(c.Context, o, c.String("dir"), c.Bool("backup-report"))
		if err != nil {
			return err
		}
		return show(c, result, func(w io.Writer, r backup.Result) error {
			_, err := fmt.Fprintf(w, "the copy is at revision %d; %d bytes were copied\n", r.Revision, r.Bytes)
			return err
		})
	case c.Bool("backup-only"):
		return server.RunCopier(c.Context, o, c.String("dir"), c.Bool("backup-report"))
	case c.Bool("dry-run"):
		plan, err := server.PlanCompaction(c.Context, o)
		if err != nil {
			return err
		}
		return show(c, plan, printPlan)
	case c.Bool("once"):
		report, err := server.CompactOnce(c.Context, o, c.String("dir"))
		if report.Outcome == "" {
			return err
		}
		return errors.Join(err, show(c, report, func(w io.Writer, r compactor.Report) error {
			_, err := fmt.Fprintln(w, r)
			return err
		}))
	default:
		return server.RunCompactor(c.Context, o, c.Duration("interval"), c.String("dir"))
	}
}

func check(c *cli.Context) error {
	switch out := c.String("output"); {
	case c.Duration("interval") < time.Second:
		return fmt.Errorf("--interval must be at least 1s (got %v): each pass sends requests to object storage", c.Duration("interval"))
	case c.Bool("backup-only") && c.Bool("dry-run"):
		return errors.New("--backup-only has no --dry-run: netsyctl status --backup-bucket shows what the copy lacks")
	case out != "table" && out != "json":
		return fmt.Errorf("--output must be table or json (got %q)", out)
	}
	return nil
}

func show[T any](c *cli.Context, v T, table func(io.Writer, T) error) error {
	if c.String("output") == "json" {
		enc := json.NewEncoder(text.JSONWriter(c.App.Writer))
		enc.SetIndent("", "  ")
		return enc.Encode(v)
	}
	return table(text.LineWriter(c.App.Writer), v)
}

func printPlan(out io.Writer, p compactor.Plan) error {
	if p.NoCluster {
		_, err := fmt.Fprintln(out, "there is no cluster.json yet: nothing to do")
		return err
	}
	aligned := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	w := text.LineWriter(aligned)
	fmt.Fprintf(w, "snapshots\t%v\n", p.Snapshots)
	fmt.Fprintf(w, "beyond the newest\t%d revisions, %d bytes of chunks, %v old\n", p.Beyond.Records, p.Beyond.Size, p.Beyond.Age.Truncate(time.Second))
	if p.Write > 0 {
		fmt.Fprintf(w, "write\tsnapshot %d: %s\n", p.Write, p.Because)
	} else {
		fmt.Fprintf(w, "write\tno snapshot: no threshold is reached\n")
	}
	if len(p.Prove) > 0 {
		fmt.Fprintf(w, "read first\tsnapshots %v: nothing is freed unless they are intact\n", p.Prove)
	}
	fmt.Fprintf(w, "free\t%d objects, judged at %s by the store's clock\n", len(p.Steps), p.Now.UTC().Format(time.RFC3339))
	if len(p.Steps) > 0 {
		fmt.Fprintf(w, "\nSTEP\tOBJECT\tBYTES\n")
	}
	for _, s := range p.Steps {
		fmt.Fprintf(w, "%s\t%s\t%d\n", s.Action, s.Key, s.Size)
	}
	return aligned.Flush()
}
