package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/past"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/ctl/internal/target"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/history/restore"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Restore declares netsyctl restore.
func Restore() *command.Spec {
	return &command.Spec{
		Name:  "restore",
		Usage: "create a new cluster from the history up to a revision or a time",
		Description: `Writes one snapshot into an empty bucket or prefix, where you can then start a new cluster. The source is
only read and its cluster can keep running, but the two clusters must never serve the same clients.

To replace the cluster, run this with --prepare, put the new bucket into the machines' settings, and run it
with --retire-source. That ends the old cluster for good, and leaves its history readable. The nodes exit, set
their data aside as they restart, and serve the restored state. If the command is interrupted, run it again.

The result ends before the first record written after the given time. Timestamps come from the Primaries'
clocks; the command warns if they disagree with the object store's clock. Writes not yet in the bucket
are fetched from a node, or else waited for. If the requested point is no longer retained, the error lists
the nearest available ones. If it grants access that was revoked later, you must choose with --auth.

The new cluster's revisions jump far above any that clients have seen, so clients that watch can keep
running, and list again. --keep-revisions keeps the revisions and the history instead. A source that
a restore has retired needs --above-revision, because it doesn't know its successors' revisions.

A copy in a second bucket is restored to its end by default. You can also pass a file written by --out as
--bucket. If the source is encrypted, the result is encrypted with the same master keys.

  netsyctl restore --bucket s3://prod/netsy --at "10m ago" --dry-run
  netsyctl restore --bucket s3://prod/netsy --at before-upgrade --into s3://prod/netsy-2 --retire-source
  netsyctl restore --bucket s3://netsy/prod --at 4711 --into s3://netsy/prod-2`,
		Shared: command.Cluster | command.Nodes | command.TempDir | command.Yes | command.Output,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "at", Usage: "the last `MOMENT` to keep: " + replay.MomentForms},
		}, intoFlags(), JumpFlags(), []cli.Flag{
			AuthFlag(),
			&cli.BoolFlag{Name: "prepare", Usage: "try --retire-source without retiring, and make nodes that restart in the new bucket wait for it"},
			&cli.BoolFlag{Name: "retire-source", Usage: "stop the source's cluster for good, before the new one can serve"},
			&cli.BoolFlag{Name: "dry-run", Usage: "show where the result would end, and write nothing"},
		}),
		OwnArgs: true,
		Run:     WithEndpointNote(runRestore),
	}
}

// intoFlags returns the flags that select the destination of a restore or rescue.
func intoFlags() []cli.Flag {
	return append([]cli.Flag{
		&cli.StringFlag{Name: "into", Usage: "the `URL` of an empty bucket or prefix, or a directory"},
		&cli.StringFlag{Name: "into-config", Usage: "instead of --into: the cluster file of the new cluster, whose bucket or key prefix is empty"},
		&cli.StringFlag{Name: "out", Usage: "instead of --into: write the snapshot to this new `FILE`"},
	}, newKeysFlags()...)
}

// restoreJob holds the state of a restore command.
type restoreJob struct {
	*command.Progress
	source    objectstore.Store
	clusterID string // the source's id
	tail      replay.Tail
	target    restore.Target
	dir       string
	into      destination
	jump      JumpChoice
	auth      restore.Auth

	// confirm asks whether to retire the source. It is nil if the source stays.
	confirm func(notice ...string) error
	prepare bool // stop before the question, and only announce the restore in the destination
}

// destination is the bucket or file that receives the snapshot. In a dry run, neither is set.
type destination struct {
	bucket *newbucket.Bucket
	flags  []string // select the bucket in another command
	file   string
	key    string // the master key in the new cluster's file
	keys   newbucket.Keys

	settings settings.Record // for a bucket; a file has none
	readBack snapshot.ReadBack
}

