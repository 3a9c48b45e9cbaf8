package backupcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/advice"
	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/bucket/bootstrap"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/internal/ctl/table"
	"github.com/netsy-io/netsy/internal/history/restore"
	"github.com/netsy-io/netsy/internal/kv/kube"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

func importEtcdCommand() *command.Spec {
	return &command.Spec{
		Name:  "etcd",
		Usage: "create a cluster from the data of etcd or a compatible server",
		Description: `The bucket must be empty. Repeating the command is safe. See docs/migration.md for the full procedure
and what is preserved.

With --cutover, the clients of etcd 3.5 to 3.7 keep running, and their writes only pause. The command
shows a plan and asks. It then fences etcd, copies it with its revisions, leases and users, compares the
copy, waits until you have stopped every member, and hands over. An error or Ctrl-C frees etcd again.
For the shortest pause, follow etcd into the bucket, start the nodes there, and add --wait-for-nodes.
They load the data and rehearse their start while etcd still serves.

Without --cutover, first stop all clients that write. The command then imports a snapshot with its
history, or the current state of a running server such as etcd or kine.
If the data contains Kubernetes keys, the new cluster's revisions jump far above the old server's, which
forces a kube-apiserver that has seen later revisions to relist. For other clients, pass --bump-revision.

  netsyctl import etcd --from http://old:2379 --cutover --wait-for-nodes 3 --bucket s3://prod/netsy
  netsyctl import etcd --snapshot backup.db --bucket s3://prod/netsy
  netsyctl import etcd --from https://old:2379 --cacert ca.crt --cert client.crt --key client.key --bucket s3://prod/netsy
  netsyctl import etcd --from unix:///run/kine.sock --bucket s3://prod/netsy`,
		Shared: command.Cluster | command.TempDir | command.Yes | command.Output,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "snapshot", Usage: "a file from etcdctl snapshot save, optionally gzipped"},
		}, command.EtcdFlags("instead of a snapshot: the `URLS` of a running server, with commas"), cutoverFlags(), []cli.Flag{
			&cli.Int64Flag{Name: "revision", Usage: "with --from: ignore writes after this revision"},
			&cli.BoolFlag{Name: "dry-run", Usage: "read and check everything, change nothing"},
			skipHashFlag(),
		}, jumpFlags()),
		OwnArgs: true,
		Run:     runImportEtcd,
	}
}

func runImportEtcd(c *command.Call) (command.Result, error) {
	if err := noArgsAfterBump(c); err != nil {
		return nil, err
	}
	if c.Bool("cutover") || c.Bool("abort") {
		return runCutover(c)
	}
	for _, flag := range []string{"assume-stopped", "wait-for-nodes"} {
		if c.IsSet(flag) {
			return nil, command.WrongUse("--%s is for --cutover", flag)
		}
	}
	open, err := etcdSource(c)
	if err != nil {
		return nil, err
	}
	jump, err := chosenJump(c)
	if err != nil {
		return nil, err
	}
	b, err := c.OpenBucketOr(c.ToFill())
	if err != nil {
		return nil, err
	}
	im, err := newEtcdImport(c, b, jump)
	if err != nil {
		return nil, err
	}
	result, err := im.run(c.Context, open)
	if err != nil {
		return nil, err
	}
	if c.String("from") != "" && len(im.apiServers) > 0 {
		result.Warnings = append(result.Warnings, fmt.Sprintf("kube-apiserver was running at %s seconds ago, and its later writes are not imported: "+
			"unless this is a rehearsal or it has stopped, start over with --cutover, or stop it first",
			text.Printable(strings.Join(slices.Sorted(maps.Keys(im.apiServers)), ", "))))
	}
	jump.warn(c, result.JumpedTo)
	return &result, nil
}

// etcdImport holds the state of an import etcd command.
type etcdImport struct {
	*command.Bucket
	*command.Progress
	now    time.Time
	dir    string
	dryRun bool
	jump   jumpChoice
	keys   newKeys
	advice advice.Target

	keepLeases bool // see etcdsnap.Options

	memberFile   string // source path, if it may be a member's database file
	kubernetes   bool   // whether the convert method has seen a Kubernetes key
	plainSecrets bool   // a Secret was seen that kube-apiserver has not encrypted

	apiServers map[string]bool // the addresses that kube-apiservers have announced under a lease
}

func newEtcdImport(c *command.Call, b *command.Bucket, jump jumpChoice) (im *etcdImport, err error) {
	im = &etcdImport{
		Bucket: b, Progress: c.Progress, now: time.Now(), dir: c.TempDir(), dryRun: c.Bool("dry-run"), jump: jump, advice: c.Advice,
		keepLeases: b.Settings.EtcdAPI == config.APIEtcd, apiServers: map[string]bool{},
	}
	if c.Bool("skip-hash-check") {
		im.memberFile = c.String("snapshot")
	}
	im.keys.master, err = keyring.ParseMaster(b.MasterKey)
	return im, err
}

