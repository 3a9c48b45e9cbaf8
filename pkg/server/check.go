package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/server/admission"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// Timeouts of --check. bucketTimeout outlasts the storage client's own retries, and dialTimeout applies to each peer.
const (
	bucketTimeout = 30 * time.Second
	dialTimeout   = 5 * time.Second
)

const (
	// largeUploadSize exceeds a full chunk of the log together with the largest value.
	largeUploadSize = 16 << 20
	// largeUploadTimeout is enough for that upload at 10 Mbit/s. A proxy refuses it at once, by its announced size.
	largeUploadTimeout = 15 * time.Second
)

// checks runs the steps of --check and prints the result of each.
type checks struct {
	*process
	out   io.Writer
	tried int
	bad   int
}

var programRoles = map[config.Program]presence.Role{
	config.NodeProgram: presence.Node, config.ElectorProgram: presence.Elector, config.CompactorProgram: presence.Compactor,
}

// Check implements --check, after the settings have been validated. The argument once is the compactor's --once flag.
// Check makes the same admission decision as a normal start. It writes only the objects that test the bucket,
// and deletes them again.
func Check(ctx context.Context, o Options, program config.Program, once bool, out io.Writer) (err error) {
	p, role := o.Settings, programRoles[program]
	c := &checks{process: newBareProcess(o), out: out}
	c.scheduled = once
	defer c.closeStores()
	if role == presence.Node {
		c.note("data directory "+p.DataDir, checkDataDir(p.DataDir, unix.Access))
		recallNodeID(ctx, p)
	}
	c.ports(ctx, role)
	dials := role != presence.Compactor && c.usesTCP()
	if dials && !c.TrustsBucket() {
		if c.source, err = identity.Open(identity.Options{Files: c.TLS}); err != nil {
			return err
		}
	}
	if c.store = c.bucket(ctx); c.store != nil {
		c.defects(ctx)
		mayHaveProxy := c.Cluster.Storage.Provider != config.ProviderFile
		if mayHaveProxy && role != presence.Elector { // an elector writes only small documents
			c.largeUpload(ctx)
		}
		if c.admitted(ctx, role) {
			c.keyring(ctx)
		}
		if dials {
			c.others(ctx)
		}
	}
	if role == presence.Compactor || p.WithCompactor {
		c.secondBucket(ctx)
	}
	return c.result()
}

func (c *checks) result() error {
	if c.bad > 0 {
		return fmt.Errorf("%d of %d checks failed", c.bad, c.tried)
	}
	return nil
}