// RestoreResult is the output of restore.
type RestoreResult struct {
	Result   string          `json:"result"`
	Source   string          `json:"source"`
	Into     string          `json:"into,omitempty"`
	Key      string          `json:"key,omitempty"` // the snapshot's object key, even if it was written to a file
	Revision record.Revision `json:"revision"`
	Epoch    record.Epoch    `json:"epoch"`
	Time     time.Time       `json:"time"`           // timestamp of the last record
	Next     *restore.Point  `json:"next,omitempty"` // the first record that is left out
	Purged   record.Revision `json:"purged_revision"`
	Records  int64           `json:"records"`
	Size     int64           `json:"size"`
	Base     record.Revision `json:"base"` // revision of the base snapshot, or 0 if none
	Chunks   int             `json:"chunks_read"`
	JumpedTo record.Revision `json:"jumped_to,omitempty"` // the revision at which the new cluster continues; zero if revisions don't jump
	Warnings []string        `json:"warnings,omitempty"`

	SourceRetired bool     `json:"source_retired,omitempty"`
	OldNodes      []string `json:"old_nodes,omitempty"` // the source's nodes that don't come back by themselves

	Settings  []string `json:"settings,omitempty"`  // the recorded settings that the new cluster inherits
	Encrypted string   `json:"encrypted,omitempty"` // describes the master keys; empty if unencrypted

	file  bool // the destination is a file
	later bool // the source has later revisions, even if Next isn't known
}

func runRestore(c *command.Call) (command.Result, error) {
	if len(c.Args) > 0 && !c.Bool("bump-revision") {
		return nil, c.SeeHelp("want no arguments, got %q: restore reads a bucket. For a file of etcdctl snapshot save, "+
			"use netsyctl import etcd --snapshot FILE, or netsyctl import keys FILE for single objects", c.Arg())
	}
	if err := NoArgsAfterBump(c); err != nil {
		return nil, err
	}
	r := restoreJob{Progress: c.Progress, dir: c.TempDir()}
	to, err := restoreTarget(c)
	if err != nil {
		return nil, err
	}
	if r.jump, err = ChosenJump(c); err != nil {
		return nil, err
	}
	if r.auth, err = ChosenAuth(c); err != nil {
		return nil, err
	}
	replaces, err := replacesSource(c)
	if err != nil {
		return nil, err
	}
	source, _ := c.Target.Settings() // OpenBucket reports an error below
	if r.into, err = restoreInto(c, source); err != nil {
		return nil, err
	}
	b, err := c.OpenBucket()
	if err != nil {
		return nil, err
	}
	r.source, r.clusterID, r.jump.Past.InFile = b.Store, b.ClusterID, b.IsFile()
	if r.prepare = c.Bool("prepare"); replaces {
		r.confirm = func(notice ...string) error { return c.Confirm(b.ClusterID, notice...) }
	}
	past.WarnIfUnproven(c, r.source)
	if r.into.keys, err = keysLike(c, r.source, r.into.key); err != nil {
		return nil, err
	}
	past.WarnIfFuture(c, to, r.source)
	if r.target, err = past.TargetOf(c.Context, to, r.source); err != nil {
		return nil, err
	}
	past.AwaitTarget(c, r.source, r.clusterID, r.target)
	r.tail = past.NodesTail(c, r.source, r.clusterID)
	result, err := r.run(c.Context)
	if err != nil {
		return nil, err
	}
	if result.file && len(r.into.settings.Values) > 0 {
		result.Warnings = append(result.Warnings, settingsNotInFile(r.into.settings))
	}
	return &result, nil
}

func restoreTarget(c *command.Call) (replay.Moment, error) {
	m, given, err := past.GivenMoment(c)
	if given || err != nil {
		return m, err
	}
	// By default a copy is restored in full, which is the usual choice after losing a region.
	if isCopy, err := sourceIsCopy(c); isCopy || err != nil {
		return m, err
	}
	return m, command.WrongUse("no restore point: give --at with a moment: %s", replay.MomentForms)
}

