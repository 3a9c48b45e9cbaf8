package backupcmd

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/record"
)

// opener opens the data of an import.
type opener func(context.Context, *command.Progress) (*etcdsnap.File, error)

// etcdSource returns an opener for the snapshot file or running server that the flags select.
func etcdSource(c *command.Call) (opener, error) {
	path, from := c.String("snapshot"), c.String("from")
	if (path == "") == (from == "") {
		return nil, c.SeeHelp("no source: --snapshot names a file, --from a running server: give one")
	}
	if from != "" {
		return liveEtcd(c, from)
	}
	for _, flag := range []string{"cacert", "cert", "key", "user", "revision"} {
		if c.IsSet(flag) {
			return nil, command.WrongUse("--%s is for a running server (--from), not for a snapshot", flag)
		}
	}
	o := etcdsnap.OpenOptions{SkipHash: c.Bool("skip-hash-check"), Dir: c.TempDir()}
	return func(ctx context.Context, p *command.Progress) (*etcdsnap.File, error) {
		p.Step("checking %s", path)
		o.Progress = func(n, of int64) { p.At("bytes", n, of) }
		f, err := etcdsnap.Open(ctx, path, o)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		return f, nil
	}, nil
}

// retries is a gRPC service config that tolerates brief outages. Retrying is safe because all requests are reads.
const retries = `{"methodConfig": [{"name": [{}], "retryPolicy": {
	"maxAttempts": 5, "initialBackoff": "0.5s", "maxBackoff": "5s", "backoffMultiplier": 3, "retryableStatusCodes": ["UNAVAILABLE"]}}]}`

// liveEtcd returns an opener that reads from a running server.
func liveEtcd(c *command.Call, from string) (opener, error) {
	config, err := c.EtcdConfig("from", from)
	if err != nil {
		return nil, err
	}
	o := etcdsnap.FetchOptions{Dir: c.TempDir(), Revision: record.Revision(c.Int64("revision"))}
	return func(ctx context.Context, p *command.Progress) (*etcdsnap.File, error) {
		conn, err := config.Dial(from, grpc.WithDefaultServiceConfig(retries))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", from, err)
		}
		defer conn.Close()
		p.Step("reading %s", from)
		if user := config.User; user != "" {
			resp, err := pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: user, Password: config.Password})
			if err != nil {
				return nil, fmt.Errorf("%s: user %s: %w", from, user, err)
			}
			ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, resp.Token)
		}
		o.Progress = func(n, of int64) { p.At("keys", n, of) }
		f, err := etcdsnap.Fetch(ctx, conn, o)
		if errors.Is(err, etcdsnap.ErrWentOn) {
			err = fmt.Errorf("%w: stop all clients that write to it and import again, or ignore later writes with --revision", err)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", from, err)
		}
		return f, nil
	}, nil
}
