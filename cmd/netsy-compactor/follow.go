package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/migrate/follow"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/server"
)

func followFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "follow-etcd", EnvVars: []string{"NETSY_FOLLOW_ETCD"},
			Usage: "the URLs of etcd's members, with commas: copy each of its revisions into the bucket"},
		&cli.DurationFlag{Name: "follow-interval", EnvVars: []string{"NETSY_FOLLOW_INTERVAL"}, Value: follow.DefaultInterval,
			Usage: "time between two uploads, from 100ms to 1m"},
		credentialFlag("cacert", "etcd's CA (default: the system's)"),
		credentialFlag("cert", "a client certificate for etcd"),
		credentialFlag("key", "the key of --cert"),
		credentialFlag("user", "for etcd's Auth, a user with the role root: NAME:PASSWORD, or NAME with "+remote.PasswordVariable),
	}
}

// credentialFlag returns one of etcdctl's flags. A shell may have its variable for another server.
func credentialFlag(name, usage string) cli.Flag {
	return &cli.StringFlag{Name: name, EnvVars: []string{"ETCDCTL_" + strings.ToUpper(name)}, Usage: flags.IfEmpty(usage, "the variable is ignored")}
}

func follows(c *cli.Context) bool { return c.IsSet("follow-etcd") }

// following reads followFlags.
func following(c *cli.Context, p *config.Process) (server.Following, error) {
	f := server.Following{
		Etcd:     remote.Config{CACert: c.String("cacert"), Cert: c.String("cert"), Key: c.String("key")},
		Interval: c.Duration("follow-interval"),
		Dir:      c.String("dir"),
	}
	f.Etcd.SetEndpoints(c.String("follow-etcd"))
	var err error
	switch {
	case c.Bool("once"), c.Bool("dry-run"):
		err = errors.New("it keeps running, so it has no --once or --dry-run: --check tests the settings")
	case c.Bool("backup-only"), p.Cluster.Backup.Bucket != "":
		err = errors.New("it keeps no second bucket: run another follower for that")
	case f.Interval < 100*time.Millisecond, f.Interval > time.Minute:
		err = fmt.Errorf("--follow-interval must be between 100ms and 1m (got %v)", f.Interval)
	default:
		err = errors.Join(f.Etcd.Check(), f.Etcd.SetUser(c.String("user")))
	}
	if err != nil {
		return f, &server.Misconfigured{Err: fmt.Errorf("--follow-etcd: %w", err)}
	}
	return f, nil
}

func validateFollowing(c *cli.Context, p *config.Process) (err error) {
	if follows(c) {
		_, err = following(c, p)
	}
	return err
}

// checkStart implements --check.
func checkStart(c *cli.Context, o server.Options, out io.Writer) error {
	if !follows(c) {
		return server.Check(c.Context, o, config.CompactorProgram, c.Bool("once") && !c.Bool("backup-only"), out)
	}
	f, err := following(c, o.Settings)
	if err != nil {
		return err
	}
	return server.CheckFollower(c.Context, o, f, out)
}