// restoreInto opens the destination that the flags select. It must be outside the source, unless
// that is nil.
func restoreInto(c *command.Call, source *config.Cluster) (p destination, err error) {
	flag, err := c.OneOf("into", "into-config", "out")
	switch {
	case err != nil:
	case flag == "out":
		p.file = c.String(flag)
		err = checkNewDataFile(p.file)
	case flag != "":
		p, err = openDestination(c, flag, source)
	case !c.Bool("dry-run"):
		err = command.WrongUse("no destination: give --into, --into-config or --out, or --dry-run for a preview")
	}
	if err != nil {
		return p, err
	}
	if c.Bool("dry-run") { // only check that the destination is empty
		return destination{key: p.key}, p.empty(c.Context)
	}
	return p, nil
}

// openDestination opens the bucket given by flag, which is one of intoFlags.
func openDestination(c *command.Call, flag string, source *config.Cluster) (p destination, err error) {
	names := target.Names{Bucket: c.String(flag)}
	if flag == "into-config" {
		names = target.Names{Config: c.String(flag)}
	}
	settings, err := target.Named(names).Settings()
	if err != nil {
		return p, err
	}
	if source != nil && inside(settings.Storage, source.Storage) {
		return p, command.WrongUse("%s is inside the cluster's own bucket and prefix, %s: choose a destination outside it", settings.Storage.URL(), source.Storage.URL())
	}
	if source != nil && settings.Storage.Endpoint == source.Storage.Endpoint && settings.Storage.URL() == source.Storage.URL() {
		return p, command.WrongUse("%s is both the source and the destination: name the old bucket with --bucket, and an empty one as the destination",
			source.Storage.URL())
	}
	st, err := target.OpenStore(c.Context, settings.Storage.Open(), c.ToFill())
	selects := []string{"--config", names.Config}
	if names.Bucket != "" {
		selects = []string{"--bucket", settings.Storage.FullURL(names.Bucket)}
	}
	return destination{bucket: &newbucket.Bucket{Store: st, FindLive: target.FindLive}, flags: selects, key: settings.Encryption.Key}, err
}

// inside reports whether inner is nested under outer's bucket and prefix.
func inside(inner, outer config.Storage) bool {
	return inner.Endpoint == outer.Endpoint && strings.HasPrefix(inner.URL(), outer.URL()+"/")
}

// empty returns an error if the destination bucket is not empty.
func (p destination) empty(ctx context.Context) error {
	if p.bucket == nil {
		return nil
	}
	_, err := p.bucket.CheckEmpty(ctx)
	return err
}

