//go:build linux

package upgrade

import (
	"context"
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

// TestTokens upgrades a cluster whose tokens are signed with a secret in its bucket. Afterwards no signed token may
// work, because any backup yields such a token, and each node must accept each node's new tokens.
func TestTokens(t *testing.T) {
	t.Parallel()
	c := newClusterWithCA(t, cluster.Nodes(3), cluster.Electors(1), cluster.EtcdAPI())
	c.startAll(tenth)
	ctx := t.Context()
	do := func(_ any, err error) { t.Helper(); c.must(err) }
	a := pb.NewAuthClient(c.Nodes()[0].ClientAs(c.AdminCerts).Conn)
	do(a.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: "root"}))
	do(a.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "root", Password: "secret"}))
	do(a.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"}))
	do(a.AuthEnable(ctx, &pb.AuthEnableRequest{}))

	logIn := func(ctx context.Context, at *cluster.Member) (string, error) {
		r, err := pb.NewAuthClient(at.Client().Conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: "root", Password: "secret"})
		return r.GetToken(), err
	}
	listUsers := func(ctx context.Context, at *cluster.Member, token string) error { // the certificate alone doesn't allow that
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
		_, err := pb.NewAuthClient(at.Client().Conn).UserList(ctx, &pb.AuthUserListRequest{})
		return err
	}
	tokensWork := func() {
		for _, issuer := range c.Nodes() {
			c.Await("all nodes accept a token of "+issuer.ID, func(ctx context.Context) error {
				token, err := logIn(ctx, issuer)
				for _, m := range c.Nodes() {
					if err == nil {
						err = listUsers(ctx, m, token)
					}
				}
				return err
			})
		}
	}
	signed, err := logIn(ctx, c.Nodes()[0])
	c.must(err)

	c.StopAll()
	c.startAll(now)
	for _, m := range c.Nodes() {
		c.Await(m.ID+" refuses a signed token", func(ctx context.Context) error {
			if err := listUsers(ctx, m, signed); status.Code(err) != codes.Unauthenticated {
				return fmt.Errorf("got %v, want Unauthenticated", err)
			}
			return nil
		})
	}
	tokensWork()
}
