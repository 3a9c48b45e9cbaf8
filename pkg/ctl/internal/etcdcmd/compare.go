package etcdcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/past"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/migrate/compare"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

// Compare declares netsyctl compare.
func Compare() *command.Spec {
	return &command.Spec{
		Name:  "compare",
		Usage: "list the differences between a bucket and a running etcd",
		Description: `Compares keys, values, revisions, versions and leases, and changes nothing. If either side has had writes
since the import or the export, pass the revision of etcd that it printed. etcd keeps no history of
leases, so those granted or ended since then are not reported. A bucket that follows the etcd is compared
at its last revision.

It also compares the hashes of etcd's members, one at a time. Each member pauses its clients' requests while
it hashes, which can take seconds.

Exits with 0 if the two are equal, 1 if they or etcd's members differ, and 2 if they couldn't be compared.

  netsyctl compare --endpoints http://old:2379 --bucket s3://prod/netsy
  netsyctl compare --endpoints http://old:2379 --revision 4711 --bucket s3://prod/netsy`,
		Shared:   command.Cluster | command.Nodes | command.TempDir | command.Output,
		ReadOnly: true,
		Flags: slices.Concat(command.EtcdFlags(command.EndpointsUsage), []cli.Flag{
			&cli.Int64Flag{Name: "revision", Usage: "compare at this revision", DefaultText: "the latest of each side",
				Action: command.AtLeast[int64]("revision", 1)},
			command.LimitFlag(100, "maximum number of table rows; 0 shows all"),
		}),
		IsCheck: true,
		Run:     runCompare,
	}
}

type compareResult struct {
	Etcd        comparedSide         `json:"etcd"`
	Bucket      comparedSide         `json:"bucket"`
	Differences []compare.Difference `json:"differences"`
	Warnings    []string             `json:"warnings,omitempty"`

	limit int
}

type comparedSide struct {
	Revision record.Revision `json:"revision"`
	Keys     int             `json:"keys"`
}

func runCompare(c *command.Call) (command.Result, error) {
	etcd, err := c.ConnectEtcd()
	if err != nil {
		return nil, err
	}
	defer etcd.Close()
	history, err := past.Open(c)
	if err != nil {
		return nil, err
	}
	at := record.Revision(c.Int64("revision"))
	diff := compare.Diff
	if store := history.Source.Store; registry.FollowsEtcd(c.Context, store) {
		end, err := objectlog.FindEnd(c.Context, store)
		if err != nil {
			return nil, err
		}
		diff, at = compare.DiffKeys, cmp.Or(at, end.Last.Revision)
	}
	inEtcd, err := compare.ReadEtcd(c.Context, etcd, at, func(n, of int64) { c.Progress.At("keys of etcd", n, of) })
	if err != nil {
		return nil, err
	}
	inBucket, read, err := readImported(c.Context, history.Source, at)
	if err != nil {
		return nil, err
	}
	r := &compareResult{
		Etcd:        comparedSide{inEtcd.Revision, inEtcd.Keys()},
		Bucket:      comparedSide{inBucket.Revision, inBucket.Keys()},
		Differences: diff(inEtcd, inBucket),
		Warnings:    past.Warnings(read),
		limit:       c.Int("limit"),
	}
	hashErr := etcd.CheckHashes(c.Context, c.Progress.Step)
	if hashErr != nil {
		r.Warnings = append(r.Warnings, "only one member was read: "+hashErr.Error())
	}
	if errors.Is(hashErr, remote.ErrMembersDiffer) {
		return r, hashErr
	}
	c.WarnLast(r.Warnings)
	if n := len(r.Differences); n > 0 {
		return r, fmt.Errorf("the bucket and etcd have %s", text.Plural(n, "difference"))
	}
	return r, nil
}

// readImported is like compare.ReadBucket, but takes the oldest snapshot for a revision before it.
// An import without history holds etcd's state only under a later number.
func readImported(ctx context.Context, src replay.Source, at record.Revision) (*compare.State, replay.Result, error) {
	state, read, err := compare.ReadBucket(ctx, src, at)
	if at > 0 && errors.Is(err, replay.ErrUnreachable) {
		if files, _ := bucket.Snapshots(ctx, src.Store); len(files) > 0 && files[0].Revision > at {
			return compare.ReadBucket(ctx, src, files[0].Revision)
		}
	}
	return state, read, err
}

func (r *compareResult) Table(w io.Writer) {
	if shown, more := table.Limited(r.Differences, r.limit); len(shown) > 0 {
		table.Row(w, "FIELD", "ETCD", "BUCKET", "KEY OR LEASE")
		for _, d := range shown {
			table.Row(w, d.Field, d.Etcd, d.Bucket, d.Subject())
		}
		table.More(w, more)
		fmt.Fprintln(w)
	}
	fmt.Fprintf(w, "%s: etcd has %s at revision %d, and the bucket has %d at revision %d.\n", text.Plural(len(r.Differences), "difference"),
		text.Plural(r.Etcd.Keys, "key"), r.Etcd.Revision, r.Bucket.Keys, r.Bucket.Revision)
}
