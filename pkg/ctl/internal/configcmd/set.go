package configcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/compactor"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

func configChangeFlags() []cli.Flag {
	return []cli.Flag{&cli.BoolFlag{Name: "dry-run", Usage: "show the effect, and change nothing"}}
}

func setCommand() *command.Spec {
	return &command.Spec{
		Name:      "set",
		Usage:     "change settings of a cluster",
		ArgsUsage: "SETTING=VALUE...",
		Description: `Records the values in the bucket. Running processes follow quota_mb, compaction_… and
durability.heartbeat_delay within 20 s, and snapshot.… at the next pass. They take other settings at their
next start. A process whose own file or flag has the setting keeps its value, except that the longer
retention always applies.

If the change lengthens the retention, the command estimates what the bucket will store.
If it shortens the retention, the command says what will be deleted, and asks. It warns if
writes would be refused, slowed or put at risk, if users would be locked out, or if a process keeps
another value; on a terminal it then asks, too. Sizes and durations can have units: 8GiB, 30d, 2w.

  netsyctl config set --bucket s3://name/prefix snapshot.restore_window=30d snapshot.keep_daily=90
  netsyctl config set --bucket s3://name/prefix quota_mb 8GiB`,
		Shared:  command.Cluster | command.Nodes | command.Yes | command.Output,
		Flags:   configChangeFlags(),
		OwnArgs: true,
		Run:     runSet,
	}
}

func runSet(c *command.Call) (command.Result, error) {
	values, err := parseAssignments(c.Args)
	if err != nil {
		return nil, c.SeeHelp("%w", err)
	}
	return changeSettings(c, values)
}

func unsetCommand() *command.Spec {
	return &command.Spec{
		Name:      "unset",
		Usage:     "return settings of a cluster to their defaults",
		ArgsUsage: "SETTING...",
		Description: `Removes the values from the bucket, whether a command or a cluster file gave them. A value that is
still in the cluster files is recorded again. Otherwise it works like netsyctl config set.

  netsyctl config unset --bucket s3://name/prefix quota_mb`,
		Shared:  command.Cluster | command.Nodes | command.Yes | command.Output,
		Flags:   configChangeFlags(),
		OwnArgs: true,
		Run:     runUnset,
	}
}

func runUnset(c *command.Call) (command.Result, error) {
	values := map[string]settings.Value{}
	for _, path := range c.Args {
		if err := config.CheckShared(path); err != nil {
			return nil, command.WrongUse("%w", err)
		}
		values[path] = settings.Value{}
	}
	if len(values) == 0 {
		return nil, c.SeeHelp("name a setting")
	}
	return changeSettings(c, values)
}

// parseAssignments parses arguments of the form SETTING=VALUE, or SETTING VALUE.
func parseAssignments(args []string) (map[string]settings.Value, error) {
	values := map[string]settings.Value{}
	for len(args) > 0 || len(values) == 0 {
		if len(args) == 0 {
			return nil, errors.New("name a setting and its value, such as quota_mb=8192")
		}
		path, value, joined := strings.Cut(args[0], "=")
		if err := config.CheckShared(path); err != nil {
			return nil, err
		}
		if args = args[1:]; !joined && len(args) == 0 {
			return nil, fmt.Errorf("%s has no value: write %s=VALUE", path, path)
		} else if !joined {
			value, args = args[0], args[1:]
		}
		if _, twice := values[path]; twice {
			return nil, fmt.Errorf("%s is given twice", path)
		}
		var c config.Cluster
		if err := c.Set(path, flags.Clean(value)); err != nil {
			return nil, err
		}
		values[path] = settings.Value{Value: c.Get(path), From: settings.Command}
	}
	return values, nil
}

// withValues returns the record of doc after a command has changed it, and the files of the
// running processes have filled in what it removed.
func withValues(doc *settings.Document, values map[string]settings.Value) settings.Record {
	r := doc.Record
	for path, v := range values {
		r.Put(path, v)
	}
	running := slices.DeleteFunc(slices.Clone(doc.Processes), func(p settings.Process) bool { return p.Scheduled })
	settled := settings.Settle(r, running, false)
	for path := range values {
		r.Put(path, settled.Values[path])
	}
	return r
}

// clusterOf returns the settings of a process that has none of its own.
func clusterOf(r settings.Record) *config.Cluster {
	c := config.BucketDefaults()
	for path, v := range r.Values {
		_ = c.Set(path, v.Value) // a later version may have recorded a setting that this one lacks
	}
	return c
}

type settingsChange struct {
	Result string `json:"result"` // "dry run" or "done"
	*ShownSettings
	Deletes []string `json:"deletes,omitempty"` // the history that the change gives up
	Stores  string   `json:"stores,omitempty"`  // what a longer retention will keep
}

