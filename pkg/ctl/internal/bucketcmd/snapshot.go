package bucketcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/past"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

func snapshotCommand() *command.Spec {
	return &command.Spec{
		Name:  "snapshot",
		Usage: "list, create and verify snapshots",
		Description: `The compactor creates snapshots automatically. Nodes start from the newest one.

  netsyctl bucket snapshot list --bucket s3://prod/netsy
  netsyctl bucket snapshot verify --bucket s3://prod/netsy --all`,
		Subcommands: []*command.Spec{snapshotListCommand(), snapshotCreateCommand(), snapshotVerifyCommand()},
	}
}

// snapshotRow describes one snapshot in the output of bucket snapshot list.
type snapshotRow struct {
	Key      string          `json:"key"`
	Revision record.Revision `json:"revision"`
	Epoch    record.Epoch    `json:"epoch"`
	Purged   record.Revision `json:"purged_revision"`
	Records  int64           `json:"records"`
	Size     int64           `json:"size"`
	Written  time.Time       `json:"written_at"`        // by the store's clock
	DataKey  datafile.KeyID  `json:"data_key,omitzero"` // zero if unencrypted
	Problem  string          `json:"problem,omitempty"`
}

// SnapshotsOutput is the output of bucket snapshot list and verify.
type SnapshotsOutput struct {
	Store     string        `json:"store"`
	Snapshots []snapshotRow `json:"snapshots"`
	now       time.Time
}

func snapshotListCommand() *command.Spec {
	return &command.Spec{
		Name:  "list",
		Usage: "list the snapshots",
		Description: `Fails if a header is damaged.

  netsyctl bucket snapshot list --bucket s3://prod/netsy`,
		Shared:   command.Cluster | command.Output,
		ReadOnly: true,
		IsCheck:  true,
		Run:      command.InBucket(runSnapshotList),
	}
}

func runSnapshotList(c *command.Call, b *command.Bucket) (command.Result, error) {
	list, err := listSnapshots(c.Context, b.Store)
	if err != nil {
		return nil, err
	}
	return list, list.verdict()
}

func listSnapshots(ctx context.Context, st objectstore.Store) (*SnapshotsOutput, error) {
	snapshots := snapshot.New(st, snapshot.Options{})
	all, err := snapshots.List(ctx)
	if err != nil {
		return nil, err
	}
	notes, err := bucket.ListAges(ctx, st)
	if err != nil {
		return nil, err
	}
	out := &SnapshotsOutput{Store: st.String(), Snapshots: []snapshotRow{}, now: time.Now()}
	for _, l := range all {
		l.Modified = notes.Stored(objectlog.SnapshotKey(l.Revision), l.Modified)
		s := snapshotRow{Key: objectlog.SnapshotKey(l.Revision), Revision: l.Revision, Size: l.Size, Written: l.Modified}
		h, err := snapshots.Header(ctx, l.Revision)
		if errors.Is(err, datafile.ErrKey) { // without the key, the header can still be read, but it can't be authenticated
			h, err = objectlog.ReadHeader(ctx, st, s.Key)
		}
		switch {
		case errors.Is(err, objectstore.ErrNotFound):
			continue // the snapshot was deleted after it was listed
		case errors.Is(err, objectstore.ErrUnavailable), errors.Is(err, objectstore.ErrPermanent), ctx.Err() != nil:
			return nil, err
		case err != nil:
			s.Problem = err.Error()
		default:
			s.Epoch, s.Purged, s.Records, s.DataKey = h.Epoch, h.Purged, h.RecordsCount, h.KeyID
		}
		out.Snapshots = append(out.Snapshots, s)
	}
	return out, nil
}

// verdict returns an error if any snapshot is damaged.
func (l *SnapshotsOutput) verdict() error {
	bad := 0
	for _, s := range l.Snapshots {
		if s.Problem != "" {
			bad++
		}
	}
	if bad > 0 {
		return advice.Errorf("%s: %s damaged; see %s",
			l.Store, text.Plural(bad, "snapshot"), advice.Netsyctl("bucket", "verify"))
	}
	return nil
}

func (l *SnapshotsOutput) Table(w io.Writer) {
	table.Row(w, "REVISION", "EPOCH", "HISTORY FROM", "RECORDS", "SIZE", "AGE", "KEY")
	for _, s := range l.Snapshots {
		age := l.now.Sub(s.Written).Round(time.Second).String()
		if s.Problem != "" {
			table.Row(w, table.Int(s.Revision), "-", "-", "-", text.Size(s.Size), age, s.Problem)
			continue
		}
		table.Row(w, table.Int(s.Revision), table.Int(s.Epoch), table.Int(s.Purged+1),
			table.Int(s.Records), text.Size(s.Size), age, s.Key)
	}
}

func snapshotCreateCommand() *command.Spec {
	return &command.Spec{
		Name:  "create",
		Usage: "create a snapshot now, regardless of the thresholds",
		Description: `Deletes nothing, and is safe to run alongside a compactor. It first waits for the acknowledged writes to
reach the bucket, by default for 5 s. If a node shows that some have not, it writes a snapshot of the rest
and exits with 1.

  netsyctl bucket snapshot create --bucket s3://prod/netsy`,
		Shared: command.Cluster | command.Nodes | command.TempDir | command.Output,
		Run:    command.InBucket(runSnapshotCreate),
	}
}

// SnapshotResult is the output of bucket snapshot create.
type SnapshotResult struct {
	Created  bool            `json:"created"` // false if the snapshot already existed
	Key      string          `json:"key"`
	Revision record.Revision `json:"revision"`
	Epoch    record.Epoch    `json:"epoch"`
	Purged   record.Revision `json:"purged_revision"`
	Records  int64           `json:"records"`
	Size     int64           `json:"size"`
	Base     record.Revision `json:"base"`
	Warnings []string        `json:"warnings,omitempty"`
}

