package ctl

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

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

func quotaCommand() *cli.Command {
	return &cli.Command{
		Name:  "quota",
		Usage: "bound what a tenant stores, and how fast it writes",
		Description: `A tenant is a role of etcd's Auth: its quota is for all who have the role, and for the keys that it may write.

  netsyctl cluster quota set --bucket s3://prod/netsy --mb 2048 --writes 500 tenant-a
  netsyctl cluster quota list --bucket s3://prod/netsy`,
		Subcommands: []*cli.Command{
			{
				Name:        "list",
				Usage:       "list the roles that have a quota, with what they take of it",
				Description: "  netsyctl cluster quota list --bucket s3://prod/netsy",
				Flags:       append(tlsFlags(), clusterFileFlag(), outputFlag()),
				Action: func(c *cli.Context) error {
					if err := noArgs(c); err != nil {
						return err
					}
					_, quotas, _, err := readQuotas(c)
					if err != nil {
						return err
					}
					return show(c, quotas, func(w io.Writer) { quotaTable(w, quotas) })
				},
			},
			{
				Name:      "set",
				Usage:     "give a role a quota, or change it",
				ArgsUsage: "ROLE",
				Description: `Puts beyond --mb are refused, as etcd refuses them without space; deletes aren't. Writes beyond --writes wait their turn.
What you don't name stays as it is; 0 takes the bound away.

  netsyctl cluster quota set --bucket s3://prod/netsy --mb 2048 --writes 500 tenant-a`,
				Flags: append(tlsFlags(), clusterFileFlag(), outputFlag(),
					&cli.Int64Flag{Name: "mb", Usage: "MB that the tenant's keys and their present values may take"},
					&cli.Int64Flag{Name: "writes", Usage: "writes that its users may make a second"}),
				Action: func(c *cli.Context) error {
					role, err := oneArg(c, "ROLE")
					if err != nil {
						return err
					}
					return setQuota(c, role)
				},
			},
		},
	}
}

// maxQuotaMB is that of quota_mb.
const maxQuotaMB = 1 << 30

func setQuota(c *cli.Context, role string) error {
	for _, name := range []string{"mb", "writes"} {
		if v := c.Int64(name); v < 0 || v > maxQuotaMB {
			return wrongUse("--%s must be from 0 to %d (got %d)", name, maxQuotaMB, v)
		}
	}
	if !c.IsSet("mb") && !c.IsSet("writes") {
		return wrongUse("name a bound with --mb or --writes, or 0 to take it away")
	}
	b, quotas, primary, err := readQuotas(c)
	if err != nil {
		return err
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
	if err := b.setQuota(c, primary, q); err != nil {
		return err
	}
	return showChange(c, q, func(w io.Writer) { quotaTable(w, []clusterview.RoleQuota{q}) })
}

func (b *clusterBucket) setQuota(c *cli.Context, primary *clusterview.Node, q clusterview.RoleQuota) error {
	d, err := dialer(c, b.clusterID)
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
		return fmt.Errorf("%s refuses: %s", primary.NodeID, s.Message())
	}
}

// readQuotas asks the Primary, which it returns, too.
func readQuotas(c *cli.Context) (*clusterBucket, []clusterview.RoleQuota, *clusterview.Node, error) {
	b, err := openBucket(c)
	if err != nil {
		return nil, nil, nil, err
	}
	ask, err := asker(c, b.clusterID)
	if err != nil {
		return nil, nil, nil, err
	}
	v, err := b.view(c.Context, ask)
	if err != nil {
		return nil, nil, nil, err
	}
	i := slices.IndexFunc(v.Nodes, func(n clusterview.Node) bool { return n.Primary })
	switch {
	case i < 0 || v.Nodes[i].State == nil:
		return nil, nil, nil, errors.New("there is no Primary that answers: look with netsyctl status")
	case v.Users == nil:
		return nil, nil, nil, errors.New("there are no users and roles: docs/users.md says how to make a tenant")
	}
	return b, v.Users.Quotas, &v.Nodes[i], nil
}

func quotaTable(w io.Writer, quotas []clusterview.RoleQuota) {
	row(w, "ROLE", "MB IN USE", "MB", "WRITES A SECOND")
	for _, q := range quotas {
		mb, writes := "any", "any"
		if q.Bytes > 0 {
			mb = strconv.FormatInt(q.Bytes>>20, 10)
		}
		if q.Writes > 0 {
			writes = strconv.FormatInt(q.Writes, 10)
		}
		row(w, strings.Trim(strconv.Quote(q.Role), `"`), strconv.FormatInt((q.InUse+1<<20-1)>>20, 10), mb, writes)
	}
}