func changeSettings(c *command.Call, values map[string]settings.Value) (command.Result, error) {
	b, err := c.OpenBucket()
	if err != nil {
		return nil, err
	}
	if bucket.Inspect(c.Context, b.Store).Kind() != bucket.Seeded { // a restored cluster can be prepared before its start
		if _, err := b.ReadClusterOrFollowed(c.Context); err != nil {
			return nil, err
		}
	}
	doc, err := command.ReadSettings(c.Context, b.Store)
	if err != nil {
		return nil, err
	}
	facts, err := readFacts(c, b, doc)
	if err != nil {
		return nil, err
	}
	facts.dropStoppedFiles(doc, values)
	before, after := doc.Record, withValues(doc, values)
	if conflicts := clusterOf(after).Conflicts(); len(conflicts) > 0 {
		return nil, command.WrongUse("%s; nothing was changed", conflicts[0].Message)
	}
	change := settingsChange{Result: command.DryRun}
	if change.Deletes, err = historyGivenUp(c.Context, b, before, after); err != nil {
		return nil, err
	}
	change.Stores = historyAdded(c.Context, b, before, after)
	warnings := facts.warnings(before, after, values)
	for _, line := range warnings {
		fmt.Fprintln(c.Stderr, "warning:", line)
	}
	doc.Record = after
	if !c.Bool("dry-run") {
		if err := change.confirm(c, b.ClusterID, len(warnings) > 0); err != nil {
			return nil, err
		}
		doc, err = recordSettings(c.Context, b, before, after, func(d *settings.Document) { facts.dropStoppedFiles(d, values) })
		if err != nil {
			return nil, err
		}
		change.Result = "done"
	}
	if change.ShownSettings, err = showSettings(c.Context, b, doc, slices.Sorted(maps.Keys(values))); err != nil {
		return nil, err
	}
	if !c.IsTable() {
		change.Warnings = append(change.Warnings, warnings...)
	}
	return &change, nil
}

// confirm asks before history is given up. After a mere warning it asks only a person, so that
// scripts continue.
func (s *settingsChange) confirm(c *command.Call, clusterID string, warned bool) error {
	attended := command.IsTerminal(c.Stdin) && command.IsTerminal(c.Stdout) && command.IsTerminal(os.Stderr)
	mustAsk := len(s.Deletes) > 0 || (warned && attended)
	if !mustAsk {
		return nil
	}
	for _, line := range s.Deletes {
		fmt.Fprintln(c.Stderr, line)
	}
	return c.Confirm(clusterID)
}

// recordSettings replaces the recorded values, unless they are no longer those that the operator saw.
func recordSettings(ctx context.Context, b *command.Bucket, before, after settings.Record, also func(*settings.Document)) (doc *settings.Document, err error) {
	err = retry.Request(ctx, func() error {
		doc, err = settings.Update(ctx, b.Store, func(doc *settings.Document) error {
			if !maps.Equal(doc.Values, before.Values) && !maps.Equal(doc.Values, after.Values) {
				return errors.New("the cluster's settings have changed meanwhile; nothing was done: run the command again")
			}
			doc.Seq, doc.Values = max(doc.Seq, after.Seq), after.Values
			also(doc)
			return nil
		})
		return err
	})
	return doc, err
}

// historyGivenUp describes what the cluster keeps under the first record, but not under the second.
func historyGivenUp(ctx context.Context, b *command.Bucket, before, after settings.Record) (lines []string, err error) {
	for _, path := range config.SharedFields() {
		if from, to := settings.Of(before, path), settings.Of(after, path); settings.Shortens(path, from, to) {
			lines = append(lines, fmt.Sprintf("This shortens %s from %s to %s.", path, withDays(from), withDays(to)))
		}
	}
	if len(lines) > 0 {
		o := compactor.Options{Store: b.Store, ClusterID: b.ClusterID}.WithRules(clusterOf(after).Snapshot)
		outlook, err := compactor.New(o).Outlook(ctx, time.Now())
		if err != nil {
			return nil, err
		}
		lines = append(lines, describeOutlook(outlook))
	}
	was, will := clusterOf(before), clusterOf(after)
	if will.CompactsEvery() > 0 && (was.CompactsEvery() == 0 || will.CompactionWindow() < was.CompactionWindow()) {
		lines = append(lines, fmt.Sprintf("The nodes will compact revisions older than %s, so clients can no longer read or watch them. "+
			"Undo and restore are not affected.", text.Age(will.CompactionWindow())))
	}
	return lines, nil
}

func describeOutlook(o compactor.Outlook) string {
	var parts []string
	if n := len(o.Snapshots); n > 0 {
		var size int64
		for _, s := range o.Snapshots {
			size += s.Size
		}
		parts = append(parts, fmt.Sprintf("%s (%s)", text.Plural(n, "snapshot"), text.Size(size)))
	}
	if o.ChunksUpTo > 0 {
		parts = append(parts, fmt.Sprintf("the log up to revision %d", o.ChunksUpTo))
	}
	if len(parts) == 0 {
		return "Nothing is old enough yet, but history will be deleted sooner, also in a second bucket."
	}
	return fmt.Sprintf("The compactor will delete %s, also in a second bucket. Undo and restore can't reach that history afterwards; "+
		"netsyctl pin add keeps a moment of it.", strings.Join(parts, " and "))
}

func (s *settingsChange) Table(w io.Writer) {
	s.ShownSettings.Table(w)
	if s.Stores != "" {
		for line := range strings.Lines("\n" + s.Stores + "\n") {
			fmt.Fprint(w, line)
		}
	}
	if s.Result == command.DryRun {
		fmt.Fprintln(w)
		for _, line := range s.Deletes {
			fmt.Fprintln(w, line)
		}
		fmt.Fprintln(w, "Nothing was changed: dry run.")
	}
}
