package etcdcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/ctl/internal/backupcmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/past"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/history/restore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Export declares netsyctl export etcd.
func Export() *command.Spec {
	return &command.Spec{
		Name:  "etcd",
		Usage: "write a cluster's contents as an etcd snapshot",
		Description: `Writes a file for etcd 3.5 to 3.7, and prints the command that restores it on each member. To return to
etcd, first stop all nodes, so that they upload their last writes. Clients can keep running: the commands
make etcd's revisions jump far above any that clients have seen, so they list again. See docs/from-etcd/cut-over.md
for the full procedure.

  netsyctl export etcd --out backup.db --bucket s3://prod/netsy`,
		Shared:   command.Cluster | command.Nodes | command.TempDir | command.Output,
		ReadOnly: true,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "out", Required: true, Usage: "the file to write; it must not exist"},
			&cli.StringFlag{Name: "initial-cluster", Usage: "for the printed commands: etcd's members, as `NAME=PEER_URL,...` (default: those that the bucket records)"},
			&cli.StringFlag{Name: "etcd-data-dir", Usage: "for the printed commands: the `DIRECTORY` of etcd's --data-dir"},
			&cli.BoolFlag{Name: "keep-revisions", Usage: "for the printed commands: don't jump, but continue right after the last revision, so that watches resume; all nodes must have stopped"},
			backupcmd.AboveRevisionFlag(),
			past.AtFlag(),
			backupcmd.AuthFlag(),
		},
		Run: runExportEtcd,
	}
}

func runExportEtcd(c *command.Call) (command.Result, error) {
	at, _, err := past.GivenMoment(c)
	if err != nil {
		return nil, err
	}
	members, err := parseInitialCluster(c.String("initial-cluster"))
	if err != nil {
		return nil, err
	}
	auth, err := backupcmd.ChosenAuth(c)
	if err != nil {
		return nil, err
	}
	jump, err := backupcmd.ChosenJump(c)
	if err != nil {
		return nil, err
	}
	b, err := c.OpenBucket()
	if err != nil {
		return nil, err
	}
	doc, err := b.ReadDocument(c.Context)
	switch retired, isRetired := errors.AsType[*registry.RetiredError](err); {
	case isRetired && at == (replay.Moment{}): // the end of its history is not the cluster's present
		return nil, fmt.Errorf("%w; to export this bucket's history all the same, give --at", err)
	case isRetired:
		doc, err = registry.DocumentOf(retired.Cluster, nil)
	}
	if err != nil {
		return nil, err
	}
	if err := backupcmd.CheckFollowedUsers(c.Context, b.Store, doc, auth); err != nil {
		return nil, err
	}
	if members == nil {
		members = recordedMembers(doc.Cutover)
	}
	ex := etcdExport{Bucket: b, Progress: c.Progress, Reader: past.In(c, b), dir: c.TempDir(), auth: auth, jump: jump.Jump}
	next := doc.Cluster.ReplacedBy()
	if next.IsZero() { // a copy has no cluster.json
		if next, err = backup.ReplacedBy(c.Context, b.Store); err != nil {
			return nil, err
		}
	}
	if ex.above, err = jump.From(doc.Cluster.Epoch, next); err != nil {
		return nil, err
	}
	ex.above.InFile = b.IsFile()
	if !ex.jump && at == (replay.Moment{}) {
		if err := ex.checkStopped(c.Context, doc.Cluster); err != nil {
			return nil, err
		}
	}
	target, err := past.TargetOf(c.Context, at, b.Store)
	if err != nil {
		return nil, err
	}
	past.AwaitTarget(c, b.Store, b.ClusterID, target)
	to, doubts, err := ex.revisionAt(c.Context, target)
	if err != nil {
		return nil, err
	}
	result, err := ex.run(c.Context, doc, c.String("out"), to)
	if err != nil {
		return nil, err
	}
	result.Warnings = append(result.Warnings, doubts...)
	result.Restore.Assumptions = restoreAssumptions(c, members)
	result.Restore.Commands = restoreCommands(&result, c.String("etcd-data-dir"), members)
	return &result, nil
}

