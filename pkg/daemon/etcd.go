package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/redact"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/daemon/internal/etcdflags"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/server"
	"github.com/netsy-io/netsy/pkg/server/sdnotify"
)

// This file runs a node as a drop-in replacement for etcd. See docs/from-etcd/drop-in.md.

// CalledAsEtcd reports whether the program was started under the name etcd, through a link or as a copy.
func CalledAsEtcd() bool { return filepath.Base(os.Args[0]) == "etcd" }

// MainEtcd replaces Main when the program was started under the name etcd.
func MainEtcd() int {
	ctx, stop := initProcess()
	defer stop()
	err := runEtcd(ctx, os.Args[1:], os.Stdout)
	if err != nil && !errors.As(err, new(*logged)) {
		fmt.Fprintf(os.Stderr, "etcd (Netsy): %s\n", text.Message(etcdMessage(err)))
	}
	return statusOf(err)
}

func etcdMessage(err error) string {
	return etcdflags.InEtcdWords(redact.Text(objectstore.Message(err)))
}

func runEtcd(ctx context.Context, args []string, stdout io.Writer) error {
	c, err := etcdflags.Translate(args, os.Environ())
	switch {
	case errors.Is(err, etcdflags.ErrHelp):
		etcdflags.WriteHelp(stdout)
		return nil
	case errors.Is(err, etcdflags.ErrVersion):
		etcdflags.WriteVersion(stdout)
		return nil
	case err != nil:
		return err
	}
	if err := checkNoOtherData(ctx, c); err != nil {
		return err
	}
	out, closeOut, err := openLogOutputs(c.LogOutputs)
	if err != nil {
		return err
	}
	defer closeOut()
	log := c.Process.NewLogger("netsy-node", out)
	for _, n := range c.Notes {
		if n.Ignored {
			log.Info("this setting of etcd is ignored", "event", logevent.SettingIgnored, "setting", n.Setting, "reason", n.Text)
		} else {
			log.Info("this setting of etcd is handled differently", "event", logevent.SettingReplaced, "setting", n.Setting, "how", n.Text)
		}
	}
	manager, err := sdnotify.FromEnvironment()
	if err == nil {
		err = RunNode(ctx, server.Options{
			Settings: c.Process, Logger: log, Manager: manager, Profiles: profiles(c.Process), Initial: &c.Initial, Membership: &c.Membership,
			Adjust: server.Adjust{Node: func(o *node.Options) { applyEtcdSettings(o, c) }},
		})
	}
	if err != nil && c.Process.LogFormat == "json" {
		log.Error("the process can't continue", "event", logevent.ProcessFailed, "error", etcdMessage(err))
		return &logged{err}
	}
	return err
}

// openLogOutputs opens the targets of --log-outputs.
func openLogOutputs(targets []string) (w io.Writer, closeAll func(), err error) {
	var writers []io.Writer
	var files []*os.File
	closeAll = func() {
		for _, f := range files {
			f.Close() // the error is ignored because the files are unbuffered
		}
	}
	for _, target := range targets {
		f := map[string]*os.File{"stderr": os.Stderr, "stdout": os.Stdout}[target]
		if f == nil {
			if f, err = os.OpenFile(target, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640); err != nil {
				closeAll()
				return nil, nil, fmt.Errorf("--log-outputs: %w: create the directory, or name another file", err)
			}
			files = append(files, f)
		}
		writers = append(writers, f)
	}
	return io.MultiWriter(writers...), closeAll, nil
}

// applyEtcdSettings adds the settings of etcd that have no counterpart among Netsy's own.
func applyEtcdSettings(o *node.Options, c *etcdflags.Config) {
	o.API.Limits, o.API.Logins = c.Limits, c.Logins
	o.API.ProgressInterval, o.API.SlowRequest = cmp.Or(c.ProgressInterval, o.API.ProgressInterval), cmp.Or(c.SlowRequest, o.API.SlowRequest)
	o.AdjustSettings(func(s primary.Settings) primary.Settings {
		s.Fine = primary.Fine{QuotaBytes: c.Quota, KeptRevisions: c.CompactionRevisions}
		if c.CompactionRevisions > 0 {
			s.CompactionInterval = cmp.Or(c.Process.Cluster.CompactionInterval, s.CompactionInterval)
		}
		return s
	})
	open := o.Network.Listeners.Open
	o.Network.Listeners.Open = func() ([]node.Listener, error) {
		if err := c.MarkDataDir(); err != nil { // deferred until now, because a refused node must leave no files behind
			return nil, fmt.Errorf("--data-dir: %w", err)
		}
		listeners, err := open()
		for i := range listeners {
			listeners[i].Server = append(listeners[i].Server, grpc.MaxConcurrentStreams(c.MaxStreams), grpc.KeepaliveParams(c.Keepalive),
				grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: c.MinPing}))
		}
		return listeners, err
	}
}
