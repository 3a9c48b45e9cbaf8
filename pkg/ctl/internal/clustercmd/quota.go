package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func quotaCommand() *command.Spec {
	return &command.Spec{
		Name:  "quota",
		Usage: "limit a tenant's storage and write rate",
		Description: `A tenant is an etcd Auth role. Its quota is shared by all users with that role, and covers the keys that
the role may write.

  netsyctl cluster quota set --bucket s3://prod/netsy --mb 2048 --writes 500 tenant-a
  netsyctl cluster quota list --bucket s3://prod/netsy`,
		Subcommands: []*command.Spec{
			{
				Name:        "list",
				Usage:       "list the roles that have a quota, and their usage",
				Description: "  netsyctl cluster quota list --bucket s3://prod/netsy",
				Shared:      command.Cluster | command.Nodes | command.Output,
				ReadOnly:    true,
				Run:         runQuotaList,
			},
			{
				Name:      "set",
				Usage:     "set or change a role's quota",
				ArgsUsage: "ROLE",
				Description: `Puts that exceed --mb fail with etcd's out-of-space error; deletes still succeed. Writes that
exceed --writes are delayed. An omitted flag leaves its limit unchanged, and 0 removes the limit.

  netsyctl cluster quota set --bucket s3://prod/netsy --mb 2048 --writes 500 tenant-a`,
				Shared: command.Cluster | command.Nodes | command.Output,
				Flags: []cli.Flag{
					flags.InMegabytes(&cli.Int64Flag{Name: "mb", Usage: "maximum size of the tenant's keys and current values, in MB",
						Action: command.Between[int64]("mb", 0, maxQuotaMB)}),
					&cli.Int64Flag{Name: "writes", Usage: "maximum writes per second, across all of the role's users",
						Action: command.Between[int64]("writes", 0, maxQuotaMB)},
				},
				Run: runQuotaSet,
			},
		},
	}
}

func runQuotaList(c *command.Call) (command.Result, error) {
	_, quotas, _, err := readQuotas(c)
	if err != nil {
		return nil, err
	}
	return command.WithTable(quotas, func(w io.Writer) { quotaTable(w, quotas) }), nil
}

// maxQuotaMB matches the upper bound of the quota_mb setting.
const maxQuotaMB = 1 << 30

func runQuotaSet(c *command.Call) (command.Result, error) {
	role := c.Arg()
	if !c.IsSet("mb") && !c.IsSet("writes") {
		return nil, command.WrongUse("set a limit with --mb or --writes; 0 removes it")
	}
	b, quotas, primary, err := readQuotas(c)
	if err != nil {
		return nil, err
	}
	q := clusterview.RoleQuota{Role: role}
	if i := slices.IndexFunc(quotas, func(q clusterview.RoleQuota) bool { return q.Role == role }); i >= 0 {
		q = quotas[i]
	}
	if c.IsSet("mb") {
		q.Bytes = c.Int64("mb") << 20
	}
	if c.IsSet("writes") {
		q.Writes = c.Int64("writes")
	}
	if err := setQuota(c, b, primary, q); err != nil {
		return nil, err
	}
	return command.WithTable(q, func(w io.Writer) { quotaTable(w, []clusterview.RoleQuota{q}) }), nil
}

func setQuota(c *command.Call, b *command.Bucket, primary *clusterview.Node, q clusterview.RoleQuota) error {
	d, err := c.Dialer(b.ClusterID)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, clusterview.AskTimeout)
	defer cancel()
	client, conn, err := d.Dial(ctx, registry.NodeRef{NodeID: primary.NodeID, Incarnation: primary.Incarnation}, registry.Address(primary.PeerURLs[0]))
	if err != nil {
		return fmt.Errorf("connecting to %s: %w", primary.NodeID, err)
	}
	defer conn.Close()
	_, err = client.SetQuota(ctx, &peerpb.SetQuotaRequest{Quota: &peerpb.RoleQuota{Role: q.Role, Bytes: q.Bytes, Writes: q.Writes}})
	switch s := status.Convert(err); s.Code() {
	case codes.OK:
		return nil
	case codes.PermissionDenied:
		return errors.New("permission denied: use an admin certificate (netsyctl cert admin NAME)")
	case codes.Unimplemented:
		return fmt.Errorf("%s runs a version without quotas for roles: upgrade all nodes first", primary.NodeID)
	default:
		return fmt.Errorf("%s refuses: %s", primary.NodeID, c.Advice.Relayed(s.Message()))
	}
}

// readQuotas fetches the quotas from the Primary. It also returns the bucket and the Primary.
func readQuotas(c *command.Call) (*command.Bucket, []clusterview.RoleQuota, *clusterview.Node, error) {
	b, err := c.OpenBucket()
	if err != nil {
		return nil, nil, nil, err
	}
	ask, err := c.Asker(b.ClusterID)
	if err != nil {
		return nil, nil, nil, err
	}
	v, err := b.View(c.Context, ask)
	if err != nil {
		return nil, nil, nil, err
	}
	i := slices.IndexFunc(v.Nodes, func(n clusterview.Node) bool { return n.Primary })
	switch {
	case i < 0 || v.Nodes[i].State == nil:
		return nil, nil, nil, advice.Errorf("there is no Primary that answers: check %s",
			advice.Netsyctl("status"))
	case v.Users == nil:
		return nil, nil, nil, errors.New("there are no users and roles: docs/secure/users.md explains how to create a tenant")
	}
	return b, v.Users.Quotas, &v.Nodes[i], nil
}

func quotaTable(w io.Writer, quotas []clusterview.RoleQuota) {
	table.Row(w, "ROLE", "MB IN USE", "MB", "WRITES A SECOND")
	for _, q := range quotas {
		mb, writes := "any", "any"
		if q.Bytes > 0 {
			mb = strconv.FormatInt(q.Bytes>>20, 10)
		}
		if q.Writes > 0 {
			writes = table.Int(q.Writes)
		}
		table.Row(w, strings.Trim(strconv.Quote(q.Role), `"`), strconv.FormatInt((q.InUse+1<<20-1)>>20, 10), mb, writes)
	}
}