// etcdExport holds the state of an export etcd command.
type etcdExport struct {
	*command.Bucket
	*past.Reader
	*command.Progress
	auth  restore.Auth
	dir   string
	jump  bool         // the printed commands make revisions jump
	above restore.Past // what the jump must exceed, besides the bucket's history
}

// checkStopped refuses --keep-revisions if clients may see later revisions than the bucket has. The last node that stops
// cleanly uploads all writes and ends mode quorum. Only a missing registration shows that it has stopped.
func (ex *etcdExport) checkStopped(ctx context.Context, cluster registry.Cluster) error {
	state := bucket.Inspect(ctx, ex.Store)
	switch kind := state.Kind(); {
	case state.Err() != nil:
		return state.Err()
	case kind != bucket.Cluster: // the original of a copy, a file or a followed bucket may have gone on
		return fmt.Errorf("%s has no cluster of its own, so clients may have seen later revisions than the file would have: "+
			"leave out --keep-revisions, or name the last revision that they have seen with --at", ex.Store)
	}
	nodes, unreadable, err := ex.Registry.NewNodeList().Refresh(ctx)
	if err != nil {
		return err
	}
	if len(nodes)+len(unreadable) > 0 || cluster.Durability.Mode == registry.ModeQuorum {
		return advice.Errorf("a node is still registered, or has not stopped cleanly, so clients may see later revisions than the file would have: "+
			"stop all nodes, and run %s for each that stays registered; or leave out --keep-revisions", advice.Netsyctl("cluster", "forget"))
	}
	return nil
}

// ExportResult is the output of export etcd.
type ExportResult struct {
	File      string          `json:"file"`
	Store     string          `json:"store"`
	Base      record.Revision `json:"base"` // revision of the base snapshot, or 0 if none
	LastWrite time.Time       `json:"last_write,omitzero"`
	Warnings  []string        `json:"warnings,omitempty"`
	Restore   EtcdRestore     `json:"restore"`
	etcdsnap.ExportSummary
}

// etcdQuota is the default of etcd's --quota-backend-bytes.
const etcdQuota int64 = 2 << 30

func (ex *etcdExport) run(ctx context.Context, doc registry.Document, out string, to record.Revision) (result ExportResult, err error) {
	cluster, followed := doc.Cluster, doc.Cutover.Follows()
	outdated := backupcmd.OutdatedWarnings(ctx, ex.Store, doc)
	d, read, err := ex.merge(ctx, to, ex.compaction(ctx, doc))
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	end, atEnd := d.Info().Last, to == 0 && !read.FromNode
	if err := past.CheckMayKeepRevisions(cluster, end); err != nil && atEnd && !ex.jump {
		return result, err
	}
	ex.Step("writing %s", out)
	result = ExportResult{File: out, Store: ex.Store.String(), Base: read.Base.Revision, Restore: EtcdRestore{followed: followed}}
	result.LastWrite = read.At.Time
	if ex.jump {
		target, err := restore.JumpTarget(ctx, ex.Store, ex.above.With(record.Pos{Revision: end.Revision}))
		if err != nil {
			return result, err
		}
		result.Restore.Bump = target - end.Revision
	}
	if result.ExportSummary, err = ex.write(ctx, out, d); err != nil {
		return result, err
	}
	if atEnd {
		result.Warnings = past.BeyondEnd(cluster, end)
	}
	result.Warnings = append(result.Warnings, outdated...)
	if cluster.Encrypted || encryption.Begun(ex.Store) {
		result.Warnings = append(result.Warnings, "the bucket is encrypted, but this file is not: it shows every key, value and password hash")
	}
	if result.Size > etcdQuota*3/4 {
		result.Warnings = append(result.Warnings, fmt.Sprintf("etcd refuses writes once its database reaches %s: "+
			"unless it has more room, start it with --quota-backend-bytes %d", text.Size(etcdQuota), 2*result.Size))
	}
	if n := result.Unreadable; n > 0 {
		result.Warnings = append(result.Warnings, fmt.Sprintf("%d records have a lease id that isn't Netsy's: they are written without a lease", n))
	}
	if n := result.Quotas; n > 0 {
		result.Warnings = append(result.Warnings, fmt.Sprintf("%d roles have a quota, which etcd doesn't enforce: the file keeps them for netsyctl import etcd", n))
	}
	return result, nil
}