// Values of ImportResult.Result.
const (
	imported        = "imported"
	AlreadyImported = "already imported"
)

// ImportResult is the output of import etcd.
type ImportResult struct {
	Result   string          `json:"result"`
	Store    string          `json:"store"`
	Key      string          `json:"key,omitempty"`       // the snapshot's object key
	Size     int64           `json:"size,omitempty"`      // snapshot size in bytes
	JumpedTo record.Revision `json:"jumped_to,omitempty"` // zero if revisions continue from etcd's last revision
	Warnings []string        `json:"warnings,omitempty"`
	Settings string          `json:"settings_advice"`
	etcdsnap.Summary

	Encrypted string `json:"encrypted,omitempty"` // describes the master key; empty if unencrypted or already imported
}

// jumped notes that the cluster starts at rev, with no history before it.
func (r *ImportResult) jumped(rev record.Revision) { r.JumpedTo, r.Start, r.Purged = rev, rev, rev-1 }

func (im *etcdImport) run(ctx context.Context, open opener) (result ImportResult, err error) {
	there, _, err := soleSnapshot(ctx, im.Bucket)
	if err != nil {
		return result, err
	}
	f, err := open(ctx, im.Progress)
	if err != nil {
		return result, err
	}
	defer f.Close()
	var doubts []string
	if im.memberFile != "" {
		if doubts, err = f.CheckMember(ctx, im.memberFile); err != nil {
			return result, err
		}
	}
	plan, err := f.Plan(ctx)
	if err != nil {
		return result, err
	}
	switch {
	case there > plan.Start && im.jump.when != restore.JumpNever:
		result, err = im.compareJumped(ctx, f, plan, there)
	case there != 0:
		result, err = im.compare(ctx, f, plan, there)
	case im.dryRun:
		result, err = im.rehearse(ctx, f, plan)
	default:
		result, err = im.publish(ctx, f, plan)
	}
	if err != nil {
		return result, err
	}
	result.Warnings = slices.Concat(f.LeftOut(), doubts)
	im.complete(&result, there == 0)
	return result, nil
}

// complete adds the destination and the warnings. isNew tells whether this command makes the snapshot.
func (im *etcdImport) complete(result *ImportResult, isNew bool) {
	if isNew {
		result.Encrypted = im.keys.String()
	}
	result.Store = im.Store.String()
	result.Settings = settingsNotCarried("etcd's data", im.advice(advice.Netsyctl("config", "set")))
	result.Warnings = append(warnings(&result.Summary), result.Warnings...)
	if im.plainSecrets && isNew && result.Encrypted == "" {
		result.Warnings = append(result.Warnings, "the bucket gets Kubernetes Secrets unencrypted, and keeps them so for days even if the nodes "+
			"have a master key: for an encrypted cluster, import with --encryption-key, into an empty prefix")
	}
}

func (im *etcdImport) options() etcdsnap.Options {
	return etcdsnap.Options{
		Now: im.now, KeepLeases: im.keepLeases, Progress: func(n, of int64) { im.At("entries", n, of) },
	}
}

// compare checks whether the bucket's existing snapshot is an import of f.
func (im *etcdImport) compare(ctx context.Context, f *etcdsnap.File, plan etcdsnap.Plan, there record.Revision) (result ImportResult, err error) {
	st := snapshot.New(im.Store, snapshot.Options{})
	r, err := st.Open(ctx, there)
	if err != nil {
		return result, err
	}
	im.Step("comparing with the existing snapshot at revision %d", there)
	if there == plan.Start {
		err = f.Same(ctx, plan, im.options(), r)
	} else {
		err = fmt.Errorf("%w: it ends at revision %d, not %d", etcdsnap.ErrDiffers, there, plan.Start)
	}
	if err := errors.Join(err, r.Close()); err != nil {
		return result, fmt.Errorf("%w (%w)", notEmpty(im.Store, []string{"a snapshot at revision " + table.Int(there)}), err)
	}
	result, err = im.convert(ctx, f, plan, func(*record.Record) error { return nil })
	result.Result = AlreadyImported
	return result, err
}

func (im *etcdImport) convert(ctx context.Context, f *etcdsnap.File, plan etcdsnap.Plan, emit func(*record.Record) error) (ImportResult, error) {
	im.Step("converting %d entries", plan.Entries)
	s, err := f.Convert(ctx, plan, im.options(), func(r *record.Record) error {
		if !im.plainSecrets && bytes.Contains(r.Key, []byte("/secrets/")) && len(r.Value) > 0 {
			im.plainSecrets = kube.Wrote(r.Key, r.Value) && kube.EncodingOf(r.Value) != kube.Encrypted
		}
		im.kubernetes = im.kubernetes || kube.Wrote(r.Key, r.Value)
		if _, address, ok := bytes.Cut(r.Key, []byte("/masterleases/")); ok && r.Lease != 0 {
			im.apiServers[string(address)] = true
		}
		return emit(r)
	})
	return ImportResult{Summary: s}, err
}

