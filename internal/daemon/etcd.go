package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/redact"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/daemon/etcdflags"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/internal/peer"
	"github.com/netsy-io/netsy/pkg/etcdapi"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// A node in etcd's place. docs/replace-etcd.md is for its operators.

// CalledAsEtcd reports whether the program was started under the name etcd, through a link or as a copy.
func CalledAsEtcd() bool { return filepath.Base(os.Args[0]) == "etcd" }

// MainEtcd is Main for a node that was called as etcd.
func MainEtcd() int {
	ctx, stop := begin()
	defer stop()
	err := runEtcd(ctx, os.Args[1:], os.Stdout)
	if err != nil && !errors.As(err, new(*logged)) {
		fmt.Fprintf(os.Stderr, "etcd (Netsy): %s\n", etcdMessage(err))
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
			log.Info("this setting of etcd is met in another way", "event", logevent.SettingReplaced, "setting", n.Setting, "how", n.Text)
		}
	}
	err = runNode(ctx, c.Process, c.Process.WithElector, c, log)
	if err != nil && c.Process.LogFormat == "json" {
		log.Error("the process can't go on", "event", logevent.ProcessFailed, "error", etcdMessage(err))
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
			f.Close() // nothing is buffered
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

// checkExisting keeps a new node that was told to join a cluster from beginning one, for example in a mistyped bucket.
// A node that has run before may start, because its disk may be all that is left of a lost bucket.
func (d *process) checkExisting(ctx context.Context) error {
	if d.etcd == nil || !d.etcd.Existing || mvcc.Exists(d.DataDir) {
		return nil
	}
	found := false
	err := d.awaitStorage(ctx, func() error {
		for _, prefix := range []string{registry.ClusterKey, objectlog.SnapshotPrefix, bucket.BootstrapKey} {
			page, err := d.store.List(ctx, prefix, "", 1)
			if found = len(page.Objects) > 0; found || err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil || found {
		return err
	}
	return fmt.Errorf("--initial-cluster-state is existing, but %s holds no cluster: set NETSY_BUCKET to the other members' bucket, "+
		"or begin a cluster with --initial-cluster-state=new", d.store)
}

// peerPolicy says who may call what on the peer port. Where the node has no election port or no client port of its
// own, the peer port serves electors and netsyctl in their place.
func (d *process) peerPolicy() identity.Policy {
	policy := maps.Clone(peer.Policy)
	if d.BindElection == "" {
		maps.Copy(policy, electionPolicy)
	}
	for method := range etcdapi.Policy(etcdapi.Profile(d.Cluster.EtcdAPI)) {
		if d.BindClient == "" && !strings.HasPrefix(method, "/http/") {
			policy[method] = []identity.Role{identity.RoleAdmin}
		}
	}
	return policy
}

// withEtcdSettings completes the options of a node that runs as etcd, or with --bucket. Both serve the member calls.
func (d *process) withEtcdSettings(o node.Options) node.Options {
	c := d.etcd
	if c == nil {
		if d.Bucket != "" {
			o.Membership = &node.Membership{Name: o.NodeID, PeerURLs: o.AdvertisePeer}
		}
		return o
	}
	o.Membership, o.Limits, o.Logins = &c.Membership, c.Limits, c.Logins
	o.Quota, o.ProgressInterval = cmp.Or(c.Quota, o.Quota), cmp.Or(c.ProgressInterval, o.ProgressInterval)
	if c.CompactionRevisions > 0 {
		o.CompactionRevisions, o.CompactionInterval = c.CompactionRevisions, d.Cluster.CompactionInterval
	}
	if d.BindClient == "" {
		o.ClientHTTP = nil
	}
	o.PeerServices = func(s *grpc.Server, api *etcdapi.Server) {
		if d.BindClient == "" {
			api.Register(s)
		}
		if d.BindElection == "" && d.elector != nil {
			d.elector.Register(s)
		}
	}
	open := o.Listeners.Open
	o.Listeners.Open = func() ([]node.Listener, error) {
		listeners, err := open()
		for i := range listeners {
			listeners[i].Server = append(listeners[i].Server, grpc.MaxConcurrentStreams(c.MaxStreams), grpc.KeepaliveParams(c.Keepalive),
				grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: c.MinPing}))
		}
		return listeners, err
	}
	return o
}