func (r *restoreJob) run(ctx context.Context) (result RestoreResult, err error) {
	found, unknown := registry.DocumentOf(command.SourceCluster(ctx, r.source, r.clusterID))
	if copied, lost, _ := etcdfollower.ReadDocument(ctx, r.source); lost {
		found, unknown = copied, nil
	}
	cluster := found.Cluster
	if err := CheckFollowedUsers(ctx, r.source, found, r.auth); err != nil {
		return result, err
	}
	outdated := OutdatedWarnings(ctx, r.source, found)
	marker, err := backup.ReadMarker(ctx, r.source)
	if err != nil {
		return result, err
	}
	doc, settingsErr := command.ReadSettings(ctx, r.source)
	if objectstore.Retryable(settingsErr) {
		return result, settingsErr
	} else if settingsErr == nil {
		r.into.settings = doc.Record
	}
	above := r.jump.Past.With(record.Pos{Epoch: cluster.Epoch})
	switch {
	case marker != nil:
		above, outdated, err = r.aboveCopy(ctx)
	case r.confirm == nil: // with --retire-source, a retired source allows only the restore that has retired it
		above, err = r.jump.From(cluster.Epoch, cluster.ReplacedBy())
	}
	if err != nil {
		return result, err
	}
	built, err := r.build(ctx, restore.Options{
		Source: r.source, Tail: r.tail, Target: r.target, Dir: r.dir, Auth: r.auth,
		Jump: r.jump.Jump, Past: above,
		Progress: r.Records, Reducing: r.Building,
	})
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, built.draft.Close()) }()
	made := built.Result
	result = RestoreResult{Result: command.DryRun, Source: r.source.String(), Revision: made.Kept.Revision, Epoch: made.Kept.Epoch, Time: made.At.Time, Next: made.Next,
		file: r.into.file != "", Purged: made.Purged, Records: made.Records, Size: made.Size, Base: made.Base, Chunks: made.Chunks, later: made.Later}
	result.Encrypted = r.into.keys.String()
	if r.jump.Jump {
		result.JumpedTo = made.Last.Revision
	}
	switch atEnd := r.target.Revision == 0 && made.Next == nil && !made.FromNode; { // the log ends before the requested time
	case atEnd && marker != nil:
		result.Warnings = []string{missingFromCopy(marker, &result)}
	case atEnd && unknown != nil:
		result.Warnings = []string{"it is unknown whether the bucket has all acknowledged writes: " + unknown.Error()}
	case atEnd:
		result.Warnings = past.BeyondEnd(cluster, made.Kept)
		if err := past.CheckMayKeepRevisions(cluster, made.Kept); err != nil && !r.jump.Jump {
			return result, err
		}
	}
	result.Warnings = slices.Concat(result.Warnings, made.Warnings, outdated)
	paths := slices.Sorted(maps.Keys(r.into.settings.Values))
	switch {
	case settingsErr != nil:
		result.Warnings = append(result.Warnings, "the new cluster gets the default settings: "+objectstore.Message(settingsErr))
	case !result.file:
		result.Settings = paths
	}
	switch result.Into = r.into.String(); {
	case r.prepare:
		result.Result = prepared
	case result.Into != "":
		result.Result, result.Key = "restored", made.Key
	}
	r.into.readBack = snapshot.CompareBytes // the source stays, and the elector decodes the result
	result.SourceRetired, result.OldNodes = r.confirm != nil && !r.prepare, built.oldNodes
	return result, built.put()
}

// builtSnapshot is a restore that has changed nothing yet.
type builtSnapshot struct {
	restore.Result
	draft *snapshot.Draft // the caller must close it
	put   func() error    // completes the restore

	oldNodes []string // see replace.Replacement
}

func (r *restoreJob) build(ctx context.Context, o restore.Options) (builtSnapshot, error) {
	if r.confirm != nil {
		return r.buildReplacement(ctx, o)
	}
	if err := r.into.empty(ctx); err != nil {
		return builtSnapshot{}, err
	}
	r.Step("reading %s", r.source)
	d, made, err := restore.Make(ctx, o)
	return builtSnapshot{Result: made, draft: d, put: func() error { return r.into.put(ctx, d, r.Progress) }}, err
}

// String returns the destination's name, or "" in a dry run.
func (p destination) String() string {
	if p.bucket != nil {
		return p.bucket.Store.String()
	}
	return p.file
}

// put writes a finished draft to the destination.
func (p destination) put(ctx context.Context, d *snapshot.Draft, progress *command.Progress) error {
	info, into := d.Info(), p.bucket
	if p.file != "" {
		progress.Step("writing %s, %s", p.file, text.Size(info.Size))
		_, err := writeDraft(ctx, p.file, d, p.keys)
		return err
	}
	if into == nil {
		return nil
	}
	if err := objectstore.Qualify(ctx, into.Store); err != nil {
		return err
	}
	return into.Fill(ctx, d, p.fillOptions(), progress)
}

func (p destination) fillOptions() newbucket.FillOptions {
	return newbucket.FillOptions{Keys: p.keys, Settings: p.settings, ReadBack: p.readBack}
}