// rehearse performs a dry run: it converts every record but writes nothing.
func (im *etcdImport) rehearse(ctx context.Context, f *etcdsnap.File, plan etcdsnap.Plan) (ImportResult, error) {
	result, err := im.convert(ctx, f, plan, func(*record.Record) error { return nil })
	if result.Result = command.DryRun; err != nil || !im.jump.when.Due(im.kubernetes) {
		return result, err
	}
	to, err := im.past(plan).Above(time.Now())
	result.jumped(to.Revision)
	return result, err
}

// past returns the highest position known from the old server. Its Raft terms are unknown, but are far below any epoch
// derived from the clock.
func (im *etcdImport) past(plan etcdsnap.Plan) restore.Past {
	return im.jump.past.With(record.Pos{Epoch: etcdsnap.Epoch, Revision: plan.Start})
}

// convertInto passes the converted history to a sink.
func (im *etcdImport) convertInto(ctx context.Context, f *etcdsnap.File, plan etcdsnap.Plan, to snapshot.Sink) (ImportResult, error) {
	if err := to.Begin(snapshot.Base{Revision: plan.Start, Purged: plan.Purged}); err != nil {
		return ImportResult{}, err
	}
	return im.convert(ctx, f, plan, to.Add)
}

func (im *etcdImport) publish(ctx context.Context, f *etcdsnap.File, plan etcdsnap.Plan) (result ImportResult, err error) {
	if err := objectstore.Probe(ctx, im.Store); err != nil {
		return result, err
	}
	result, d, err := im.draft(ctx, f, plan)
	if err != nil {
		return result, err
	}
	result.Result = imported
	return result, errors.Join(fill(ctx, destination{bucket: im.Bucket, keys: im.keys}, d, im.Progress), d.Close())
}

// draft converts f to a snapshot, which the caller must close.
func (im *etcdImport) draft(ctx context.Context, f *etcdsnap.File, plan etcdsnap.Plan) (ImportResult, *snapshot.Draft, error) {
	seed := restore.NewSeed(im.jump.when, snapshot.BuildOptions{Dir: im.dir, Progress: im.Building})
	defer seed.Close()
	result, err := im.convertInto(ctx, f, plan, seed)
	if err != nil {
		return result, nil, err
	}
	past := im.past(plan)
	d, err := seed.Finish(bootstrap.Maker(etcdsnap.LeaderID, past.EpochAbove(im.now)), past, time.Now())
	if err != nil {
		return result, nil, err
	}
	info := d.Info()
	if seed.Jumps() {
		result.jumped(info.Last.Revision)
	}
	result.Key, result.Size = info.Key, info.Size
	return result, d, nil
}

// warnings describes how this import differs from the etcd source, beyond the general differences in docs/migration.md.
func warnings(s *etcdsnap.Summary) (w []string) {
	if s.Auth {
		w = append(w, "etcd's users and roles are enforced: with etcd_api etcd they also apply here, alongside client and admin certificates")
	}
	if s.KeysWithoutLease > 0 {
		w = append(w, fmt.Sprintf("%d keys have a lease that etcd doesn't know any more: they are imported without one and never expire", s.KeysWithoutLease))
	}
	if s.LeasesLeftOut > 0 {
		w = append(w, fmt.Sprintf("%d leases have no keys and are left out, which is harmless for Kubernetes: with etcd_api etcd all leases are kept, with their ids", s.LeasesLeftOut))
	}
	if s.Gaps > 0 && s.Start == s.Revision+1 { // gaps don't matter after a revision jump, which discards the history
		w = append(w, fmt.Sprintf("the history has gaps (etcdutl snapshot restore --bump-revision makes them): it begins after the last gap, at revision %d", s.Purged+1))
	}
	return w
}

func (r *ImportResult) Table(w io.Writer) {
	table.Row(w, r.Result+":", r.Store)
	table.Row(w, "keys:", table.Int(r.Keys))
	table.Row(w, "records:", table.Int(r.Records))
	table.Row(w, "leases:", table.Int(r.Leases))
	table.Row(w, "users:", table.Int(r.Users))
	table.Row(w, "roles:", table.Int(r.Roles))
	table.Row(w, "quotas of roles:", table.Int(r.Quotas))
	table.Row(w, "etcd's revision:", table.Int(r.Revision))
	table.Row(w, "etcd's compaction revision:", table.Int(r.Compacted))
	table.Row(w, "history is readable from revision:", table.Int(r.Purged+1))
	table.Row(w, "the cluster starts at revision:", table.Int(r.Start))
	if r.JumpedTo > 0 {
		table.Row(w, "jump:", showJump(r.JumpedTo))
	}
	table.Optional(w, "encrypted:", r.Encrypted)
	table.Row(w, "settings:", r.Settings)
	table.Rows(w, "warning:", r.Warnings)
}

func skipHashFlag() cli.Flag {
	return &cli.BoolFlag{
		Name:  "skip-hash-check",
		Usage: "accept a file without a hash, such as a stopped member's member/snap/db",
	}
}
