// Package etcdcmd has the commands that deal with an etcd: import etcd with its cutover, export etcd,
// and compare. It parses flags and prints results, and leaves the work to pkg/migrate.
package etcdcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl/internal/backupcmd"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/ctl/internal/target"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/migrate/etcdimport"
)

// Import declares netsyctl import etcd.
func Import() *command.Spec {
	return &command.Spec{
		Name:  "etcd",
		Usage: "create a cluster from the data of etcd or a compatible server",
		Description: `The bucket must be empty, and a remote one needs a master key, or --allow-unencrypted. Repeating the
command is safe. See docs/from-etcd/cut-over.md for the full procedure.

With --cutover, the clients of etcd 3.5 to 3.7 keep running, and their writes only pause. The command
shows a plan and asks. It then fences etcd, copies it with its revisions, leases and users, compares the
copy, waits until you have stopped every member, and hands over. An error or Ctrl-C frees etcd again.
For the shortest pause, follow etcd into the bucket, start the nodes there, and add --wait-for-nodes.
They load the data and rehearse their start while etcd still serves.
Even with --dry-run, a cutover first compares the hashes of etcd's members, one at a time. Each member
pauses its clients' requests while it hashes, which can take seconds.

Without --cutover, first stop all clients that write. The command then imports the current state of a
snapshot, or of a running server such as etcd or kine. The new cluster's revisions jump far above the
old server's, so that a client that has seen later ones lists again. --keep-revisions keeps the
revisions instead, and a snapshot's history.

  export NETSY_ENCRYPTION_KEY=master.key    # from netsyctl encryption generate
  netsyctl import etcd --from http://old:2379 --cutover --wait-for-nodes 3 --bucket s3://prod/netsy
  netsyctl import etcd --snapshot backup.db --bucket s3://prod/netsy
  netsyctl import etcd --from https://old:2379 --cacert ca.crt --cert client.crt --key client.key --bucket s3://prod/netsy
  netsyctl import etcd --from unix:///run/kine.sock --bucket s3://prod/netsy`,
		Shared: command.Cluster | command.Unencrypted | command.TempDir | command.Yes | command.Output,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "snapshot", Usage: "a file from etcdctl snapshot save, optionally gzipped"},
		}, command.EtcdFlags("instead of a snapshot: the `URLS` of a running server, with commas"), cutoverFlags(), []cli.Flag{
			&cli.Int64Flag{Name: "revision", Usage: "with --from: ignore writes after this revision"},
			&cli.BoolFlag{Name: "dry-run", Usage: "read and check everything, change nothing"},
			command.SkipHashFlag(),
		}, backupcmd.JumpFlags()),
		OwnArgs: true,
		Run:     runImportEtcd,
	}
}

func runImportEtcd(c *command.Call) (command.Result, error) {
	if err := backupcmd.NoArgsAfterBump(c); err != nil {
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
	jump, err := backupcmd.ChosenJump(c)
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
	result, err := im.Run(c.Context, open)
	if err != nil {
		return nil, err
	}
	if c.String("from") != "" && len(im.APIServers()) > 0 {
		result.Warnings = append(result.Warnings, fmt.Sprintf("kube-apiserver was running at %s seconds ago, and its later writes are not imported: "+
			"unless this is a rehearsal or it has stopped, start over with --cutover, or stop it first",
			text.Printable(strings.Join(im.APIServers(), ", "))))
	}
	return (*ImportResult)(&result), nil
}

func newEtcdImport(c *command.Call, b *command.Bucket, jump backupcmd.JumpChoice) (im *etcdimport.Import, err error) {
	im = &etcdimport.Import{
		Bucket:   newbucket.Bucket{Store: b.Store, FindLive: target.FindLive},
		Secrecy:  c.Secrecy(b),
		Progress: c.Progress,
		Now:      time.Now(),
		Dir:      c.TempDir(),
		DryRun:   c.Bool("dry-run"),
		Jump:     jump.Jump,
		Past:     jump.Past,

		KeepLeases:     b.Settings.EtcdAPI == config.APIEtcd,
		SettingsAdvice: backupcmd.SettingsNotCarried("etcd's data", c.Advice(advice.Netsyctl("config", "set"))),
	}
	if c.Bool("skip-hash-check") {
		im.MemberFile = c.String("snapshot")
	}
	im.Keys.Master, err = keyring.ParseMaster(b.MasterKey)
	return im, err
}

// ImportResult is the output of import etcd.
type ImportResult etcdimport.Result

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
		table.Row(w, "jump:", backupcmd.ShowJump(r.JumpedTo))
	}
	table.Optional(w, "encrypted:", r.Encrypted)
	table.Row(w, "settings:", r.Settings)
	table.Rows(w, "warning:", r.Warnings)
}