// nextStep explains how to start a cluster from the snapshot with the given key.
func nextStep(key string, file, encrypted bool) string {
	switch {
	case file && encrypted:
		return fmt.Sprintf("to begin a cluster with it, put it into an empty bucket or prefix as %s, and the accompanying file that ends in %s as %s",
			key, target.KeyringSuffix, keyring.Key)
	case file:
		return "to begin a cluster with it, put it alone into an empty bucket or prefix, as " + key
	case encrypted:
		return "start electors and nodes there, with the master key and with their old data directories moved aside"
	}
	return "start electors and nodes there, with their old data directories moved aside"
}

// checkNewDataFile returns an error if path exists, or if a keyring exists that would be mistaken for the new file's.
func checkNewDataFile(path string) error {
	for _, name := range []string{path, path + target.KeyringSuffix} {
		if _, err := os.Lstat(name); err == nil {
			return fmt.Errorf("%s already exists: name a new file", name)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// writeNew creates a file atomically.
func writeNew(path string, content io.WriterTo) error {
	d, err := fsutil.NewUnnamedDraft(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer d.Discard()
	if _, err := content.WriteTo(d); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return d.Create(path)
}

func isDir(dir string) error {
	fi, err := os.Stat(dir)
	switch {
	case err != nil:
		return err
	case !fi.IsDir():
		return fmt.Errorf("%s is not a directory", dir)
	}
	return nil
}

func (r *RestoreResult) Table(w io.Writer) {
	table.Row(w, "result", r.Result)
	if r.SourceRetired {
		table.Row(w, "source", r.Source+", now retired")
	} else {
		table.Row(w, "source", r.Source)
	}
	table.Optional(w, "into", r.Into)
	table.Row(w, "last revision", fmt.Sprintf("%d of epoch %d, stamped %s", r.Revision, r.Epoch, table.Time(r.Time)))
	if r.Next != nil {
		table.Row(w, "left out from", fmt.Sprintf("revision %d, stamped %s", r.Next.Revision, table.Time(r.Next.Time)))
	} else if r.later {
		table.Row(w, "left out from", fmt.Sprintf("revision %d", r.Revision+1))
	} else if r.SourceRetired { // it took writes until it was retired
		table.Row(w, "left out", "any write since this command began")
	} else if len(r.Warnings) == 0 {
		table.Row(w, "left out", "nothing")
	}
	if r.JumpedTo > 0 {
		table.Row(w, "jump", ShowJump(r.JumpedTo))
	}
	table.Row(w, "history from", fmt.Sprintf("revision %d", r.Purged+1))
	table.Row(w, "snapshot", fmt.Sprintf("%d records, %s", r.Records, text.Size(r.Size)))
	table.Row(w, "encrypted", cmp.Or(r.Encrypted, "no"))
	if len(r.Settings) > 0 {
		table.Row(w, "settings", text.Plural(len(r.Settings), "value")+" inherited from the source: see "+
			advice.Netsyctl("config", "show").String())
	}
	switch {
	case r.Result == prepared && len(r.OldNodes) > 0:
		table.Row(w, "next", "run this with --retire-source instead of --prepare. "+stepsForOldNodes(r.OldNodes))
	case r.Result == prepared:
		table.Row(w, "next", "put the new bucket into the machines' settings, and run this with --retire-source instead of --prepare")
	case r.SourceRetired && len(r.OldNodes) > 0:
		table.Row(w, "next", nextStep(r.Key, r.file, r.Encrypted != "")+": "+strings.Join(r.OldNodes, ", ")+" won't do that unaided")
	case r.SourceRetired:
		table.Row(w, "next", "nodes that restart on the new bucket set their old data aside by themselves, as replaced-* in their data directories")
	case r.Key != "":
		table.Row(w, "next", nextStep(r.Key, r.file, r.Encrypted != ""))
	}
	table.Rows(w, "warning", r.Warnings)
}
