package server

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/netsy-io/netsy/internal/admission"
	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/trust"
	"github.com/netsy-io/netsy/pkg/identity"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// join admits a node or an elector. Without a CA, it also creates the process's certificate and publishes it in the
// bucket.
func (d *process) join(ctx context.Context, role identity.Role) (err error) {
	holder := keyring.RoleNode
	if role == identity.RoleElector {
		holder = keyring.RoleElector
	}
	if err := d.admit(ctx, holder); err != nil {
		return err
	}
	d.log.Info("advertising these addresses; use the --advertise-… flags to change them", "event", logevent.AddressChosen,
		"peer", d.AdvertisePeer, "election", d.AdvertiseElection, "client_urls", d.Listeners.AdvertiseURLs)
	mayMove := d.TrustsBucket() || d.GuessesAddress()
	if role == identity.RolePeer && mayMove {
		if err := d.awaitStorage(ctx, func() error { return d.replacePrevious(ctx) }); err != nil {
			return err
		}
	}
	if !d.TrustsBucket() {
		return nil
	}
	id := d.identityAs(role)
	var keys trust.Keyring
	if d.keys != nil {
		keys = d.keys
	}
	if d.member, err = trust.New(d.store, keys, id, identity.Options{Logger: d.log.Named("identity"), Metrics: d.tls}); err != nil {
		return err
	}
	d.source = d.member.Source
	if d.reporter != nil { // writes are paused until the cluster has formed
		d.member.StartsWithOthers()
	}
	if err := d.awaitStorage(ctx, func() error { return d.member.Publish(ctx) }); err != nil {
		return err
	}
	d.log.Info("this process's certificate is in the bucket", "event", logevent.TrustPublished, "identity", id.String(), "key", trust.Key(id))
	return nil
}

func (d *process) identityAs(role identity.Role) identity.Identity {
	return identity.Identity{ClusterID: d.Cluster.ClusterID, Role: role, Name: d.NodeID}
}

func (d *process) leave(ctx context.Context) {
	if d.member != nil {
		if !d.member.OwnsName(ctx) {
			return
		}
		d.member.Leave(ctx)
	}
	if d.keys != nil {
		d.keys.Leave(ctx)
	}
}

// replacePrevious deregisters a dead or outranked node that had this node's id at other addresses, as netsyctl cluster forget would.
// A machine's IP address can change without any action by the operator.
func (d *process) replacePrevious(ctx context.Context) (err error) {
	old := d.decision.Previous
	if d.keys != nil { // check the id again, because the process may have waited a long time for the KMS
		old, err = admission.CheckID(ctx, d.store, d.describe(keyring.RoleNode))
	}
	if old == nil {
		return err
	}
	if slices.Contains(old.PeerURLs, "https://"+d.AdvertisePeer) && slices.Contains(old.ClientURLs, "https://"+d.AdvertiseClient) {
		return nil
	}
	d.log.Info("this node's id was registered at other addresses; registering its new addresses", "event", logevent.NodeMoved,
		"registered", old.PeerURLs[0], "address", d.AdvertisePeer)
	return registry.New(d.store, d.Cluster.ClusterID).Deregister(ctx, *old)
}

// awaitStorage retries fn for as long as it fails with an outage of the bucket.
func (d *process) awaitStorage(ctx context.Context, fn func() error) error {
	backoff := wait.Backoff{First: time.Second, Longest: 5 * time.Second}
	for {
		err := fn()
		if !bucket.IsOutage(err) || ctx.Err() != nil {
			return err
		}
		d.log.Warn("waiting for object storage; if this lasts, check the address in --bucket, the network and the credentials", "event", logevent.StorageAwaited,
			"store", d.store.String(), "error", &inBucketTerms{err})
		if cause := backoff.Wait(ctx); cause != nil {
			return errors.Join(cause, err)
		}
	}
}

// followTrust tracks the bucket's certificates until ctx is done or this process's certificate is no longer accepted.
// The service manager must not restart a revoked process, because each start publishes a new certificate.
func (d *process) followTrust(ctx context.Context, known func() *pb.ClusterState) error {
	var sweeping sync.WaitGroup
	defer sweeping.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	isMember := func(name string) bool {
		return slices.ContainsFunc(known().GetMembers(), func(m *pb.Member) bool { return m.NodeId == name })
	}
	sweeping.Go(func() { d.member.Sweep(ctx, isMember) })
	err := d.member.Run(ctx, func() record.Epoch { return record.Epoch(known().GetEpoch()) })
	if errors.Is(err, trust.ErrRevoked) {
		return &Misconfigured{err}
	}
	return err
}
