package backupcmd

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/bootstrap"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/ctl/internal/target"
	"github.com/netsy-io/netsy/pkg/ctl/recovery"
	"github.com/netsy-io/netsy/pkg/history/restore"
	"github.com/netsy-io/netsy/pkg/record"
)

// defaultPeerPort matches the default of NETSY_BIND_PEER.
const defaultPeerPort = "2381"

// Rescue declares netsyctl rescue.
func Rescue() *command.Spec {
	return &command.Spec{
		Name:  "rescue",
		Usage: "seed a new bucket from one node's disk when the old bucket is lost",
		Description: `Copies all of one node's data, including leases, users and quotas, into an empty bucket or prefix, where
you can then start a new cluster. It needs no data from the old bucket, and does not modify the node. If
all nodes are still running, use netsyctl cluster recover instead, which rebuilds the old bucket in place
without data loss.

Writes that this node never received are missing. If several disks survive, inspect each with --dry-run
and pick the highest epoch, then the highest revision. Revisions jump far above any that clients have
seen, so kube-apiserver can keep running.

With --from-node, you need an admin certificate or, in a cluster without a CA, access to the node's
bucket, which may be empty. With --from-data-dir, you only need read access to the directory. Its node
can be stopped, or running without a bucket.

A node's disk is not encrypted. If the old bucket was, pass the master key to encrypt the new one too.

  netsyctl rescue --from-data-dir /var/lib/netsy --into s3://netsy-2/prod
  netsyctl rescue --bucket s3://prod/netsy --from-node node-2:2381 --into s3://prod/netsy-2`,
		Shared: command.Cluster | command.Nodes | command.Output,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "from-data-dir", Usage: "a node's data `DIRECTORY`, or a copy of it"},
			&cli.StringFlag{Name: "from-node", Usage: "the peer port of a running node, as `HOST:PORT`"},
		}, intoFlags(), []cli.Flag{
			AboveRevisionFlag(),
			&cli.BoolFlag{Name: "accept-damage", Usage: "use a disk that is known to be damaged, although values may be wrong or missing"},
			&cli.BoolFlag{Name: "dry-run", Usage: "show what the disk holds and the master keys to be used, and write nothing"},
			command.TempDirFlag("three copies of the data"),
		}),
		Run: WithEndpointNote(runRescue),
	}
}

// RescueResult is the output of rescue.
type RescueResult struct {
	Result   string          `json:"result"`
	NodeID   string          `json:"node_id"`
	Into     string          `json:"into,omitempty"`
	Key      string          `json:"key,omitempty"` // the snapshot's object key, even if it was written to a file
	Revision record.Revision `json:"revision"`      // the last revision on the disk
	Epoch    record.Epoch    `json:"epoch"`
	Time     time.Time       `json:"time"`
	JumpedTo record.Revision `json:"jumped_to"`
	Keys     int             `json:"keys"`
	Leases   int             `json:"leases"`
	Users    int             `json:"users"`
	Quotas   int             `json:"quotas"` // number of roles with a quota
	Missing  string          `json:"may_be_missing"`
	Warnings []string        `json:"warnings,omitempty"`
	Settings string          `json:"settings_advice"`

	Encrypted string `json:"encrypted,omitempty"` // describes the master keys; empty if unencrypted

	file bool // the destination is a file
}

func runRescue(c *command.Call) (_ command.Result, err error) {
	if (c.String("from-data-dir") == "") == (c.String("from-node") == "") {
		return nil, c.SeeHelp("no source: give one of --from-data-dir and --from-node")
	}
	jump, err := ChosenJump(c)
	if err != nil {
		return nil, err
	}
	into, err := restoreInto(c, nil) // it may be in the bucket of the lost cluster
	if err != nil {
		return nil, err
	}
	if err := into.empty(c.Context); err != nil {
		return nil, err
	}
	p := c.Progress
	seed := restore.NewSeed(true, snapshot.BuildOptions{Dir: c.TempDir(), Progress: p.Building})
	defer seed.Close()
	disk, err := readDisk(c, p, seed)
	if err != nil {
		return nil, err
	}
	if disk.Damage != "" && !c.Bool("dry-run") && !c.Bool("accept-damage") {
		return nil, fmt.Errorf("the disk of %s is damaged (%s): use another node's, or add --accept-damage and check the data afterwards",
			disk.NodeID, disk.Damage)
	}
	result := describeDisk(disk, seed)
	if into.keys, err = keysLikeDisk(c, disk, into.key); err != nil {
		if !c.Bool("dry-run") {
			return nil, err
		}
		// Disks can be compared without a key.
		result.Warnings = append(result.Warnings, "without --dry-run, this would fail: "+c.Advice.Message(err))
	}
	result.Settings = SettingsNotCarried("a disk", into.flags)
	result.Encrypted = into.keys.String()
	p.Step("compacting its records")
	past := jump.Past.With(record.Pos{Epoch: disk.Promised})
	past.Written = result.Time
	now := time.Now()
	d, err := seed.Finish(bootstrap.Maker("rescue", past.EpochAbove(now)), past, now)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	if err := result.count(d); err != nil {
		return nil, err
	}
	if err := into.put(c.Context, d, p); err != nil {
		return nil, err
	}
	if result.Into = into.String(); result.Into != "" {
		result.Result, result.Key, result.file = "rescued", d.Info().Key, into.file != ""
	}
	return result, nil
}

