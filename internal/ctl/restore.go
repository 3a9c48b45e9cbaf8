package ctl

import (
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

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/policy"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/ctl/target"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/internal/history/restore"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

func restoreCommand() *cli.Command {
	return &cli.Command{
		Name:  "restore",
		Usage: "create a new cluster from the history up to a revision or a time",
		Description: `Writes one snapshot into an empty bucket or prefix, where you can then start a new cluster. The source is
only read and its cluster can keep running, but the two clusters must never serve the same clients.

The result ends before the first record written after the given time. Timestamps come from the Primaries'
clocks; the command warns if they disagree with the object store's clock. Writes not yet in the bucket
are fetched from a node, or omitted with a warning if none is reachable. If the requested point is no
longer retained, the error lists the nearest available ones.

If the history contains Kubernetes keys, the new cluster's revisions jump far above any that clients have
seen, so kube-apiserver can keep running. For other clients that watch, pass --bump-revision.

A copy in a second bucket is restored to its end by default, with a revision jump. You can also pass a
file written by --out as --bucket. If the source is encrypted, the result is encrypted with the same
master keys.

  netsyctl restore --bucket s3://prod/netsy --at "10m ago" --dry-run
  netsyctl restore --bucket s3://prod/netsy --at before-upgrade --into s3://prod/netsy-2
  netsyctl restore --bucket s3://netsy/prod --at 4711 --into s3://netsy/prod-2`,
		Flags: slices.Concat(sourceFlags(), []cli.Flag{
			&cli.StringFlag{Name: "at", Usage: "the last `MOMENT` to keep: " + replay.MomentForms},
			toRevisionFlag(), olderFlag("to-time", "at"), olderFlag("to-pin", "at"),
		}, intoFlags(), jumpFlags(), tlsFlags(), []cli.Flag{
			&cli.BoolFlag{Name: "dry-run", Usage: "show where the result would end, and write nothing"},
			&cli.StringFlag{Name: "temp-dir", Usage: "directory for temporary files; needs room for a copy of the data (default: the system's)"},
			outputFlag(),
		}),
		Action: runRestore,
	}
}

// intoFlags returns the flags that select the destination of a restore or rescue.
func intoFlags() []cli.Flag {
	return append([]cli.Flag{
		&cli.StringFlag{Name: "into", Usage: "the `URL` of an empty bucket or prefix, or a directory"},
		&cli.StringFlag{Name: "into-config", Usage: "instead of --into: the cluster file of the new cluster, whose bucket or key prefix is empty"},
		&cli.StringFlag{Name: "out", Usage: "instead of --into: write the snapshot to this new `FILE`"},
		olderFlag("into-bucket", "into"), olderFlag("into-dir", "into"), olderFlag("into-file", "out"),
	}, newKeysFlags()...)
}

// restoreJob holds the state of a restore command.
type restoreJob struct {
	*progress
	source    objectstore.Store
	clusterID string // the source's id; if empty, it is read from cluster.json
	tail      replay.Tail
	target    restore.Target
	dir       string
	into      destination
	jump      jumpChoice
}

// destination is the bucket or file that receives the snapshot. In a dry run, neither is set.
type destination struct {
	bucket *clusterBucket
	flags  []string // select the bucket in another command
	file   string
	key    string // the master key in the new cluster's file
	keys   newKeys

	settings policy.Record // for a bucket; a file has none
}

type restoreResult struct {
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

	Settings  []string `json:"settings,omitempty"`  // the recorded settings that the new cluster inherits
	Encrypted string   `json:"encrypted,omitempty"` // describes the master keys; empty if unencrypted

	file  bool // the destination is a file
	later bool // the source has later revisions, even if Next isn't known
}

func runRestore(c *cli.Context) error {
	if err := noArgsAfterBump(c); err != nil {
		return err
	}
	r := restoreJob{progress: &progress{w: c.App.ErrWriter}, dir: c.String("temp-dir")}
	to, err := restoreTarget(c)
	if err != nil {
		return err
	}
	if r.jump, err = chosenJump(c); err != nil {
		return err
	}
	if r.into, err = restoreInto(c); err != nil {
		return err
	}
	if r.source, r.clusterID, err = openSource(c); err != nil {
		return err
	}
	warnIfUnproven(c, r.source)
	if r.into.keys, err = keysLike(c, r.source, r.into.key); err != nil {
		return err
	}
	r.tail = nodesTail(c, r.source, r.clusterID)
	warnIfFuture(c, to, r.source)
	if r.target, err = targetOf(c.Context, to, r.source); err != nil {
		return err
	}
	result, err := r.run(c.Context)
	if err != nil {
		return err
	}
	r.jump.warn(c, result.JumpedTo)
	completeAll(c, result.Warnings)
	if result.file && len(r.into.settings.Values) > 0 { // its command is for the new bucket
		result.Warnings = append(result.Warnings, settingsNotInFile(r.into.settings))
	}
	return show(c, result, result.table)
}

func restoreTarget(c *cli.Context) (replay.Moment, error) {
	m, given, err := givenMoment(c)
	if given || err != nil {
		return m, err
	}
	// By default a copy is restored in full, which is the usual choice after losing a region.
	if isCopy, err := sourceIsCopy(c); isCopy || err != nil {
		return m, err
	}
	return m, wrongUse("no restore point: give --at with a moment: %s", replay.MomentForms)
}

// targetOf resolves a moment. "now" is the end of the history, even if a Primary's clock is ahead of this machine's.
func targetOf(ctx context.Context, m replay.Moment, st objectstore.Store) (t restore.Target, err error) {
	if m == (replay.Moment{}) {
		return restore.Target{Time: time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC)}, nil
	}
	t.Revision, t.Time, err = m.Resolve(ctx, st)
	return t, err
}