// compaction returns the revision below which the file has no history, which counts against etcd's
// quota. A cluster has what its clients haven't compacted, as etcd would. A backup doesn't know that
// revision, and its printed commands mark all history as compacted anyway.
func (ex *etcdExport) compaction(ctx context.Context, doc registry.Document) record.Revision {
	switch {
	case doc.Kind == registry.KindCluster:
		return doc.Cluster.CompactionRevision
	case doc.Cutover.Followed.IsZero() && bucket.Inspect(ctx, ex.Store).Kind() == bucket.Seeded:
		return 0 // an import, with the history that etcd had
	}
	return snapshot.Everything
}

// revisionAt returns the last revision at a target, or 0 for the end of the history. Resolving a time takes an extra pass
// over the history.
func (ex *etcdExport) revisionAt(ctx context.Context, at replay.Target) (_ record.Revision, warnings []string, err error) {
	if at.Revision > 0 || at.Time.Equal(replay.EndOfTime) {
		return at.Revision, nil, nil
	}
	read, err := replay.Read(ctx, ex.Source, at, replay.Visitor{
		Reset:  func(replay.Base) error { return nil },
		Record: func(*record.Record) error { return nil },
	})
	return read.At.Revision, past.Warnings(read), err
}

// merge reads the history up to the given revision, dropping the versions below the compaction revision.
func (ex *etcdExport) merge(ctx context.Context, to, compaction record.Revision) (*snapshot.Draft, replay.Result, error) {
	b := snapshot.NewBuilder(snapshot.BuildOptions{Dir: ex.dir, Compaction: compaction, Strict: true, Progress: ex.Building})
	defer b.Close()
	access := restore.NewAccess(b)
	read, err := replay.Read(ctx, ex.Source, replay.Target{Revision: to}, replay.Visitor{
		Reset: func(base replay.Base) error {
			ex.Step("reading %s from snapshot %d on", ex.Store, base.Revision)
			return access.Begin(base)
		},
		Record: access.Add,
	})
	if err == nil && to > 0 {
		err = access.Settle(ctx, ex.Source, ex.auth)
	}
	if err != nil {
		return nil, read, err
	}
	d, err := b.Finish("export")
	return d, read, err
}

// write streams the draft's records into an etcd snapshot file at the given path.
func (ex *etcdExport) write(ctx context.Context, out string, d *snapshot.Draft) (s etcdsnap.ExportSummary, err error) {
	src, err := d.Open()
	if err != nil {
		return s, err
	}
	defer src.Close()
	return etcdsnap.Export(ctx, out, src, etcdsnap.ExportOptions{Progress: func(n, of int64) { ex.At("records", n, of) }})
}

func (r *ExportResult) Table(w io.Writer) {
	table.Row(w, "exported:", r.Store, "to", r.File)
	if !r.LastWrite.IsZero() {
		table.Row(w, "last write:", table.Time(r.LastWrite)+", "+text.Ago(time.Now(), r.LastWrite))
	}
	table.Row(w, "size:", text.Size(r.Size))
	table.Row(w, "keys:", table.Int(r.Keys))
	table.Row(w, "entries:", table.Int(r.Entries))
	table.Row(w, "leases:", table.Int(r.Leases))
	table.Row(w, "etcd's compaction revision:", table.Int(r.Compacted))
	table.Row(w, "last revision:", table.Int(r.ExportSummary.Revision))
	if r.Restore.Bump > 0 {
		table.Row(w, "jump:", backupcmd.ShowJump(r.ExportSummary.Revision+r.Restore.Bump))
	}
	table.Rows(w, "warning:", r.Warnings)
	r.Restore.write(w)
}