// readDisk copies the disk selected by --from-data-dir or --from-node.
func readDisk(c *command.Call, p *command.Progress, to snapshot.Sink) (disk recovery.Disk, err error) {
	from := c.String("from-data-dir") + c.String("from-node")
	p.Step("reading %s", from)
	if c.String("from-node") != "" {
		disk, err = readNode(c, from, to)
	} else if err = isDir(from); err == nil {
		disk, err = recovery.ReadDir(c.Context, from, c.TempDir(), to)
	}
	if err != nil {
		return disk, fmt.Errorf("%s: %w", from, err)
	}
	return disk, nil
}

// rescueDialer returns a dialer for the node to be rescued. An admin certificate works without access to a bucket. In a
// cluster without a CA, the command must publish its key in the node's bucket, even if that bucket is otherwise empty.
func rescueDialer(c *command.Call) (d peer.Dialer, err error) {
	if c.Target.NamesCertificate() {
		if d.Source, err = c.Target.Certificate(); err == nil {
			d.ClusterID = d.Source.Identity().ClusterID
		}
		return d, err
	}
	b, err := c.OpenBucket()
	if err == nil {
		d, err = c.Dialer(b.ClusterID)
	}
	if err == nil || errors.As(err, new(*registry.CutoverError)) {
		return d, err
	}
	cause := ""
	if !errors.Is(err, target.ErrNeedsCertificate) {
		cause = fmt.Sprintf(" (%v)", err)
	}
	return d, command.WrongUse("a node without a CA recognizes netsyctl only through its bucket%s. Run this on the node's machine with --from-data-dir; "+
		"or create the bucket again, wait 30 s, and name it with --bucket. With a CA, give --tls-ca, --tls-cert and --tls-key", cause)
}

// readNode copies the disk of whichever cluster node listens at address.
func readNode(c *command.Call, address string, to snapshot.Sink) (recovery.Disk, error) {
	d, err := rescueDialer(c)
	if err != nil {
		return recovery.Disk{}, err
	}
	address = strings.TrimSuffix(strings.TrimPrefix(address, "https://"), "/")
	if _, _, err := net.SplitHostPort(address); err != nil {
		address = net.JoinHostPort(strings.Trim(address, "[]"), defaultPeerPort)
	}
	client, conn, err := d.Dial(c.Context, registry.NodeRef{}, address)
	if err != nil {
		return recovery.Disk{}, err
	}
	defer conn.Close()
	disk, err := recovery.ReadNode(c.Context, client, to)
	if err != nil {
		return disk, fmt.Errorf("%w; check that this is a node's peer port, or run this on its machine with --from-data-dir", err)
	}
	return disk, nil
}

// describeDisk reports where a disk's history ends and which writes may be missing.
func describeDisk(disk recovery.Disk, records *restore.Seed) *RescueResult {
	last, written := records.Last()
	r := &RescueResult{Result: command.DryRun, NodeID: disk.NodeID, Revision: last.Revision, Epoch: last.Epoch, Time: written}
	r.Missing = fmt.Sprintf("writes after %s that %s had not received; none if it was the last Primary", table.Time(r.Time), disk.NodeID)
	if disk.Promised > last.Epoch {
		r.Warnings = append(r.Warnings, fmt.Sprintf("%s has seen epoch %d, but holds none of its records: another node's disk may have more", disk.NodeID, disk.Promised))
	}
	if disk.Damage != "" {
		r.Warnings = append(r.Warnings, "this disk is damaged, so prefer another disk, and check the data: "+disk.Damage)
	}
	return r
}

// count tallies the keys, leases, users and quotas in d. After the jump, d holds only one version of each key.
func (r *RescueResult) count(d *snapshot.Draft) error {
	leases := map[int64]bool{}
	err := d.Each(func(rec *record.Record) error {
		switch id, _, isLease := record.ParseLease(rec); {
		case isLease:
			leases[id] = true
		case bytes.HasPrefix(rec.Key, []byte(record.AuthPrefix+"users/")):
			r.Users++
		case bytes.HasPrefix(rec.Key, []byte(record.AuthPrefix+"quotas/")):
			r.Quotas++
		case !rec.Internal():
			r.Keys++
			if rec.Lease != 0 {
				leases[rec.Lease] = true
			}
		}
		return nil
	})
	r.Leases, r.JumpedTo = len(leases), d.Info().Last.Revision
	return err
}

func (r *RescueResult) Table(w io.Writer) {
	table.Row(w, "result", r.Result)
	table.Row(w, "disk of", r.NodeID)
	table.Optional(w, "into", r.Into)
	table.Row(w, "last revision", fmt.Sprintf("%d of epoch %d, stamped %s", r.Revision, r.Epoch, table.Time(r.Time)))
	table.Row(w, "holds", strings.Join([]string{text.Plural(r.Keys, "key"), text.Plural(r.Leases, "lease"), text.Plural(r.Users, "user"), text.Plural(r.Quotas, "quota")}, ", "))
	table.Row(w, "may be missing", r.Missing)
	table.Row(w, "jump", ShowJump(r.JumpedTo))
	table.Row(w, "encrypted", cmp.Or(r.Encrypted, "no"))
	table.Row(w, "settings", r.Settings)
	if r.Key != "" {
		table.Row(w, "next", "stop the old nodes; "+nextStep(r.Key, r.file, r.Encrypted != ""))
	}
	table.Rows(w, "warning", r.Warnings)
}