// restoreInto opens the destination that the flags select.
func restoreInto(c *cli.Context) (p destination, err error) {
	flag, err := oneOf(c, "into", "into-config", "out", "into-bucket", "into-dir", "into-file")
	switch {
	case err != nil:
	case flag == "out" || flag == "into-file":
		p.file = c.String(flag)
		err = checkNewDataFile(p.file)
	case flag != "":
		p, err = openDestination(c, flag)
	case !c.Bool("dry-run"):
		err = wrongUse("no destination: give --into, --into-config or --out, or --dry-run for a preview")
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
func openDestination(c *cli.Context, flag string) (p destination, err error) {
	names := target.Names{Bucket: c.String(flag)}
	switch flag {
	case "into-config":
		names = target.Names{Config: c.String(flag)}
	case "into-dir": // the value is a directory even if it looks like a URL
		if names.Bucket, err = filepath.Abs(names.Bucket); err != nil {
			return p, err
		}
	}
	settings, err := target.Named(names).Settings()
	if err != nil {
		return p, err
	}
	// The rescue command is exempt from this check: it has no source bucket, and may write into the bucket of a lost
	// cluster.
	if source, err := chosen(c).Settings(); err == nil && c.Command.Name != "rescue" && inside(settings.Storage, source.Storage) {
		return p, wrongUse("%s is inside the cluster's own bucket and prefix, %s: choose a destination outside it", settings.Storage.URL(), source.Storage.URL())
	}
	st, err := target.OpenStore(c.Context, settings.Storage.Open(), toFill(c))
	selects := []string{"--config", names.Config}
	if names.Bucket != "" {
		selects = []string{"--bucket", settings.Storage.FullURL(names.Bucket)}
	}
	return destination{bucket: &clusterBucket{store: st}, flags: selects, key: settings.Encryption.Key}, err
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
	_, err := p.bucket.checkEmpty(ctx)
	return err
}

func (r *restoreJob) run(ctx context.Context) (result restoreResult, err error) {
	if err := r.into.empty(ctx); err != nil {
		return result, err
	}
	cluster, unknown := sourceCluster(ctx, r.source, r.clusterID)
	if errors.Is(unknown, registry.ErrNotFound) {
		unknown = nil // the source was imported but never started
	}
	marker, err := r.fromCopy(ctx)
	if err != nil {
		return result, err
	}
	doc, settingsErr := readSettings(ctx, r.source)
	if objectstore.Retryable(settingsErr) {
		return result, settingsErr
	} else if settingsErr == nil {
		r.into.settings = doc.Record
	}
	r.step("reading %s", r.source)
	d, made, err := restore.Make(ctx, restore.Options{
		Source: r.source, Tail: r.tail, Target: r.target, Dir: r.dir,
		Jump: r.jump.when, Past: r.jump.past.With(record.Pos{Epoch: cluster.Epoch, Revision: cluster.Loss.Until}),
		Progress: r.records, Reducing: r.building,
	})
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	result = restoreResult{Result: dryRun, Source: r.source.String(), Revision: made.Kept.Revision, Epoch: made.Kept.Epoch, Time: made.At.Time, Next: made.Next,
		file: r.into.file != "", Purged: made.Purged, Records: made.Records, Size: made.Size, Base: made.Base, Chunks: made.Chunks, later: made.Later}
	result.Encrypted = r.into.keys.String()
	if made.Jumped {
		result.JumpedTo = made.Last.Revision
	}
	switch atEnd := r.target.Revision == 0 && made.Next == nil && !made.FromNode; { // the log ends before the requested time
	case atEnd && marker != nil:
		result.Warnings = []string{missingFromCopy(marker, &result)}
	case atEnd && unknown != nil:
		result.Warnings = []string{"it is unknown whether the bucket has all acknowledged writes: " + unknown.Error()}
	case atEnd:
		result.Warnings = onNodesOnly(cluster, "restore")
	}
	result.Warnings = append(result.Warnings, made.Warnings...)
	switch paths := slices.Sorted(maps.Keys(r.into.settings.Values)); {
	case settingsErr != nil:
		result.Warnings = append(result.Warnings, "the new cluster gets the default settings: "+objectstore.Message(settingsErr))
	case !result.file:
		result.Settings = paths
	}
	if result.Into = r.into.String(); result.Into != "" {
		result.Result, result.Key = "restored", made.Key
	}
	return result, r.into.put(ctx, d, r.progress)
}

// String returns the destination's name, or "" in a dry run.
func (p destination) String() string {
	if p.bucket != nil {
		return p.bucket.store.String()
	}
	return p.file
}

// put writes a finished draft to the destination.
func (p destination) put(ctx context.Context, d *snapshot.Draft, progress *progress) error {
	info, into := d.Info(), p.bucket
	if p.file != "" {
		progress.step("writing %s, %s", p.file, text.Size(info.Size))
		_, err := p.keys.writeFile(ctx, p.file, d)
		return err
	}
	if into == nil {
		return nil
	}
	if err := objectstore.Probe(ctx, into.store); err != nil {
		return err
	}
	return into.fill(ctx, d, p.keys, p.settings, progress)
}

// records reports progress in reading a history.
func (p *progress) records(at restore.Progress) {
	switch {
	case at.From == "":
		p.at("chunks listed", at.OfChunks, 0)
	case at.Chunks > 0:
		p.at("chunks, from "+at.From, at.Chunks, at.OfChunks)
	default:
		p.at("records, from "+at.From, at.Records, 0)
	}
}

// building reports progress in building a snapshot.
func (p *progress) building(at snapshot.Progress) {
	p.at("records ("+at.Phase+")", at.Records, at.OfRecords)
}

// bytes reports progress in uploading a snapshot.
func (p *progress) bytes(at snapshot.Progress) { p.at("bytes ("+at.Phase+")", at.Bytes, at.OfBytes) }

// nextStep explains how to start a cluster from the snapshot with the given key.
func nextStep(key string, file, encrypted bool) string {
	switch {
	case file && encrypted:
		return fmt.Sprintf("to begin a cluster with it, put it into an empty bucket or prefix as %s, and the accompanying file that ends in %s as %s",
			key, keyringSuffix, keyring.Key)
	case file:
		return "to begin a cluster with it, put it alone into an empty bucket or prefix, as " + key
	case encrypted:
		return "start electors and nodes there, with the master key and with empty data directories"
	}
	return "start electors and nodes there, with empty data directories"
}

// checkNewDataFile returns an error if path exists, or if a keyring exists that would be mistaken for the new file's.
func checkNewDataFile(path string) error {
	for _, name := range []string{path, path + keyringSuffix} {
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
	d, err := fsutil.NewDraft(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer d.Discard()
	if _, err := content.WriteTo(d); err != nil {
		return err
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

func (r *restoreResult) table(w io.Writer) {
	row(w, "result", r.Result)
	row(w, "source", r.Source)
	if r.Into != "" {
		row(w, "into", r.Into)
	}
	row(w, "last revision", fmt.Sprintf("%d of epoch %d, stamped %s", r.Revision, r.Epoch, showTime(r.Time)))
	if r.Next != nil {
		row(w, "left out from", fmt.Sprintf("revision %d, stamped %s", r.Next.Revision, showTime(r.Next.Time)))
	} else if r.later {
		row(w, "left out from", fmt.Sprintf("revision %d", r.Revision+1))
	} else if len(r.Warnings) == 0 {
		row(w, "left out", "nothing")
	}
	if r.JumpedTo > 0 {
		row(w, "jump", showJump(r.JumpedTo))
	}
	row(w, "history from", fmt.Sprintf("revision %d", r.Purged+1))
	row(w, "snapshot", fmt.Sprintf("%d records, %s", r.Records, text.Size(r.Size)))
	if r.Encrypted != "" {
		row(w, "encrypted", r.Encrypted)
	}
	if len(r.Settings) > 0 {
		row(w, "settings", text.Plural(len(r.Settings), "value")+" inherited from the source: see netsyctl config show")
	}
	if r.Key != "" {
		row(w, "next", nextStep(r.Key, r.file, r.Encrypted != ""))
	}
	for _, text := range r.Warnings {
		row(w, "warning", text)
	}
}