func (c *checks) ports(ctx context.Context, role presence.Role) {
	p := c.Process
	for _, l := range []port{
		{"NETSY_BIND_CLIENT", p.BindClient}, {"NETSY_BIND_PEER", p.BindPeer}, {"NETSY_BIND_ELECTION", p.BindElection}, {"NETSY_BIND_HEALTH", p.BindHealth},
	} {
		if l.addr == "" || (l.setting == "NETSY_BIND_ELECTION" && role == presence.Node && !p.WithElector) {
			continue
		}
		c.note("port "+l.addr, l.forRehearsal().Check(ctx))
	}
	for _, e := range p.Listeners.Endpoints() {
		c.note("listener "+e.Address, listenerForRehearsal(e).Check(ctx))
	}
	if err := checkDefaultListener(&p.Listeners); err != nil {
		c.note("the default listener", err)
	}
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

// bucket opens and probes the bucket, and returns nil if it is unusable. It doesn't create a missing directory.
func (c *checks) bucket(ctx context.Context) objectstore.Store {
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	storage := c.Cluster.Storage
	if storage.Open().MissingDir() {
		c.note("bucket "+storage.BucketName+", which doesn't exist yet", nil)
		return missingDir{memstore.New(time.Now), storage.BucketName}
	}
	store, err := openStore(ctx, c.options)
	if err == nil {
		c.opened = append(c.opened, store)
		err = retry.Probe(ctx, store, c.log)
	}
	c.note("bucket "+storage.BucketName, err)
	if err != nil {
		return nil
	}
	return store
}

// defects fails even if the cluster exists, and so would start: its next replacement might not.
func (c *checks) defects(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	c.note("every kind of request to the bucket", objectstore.Exercise(ctx, c.store))
}

// largeUpload finds a proxy's size limit, which would otherwise show only when a large write stops all others. A slow
// uplink is no failure.
func (c *checks) largeUpload(ctx context.Context) {
	bounded, cancel := context.WithTimeout(ctx, largeUploadTimeout)
	defer cancel()
	what := "an upload of " + text.Size(largeUploadSize)
	err := objectstore.Accepts(bounded, c.store, largeUploadSize)
	if err != nil && !errors.Is(err, objectstore.ErrPermanent) {
		fmt.Fprintf(c.out, "unknown %s didn't finish, so a proxy's size limit may go unnoticed: %v\n", what, err)
		return
	}
	c.note(what, err)
}

// missingDir is an empty bucket that stands in for a bucket directory that doesn't exist yet, but that startup would
// create.
type missingDir struct {
	objectstore.Store
	path string
}

func (m missingDir) String() string { return m.path }

// admitted reports whether a start would be admitted, now or after a cutover. Waiting for a move is no failure.
func (c *checks) admitted(ctx context.Context, role presence.Role) bool {
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	what, err := fmt.Sprintf("this %s in this bucket", role), c.decide(ctx, role)
	switch {
	case errors.Is(err, admission.ErrMovePending):
		c.note(what+", after netsyctl cluster move", nil)
	case errors.Is(err, admission.ErrRestorePending):
		c.note(what+", after netsyctl restore", nil)
	case errors.Is(err, admission.ErrCutoverPending):
		err := c.rehearseAdmission(ctx, role, bucket.Inspect(ctx, c.store), false)
		c.note(what+", after netsyctl import etcd --cutover", err)
		return err == nil && !c.scheduled
	default:
		c.note(what, err)
	}
	return err == nil
}

// keyring checks that the master key opens the keyring, or that the bucket needs no key.
func (c *checks) keyring(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	master, err := keyring.ParseMaster(c.Cluster.Encryption.Key)
	switch {
	case err != nil:
	case c.scheduled || master == nil:
		err = c.readKeys(ctx)
	default:
		err = keyring.Check(ctx, keyring.Options{Store: c.store, Master: master, Dir: c.savedKeyringDir()})
	}
	if master != nil {
		c.note(master.String(), err)
	} else if err != nil {
		c.note("master key", err)
	}
}

// others connects to each registered node and to the leading elector.
func (c *checks) others(ctx context.Context) {
	// Without a CA, only TCP can be tested: peers reject a certificate that isn't published in the bucket.
	connect := func(ctx context.Context, addr string, _ identity.Expect) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	if !c.TrustsBucket() {
		connect = func(ctx context.Context, addr string, want identity.Expect) (net.Conn, error) {
			return (&tls.Dialer{Config: c.source.ClientTLS(want)}).DialContext(ctx, "tcp", addr)
		}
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
	nodes, problems, err := registry.New(c.store, c.Cluster.ClusterID).NewNodeList().Refresh(ctx)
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
	if !c.TrustsBucket() {
		c.userless(clusterview.AskAll(ctx, nodes, clusterview.AskBy(peer.Dialer{Source: c.source, ClusterID: c.Cluster.ClusterID})))
	}
	holder, err := leaderlock.Read(ctx, c.store, elector.LockKey, c.Cluster.ClusterID)
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
	case err != nil:
		c.note("elector", err)
	case holder.Address != "" && holder.Address != c.AdvertiseElection:
		dial("elector "+holder.LeaderID, holder.Address, identity.ExpectElector(c.Cluster.ClusterID))
	}
}

// userless warns of the client certificates that nodes have refused, because Auth is on and no user has their name.
func (c *checks) userless(asked []clusterview.Asked) {
	var names []string
	for _, a := range asked {
		names = append(names, a.Answer.GetClients().GetWithoutUser()...)
	}
	slices.Sort(names)
	if names = slices.Compact(names); len(names) > 0 {
		fmt.Fprintf(c.out, "warning client certificates: the nodes refuse %q, because Auth is on. %s\n", names, findings.GiveAUser)
	}
}
