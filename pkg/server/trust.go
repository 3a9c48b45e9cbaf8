package server

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/trust"
	"github.com/netsy-io/netsy/pkg/identity"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/server/admission"
)

// join admits a node or an elector. Without a CA, it also creates the process's certificate and publishes it in the
// bucket.
func (proc *process) join(ctx context.Context, role identity.Role) (err error) {
	holder := presence.Node
	if role == identity.RoleElector {
		holder = presence.Elector
	}
	if err := proc.admit(ctx, holder); err != nil {
		return err
	}
	proc.log.Info("advertising these addresses; use the --advertise-… flags to change them", "event", logevent.AddressChosen,
		"peer", proc.AdvertisePeer, "election", proc.AdvertiseElection, "client_urls", proc.Listeners.AdvertiseURLs)
	mayMove := proc.TrustsBucket() || proc.GuessesAddress()
	if role == identity.RolePeer && mayMove {
		if err := proc.awaitStorage(ctx, func() error { return proc.replacePrevious(ctx) }); err != nil {
			return err
		}
	}
	if !proc.TrustsBucket() {
		return nil
	}
	id := proc.identityAs(role)
	var keys trust.Keyring
	if proc.keys != nil {
		keys = proc.keys
	}
	if proc.member, err = trust.New(proc.store, keys, id, identity.Options{Logger: proc.log.Named("identity"), Metrics: proc.tls}); err != nil {
		return err
	}
	proc.source = proc.member.Source
	if proc.reporter != nil { // after a cutover, clients wait until the processes have found each other's certificates
		proc.member.StartsWithOthers()
	}
	if err := proc.awaitStorage(ctx, func() error { return proc.member.Publish(ctx) }); err != nil {
		return err
	}
	proc.log.Info("this process's certificate is in the bucket", "event", logevent.TrustPublished, "identity", id.String(), "key", trust.Key(id))
	return nil
}

func (proc *process) identityAs(role identity.Role) identity.Identity {
	return identity.Identity{ClusterID: proc.Cluster.ClusterID, Role: role, Name: proc.NodeID}
}

// leave withdraws the process's certificate and its registration as a holder of keys. If another process has taken over this process's
// name, both belong to that process, and stay.
func (proc *process) leave(ctx context.Context) {
	if proc.member != nil {
		if !proc.member.OwnsName(ctx) {
			return
		}
		proc.member.Leave(ctx)
	}
	if proc.keys != nil {
		proc.keys.Leave(ctx)
	}
}

// replacePrevious deregisters a dead or outranked node that had this node's id at other addresses, as netsyctl cluster forget would.
// A machine's IP address can change without any action by the operator.
func (proc *process) replacePrevious(ctx context.Context) (err error) {
	old := proc.decision.Previous
	if proc.keys != nil { // check the id again, because the process may have waited a long time for the KMS
		old, err = admission.CheckID(ctx, proc.store, proc.describe(presence.Node))
	}
	if old == nil {
		return err
	}
	if slices.Contains(old.PeerURLs, "https://"+proc.AdvertisePeer) && slices.Contains(old.ClientURLs, "https://"+proc.AdvertiseClient) {
		return nil
	}
	proc.log.Info("this node's id was registered at other addresses; registering its new addresses", "event", logevent.NodeMoved,
		"registered", old.PeerURLs[0], "address", proc.AdvertisePeer)
	return registry.New(proc.store, proc.Cluster.ClusterID).Deregister(ctx, *old)
}

// awaitStorage retries fn for as long as it fails with an outage of the bucket.
func (proc *process) awaitStorage(ctx context.Context, fn func() error) error {
	backoff := wait.Backoff{First: time.Second, Longest: 5 * time.Second}
	for {
		err := fn()
		if !bucket.IsOutage(err) || ctx.Err() != nil {
			return err
		}
		proc.log.Warn("waiting for object storage; if this lasts, check the address in --bucket, the network and the credentials", "event", logevent.StorageAwaited,
			"store", proc.store.String(), "error", &inBucketTerms{err})
		if cause := backoff.Wait(ctx); cause != nil {
			return errors.Join(cause, err)
		}
	}
}

// trackTrust tracks the bucket's certificates until ctx is done or this process's certificate is no longer accepted.
// The service manager must not restart a revoked process, because each start publishes a new certificate.
func (proc *process) trackTrust(ctx context.Context, known func() *pb.ClusterState) error {
	var sweeping sync.WaitGroup
	defer sweeping.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	isMember := func(name string) bool {
		return slices.ContainsFunc(known().GetMembers(), func(m *pb.Member) bool { return m.NodeId == name })
	}
	sweeping.Go(func() { proc.member.Sweep(ctx, isMember) })
	err := proc.member.Run(ctx, func() record.Epoch { return record.Epoch(known().GetEpoch()) })
	if errors.Is(err, trust.ErrRevoked) {
		return &Misconfigured{err}
	}
	return err
}