// snapshotMaker is the leader id in the header of snapshots that netsyctl creates.
const snapshotMaker = "netsyctl"

func runSnapshotCreate(c *command.Call, b *command.Bucket) (_ command.Result, err error) {
	cluster, err := b.ReadCluster(c.Context)
	if err != nil {
		return nil, err
	}
	uploads := past.AwaitUploads(c, b.Store, b.ClusterID)
	st := snapshot.New(b.Store, snapshot.Options{Dir: c.TempDir()})
	base, _, _, err := st.NewestIntact(c.Context)
	if err != nil {
		return nil, err
	}
	c.Progress.Step("merging snapshot %d with the later chunks", base.Revision)
	d, info, err := st.Merge(c.Context, objectlog.New(b.Store, objectlog.Options{}), snapshot.MergeOptions{
		Base: base.Revision, Compaction: cluster.CompactionRevision, LeaderID: snapshotMaker,
		Progress: c.Progress.Building,
	})
	switch {
	case errors.Is(err, snapshot.ErrBase):
		return nil, advice.Errorf("%w: %s shows the next step", err, advice.Netsyctl("bucket", "verify"))
	case err != nil:
		return nil, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	m := &SnapshotResult{
		Key: info.Key, Revision: info.Last.Revision, Epoch: info.Last.Epoch, Base: base.Revision,
		Purged: info.Purged, Records: info.Records, Size: info.Size, Warnings: uploads.Warnings,
	}
	if info.Last.Revision == base.Revision {
		return m, uploads.Missing // no writes since the base snapshot
	}
	c.Progress.Step("writing %s, %s, and reading it back", info.Key, text.Size(info.Size))
	m.Created, err = st.Publish(c.Context, d, c.Progress.Bytes)
	if err != nil {
		return nil, err
	}
	return m, uploads.Missing
}

func (m *SnapshotResult) Table(w io.Writer) {
	what := "created"
	if !m.Created {
		what = "already exists"
	}
	table.Row(w, "snapshot", m.Key+" "+what)
	table.Row(w, "revision", fmt.Sprintf("%d of epoch %d", m.Revision, m.Epoch))
	table.Row(w, "history from", fmt.Sprintf("revision %d", m.Purged+1))
	table.Row(w, "contents", fmt.Sprintf("%d records, %s", m.Records, text.Size(m.Size)))
	table.Rows(w, "warning", m.Warnings)
}

func snapshotVerifyCommand() *command.Spec {
	return &command.Spec{
		Name:      "verify",
		Usage:     "download a snapshot and check its integrity",
		ArgsUsage: "[REVISION]",
		Description: `To also compare snapshots with the log, use netsyctl bucket verify.

  netsyctl bucket snapshot verify --bucket s3://prod/netsy 4711
  netsyctl bucket snapshot verify --bucket s3://prod/netsy --all`,
		Shared:   command.Cluster | command.Output,
		ReadOnly: true,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "all", Usage: "verify all snapshots"},
		},
		IsCheck: true,
		Run:     runSnapshotVerify,
	}
}

func runSnapshotVerify(c *command.Call) (command.Result, error) {
	only, err := snapshotArg(c)
	if err != nil {
		return nil, err
	}
	b, err := c.OpenBucket()
	if err != nil {
		return nil, err
	}
	list, err := verifySnapshots(c.Context, b.Store, only, c.Progress)
	if err != nil {
		return nil, err
	}
	return list, list.verdict()
}

// snapshotArg returns the revision of the snapshot to verify, or 0 for all snapshots.
func snapshotArg(c *command.Call) (record.Revision, error) {
	if c.Bool("all") {
		return 0, c.NoArgs()
	}
	if len(c.Args) == 0 {
		return 0, c.SeeHelp("want exactly one argument, REVISION, or --all")
	}
	arg := c.Arg()
	n, err := strconv.ParseInt(arg, 10, 64)
	if err != nil || n < 1 {
		return 0, command.WrongUse("REVISION must be the revision of a snapshot (got %q; see %s)",
			arg, advice.Netsyctl("bucket", "snapshot", "list"))
	}
	return record.Revision(n), nil
}

func verifySnapshots(ctx context.Context, st objectstore.Store, only record.Revision, p *command.Progress) (*SnapshotsOutput, error) {
	list, err := listSnapshots(ctx, st)
	if err != nil {
		return nil, err
	}
	all := list.Snapshots
	list.Snapshots = []snapshotRow{}
	snapshots := snapshot.New(st, snapshot.Options{})
	for _, s := range all {
		if only != 0 && s.Revision != only {
			continue
		}
		p.Step("reading %s", s.Key)
		_, err := snapshots.Verify(ctx, s.Revision, func(at snapshot.Progress) { p.At("bytes", at.Bytes, at.OfBytes) })
		if isReadFailure(ctx, err) || errors.Is(err, datafile.ErrKey) {
			return nil, err
		}
		if err != nil {
			s.Problem = err.Error()
		}
		list.Snapshots = append(list.Snapshots, s)
	}
	if only != 0 && len(list.Snapshots) == 0 {
		return nil, advice.Errorf("%s: there is no snapshot at revision %d (see %s)",
			st, only, advice.Netsyctl("bucket", "snapshot", "list"))
	}
	return list, nil
}

// isReadFailure reports whether err means that an object could not be read, as opposed to being damaged.
func isReadFailure(ctx context.Context, err error) bool {
	return errors.Is(err, objectstore.ErrUnavailable) || errors.Is(err, objectstore.ErrPermanent) || ctx.Err() != nil
}
