package etcdcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/migrate/etcdimport"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

// etcdSource returns an opener for the snapshot file or running server that the flags select.
func etcdSource(c *command.Call) (etcdimport.Opener, error) {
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
	return func(ctx context.Context) (*etcdsnap.File, error) {
		c.Progress.Step("checking %s", path)
		o.Progress = func(n, of int64) { c.Progress.At("bytes", n, of) }
		f, err := etcdsnap.Open(ctx, path, o)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		return f, nil
	}, nil
}

// pageTimeout is generous, because kine can take minutes to count the keys of a large database.
const pageTimeout = 30 * time.Minute

// outagePatience outlasts a restart of the server, because a failed import begins again with the first key.
const outagePatience = 15 * time.Second

// withRemedy adds the next step to an error of reading a running server.
func withRemedy(err error) error {
	switch code := status.Code(err); {
	case errors.Is(err, etcdsnap.ErrWentOn):
		return fmt.Errorf("%w: stop all clients that write to it and import again, or ignore later writes with --revision", err)
	case errors.Is(err, etcdsnap.ErrUsers):
		return fmt.Errorf("%w: save a snapshot with etcdctl snapshot save, and import it with --snapshot; or use --cutover", err)
	case code == codes.Unavailable, code == codes.DeadlineExceeded, code == codes.ResourceExhausted:
		return fmt.Errorf("%w; if the server is busy or restarting, run the command again", err)
	}
	return err
}

// liveEtcd returns an opener that reads from a running server.
func liveEtcd(c *command.Call, from string) (etcdimport.Opener, error) {
	config, err := c.EtcdConfig()
	if err != nil {
		return nil, err
	}
	config.Timeout, config.Patience = pageTimeout, outagePatience
	o := etcdsnap.FetchOptions{Dir: c.TempDir(), Revision: record.Revision(c.Int64("revision"))}
	return func(ctx context.Context) (*etcdsnap.File, error) {
		etcd, err := remote.New(config)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", from, err)
		}
		defer etcd.Close()
		c.Progress.Step("reading %s", from)
		o.Progress = func(n, of int64) { c.Progress.At("keys", n, of) }
		f, err := etcdsnap.Fetch(ctx, etcd, o)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", from, withRemedy(err))
		}
		return f, nil
	}, nil
}
