package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/internal/admission"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/leaderlock"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/stranger"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/open"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// How long --check waits: for the bucket, longer than its client tries again by itself, and for
// each of the other processes.
const (
	bucketTimeout = 30 * time.Second
	dialTimeout   = 5 * time.Second
)

// checks tries what a process will need, one thing after the other, and says of each how it is.
type checks struct {
	*config.Process
	out   io.Writer
	tried int
	bad   int
}

// Check is --check, of settings that are valid. It changes nothing: what it proves conditional
// writes with, it removes.
func Check(ctx context.Context, p *config.Process, program config.Program, withElector bool, out io.Writer) error {
	c := &checks{Process: p, out: out}
	if program == config.NodeProgram {
		c.note("data directory "+p.DataDir, checkDataDir(p.DataDir, unix.Access))
		recallNodeID(ctx, p)
	}
	for _, l := range []port{
		{"NETSY_BIND_CLIENT", p.BindClient}, {"NETSY_BIND_PEER", p.BindPeer}, {"NETSY_BIND_ELECTION", p.BindElection}, {"NETSY_BIND_HEALTH", p.BindHealth},
	} {
		if l.addr == "" || l.setting == "NETSY_BIND_ELECTION" && program == config.NodeProgram && !withElector {
			continue
		}
		ls, err := listen(l)
		c.note("port "+l.addr, errors.Join(err, closeAll(ls)))
	}
	for _, e := range p.Listeners.Endpoints() {
		ls, err := listenAt([]config.Endpoint{e})
		c.note("listener "+e.Address, errors.Join(err, closeAll(ls)))
	}
	store := c.bucket(ctx)
	if store != nil {
		c.masterKey(ctx, store)
	}
	if store != nil && program != config.CompactorProgram {
		if err := c.others(ctx, store); err != nil {
			return err
		}
	}
	if store != nil && program == config.NodeProgram {
		c.admitted(ctx, store)
	}
	if program == config.CompactorProgram || p.WithCompactor {
		c.secondBucket(ctx)
	}
	if c.bad > 0 {
		return fmt.Errorf("%d of %d checks failed", c.bad, c.tried)
	}
	return nil
}

func (c *checks) note(what string, err error) {
	c.tried++
	if err != nil {
		c.bad++
		fmt.Fprintf(c.out, "FAILED  %s: %v\n", what, err)
		return
	}
	fmt.Fprintf(c.out, "ok      %s\n", what)
}

// bucket returns the store if it can be used. A directory that isn't there is left so.
func (c *checks) bucket(ctx context.Context) objectstore.Store {
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	storage := c.Cluster.Storage
	if storage.Open().MissingDir() {
		c.note("bucket "+storage.BucketName+", which doesn't exist yet: a new cluster will begin there", nil)
		return nil
	}
	store, err := open.Open(ctx, withCredentials(storage, c.Process))
	if err == nil {
		err = retry.Probe(ctx, store, c.NewLogger("check", os.Stderr))
	}
	c.note("bucket "+storage.BucketName, err)
	if err != nil {
		return nil
	}
	return store
}

// masterKey tries whether the master key opens the bucket's keyring, or that the bucket needs none.
func (c *checks) masterKey(ctx context.Context, store objectstore.Store) {
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	master, err := keyring.ParseMaster(c.Cluster.Encryption.Key)
	if master == nil {
		if err = errors.Join(err, keyring.CheckPlain(ctx, store, c.DataDir)); err != nil {
			c.note("master key", err)
		}
		return
	}
	if _, err = keyring.Open(ctx, store, master); errors.Is(err, keyring.ErrNoKeyring) {
		_, err = master.Wrap(ctx, []byte("check"))
	}
	c.note(master.String(), err)
}

// admitted reports it if a start would be refused for the node's data directory or master key.
func (c *checks) admitted(ctx context.Context, store objectstore.Store) {
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	if _, err := admission.Check(ctx, store, applicant(c.Process, keyring.RoleNode)); errors.As(err, new(*admission.RefusedError)) {
		c.note("this node in this bucket", err)
	}
}

// others connects to the cluster's other processes, as far as the bucket names any.
func (c *checks) others(ctx context.Context, store objectstore.Store) error {
	// Without a CA only the network can be tried, because nobody accepts a key that isn't in the bucket.
	connect := func(ctx context.Context, addr string, _ identity.Expect) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	if !c.TrustsBucket() {
		source, err := identity.Open(identity.Options{Files: c.TLS})
		if err != nil {
			return err
		}
		connect = func(ctx context.Context, addr string, want identity.Expect) (net.Conn, error) {
			return (&tls.Dialer{Config: source.ClientTLS(want)}).DialContext(ctx, "tcp", addr)
		}
	} else if head, err := learnCluster(ctx, c.Process, store); err != nil {
		c.note(registry.ClusterKey, err)
	} else if head != nil {
		c.note("trust through the bucket", stranger.CheckTrust(head.Trust, registry.TrustBucket))
	}
	dial := func(what, addr string, want identity.Expect) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		conn, err := connect(ctx, addr, want)
		if err == nil {
			err = conn.Close()
		}
		c.note(what+" at "+addr, err)
	}
	nodes, problems, err := registry.New(store, c.Cluster.ClusterID).NewNodeList().Refresh(ctx)
	for _, err := range append(problems, err) {
		if err != nil {
			c.note("registered nodes", err)
		}
	}
	for _, n := range nodes {
		if n.NodeID != c.NodeID {
			dial("node "+n.NodeID, n.PeerAddress(), identity.ExpectNode(c.Cluster.ClusterID, n.NodeID))
		}
	}
	holder, err := leaderlock.Read(ctx, store, elector.LockKey, c.Cluster.ClusterID)
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
	case err != nil:
		c.note("elector", err)
	case holder.Address != "" && holder.Address != c.AdvertiseElection:
		dial("elector "+holder.LeaderID, holder.Address, identity.ExpectElector(c.Cluster.ClusterID))
	}
	return nil
}
