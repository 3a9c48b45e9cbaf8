package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/bucket/trust"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/migrate/standing"
	"github.com/netsy-io/netsy/pkg/server/admission"
)

// movePoll is how often a process checks whether a move, a restore or a cutover into its bucket has finished. Writes
// are paused until then.
const movePoll = 500 * time.Millisecond

// admit waits until the process is admitted to its bucket or refused, and then opens the keyring. The process must not
// write to the bucket before it is admitted. It must call proc.leave when it stops, even if admit failed.
func (proc *process) admit(ctx context.Context, role presence.Role) error {
	backoff := wait.Backoff{First: time.Second, Longest: 10 * time.Second}
	announced := ""
	awaitCommand := func(event, reason string) error {
		proc.status.neverJoined.Store(false) // the machine counts as healthy, because it can reach its bucket and is only waiting
		proc.status.wait(reason)
		if announced != reason {
			announced = reason
			proc.log.Info(reason, "event", event)
		}
		return wait.For(ctx, movePoll)
	}
	for {
		err := proc.awaitStorage(ctx, func() error { return proc.decide(ctx, role) })
		proc.status.waitingFor.Store(nil)
		switch {
		case err == nil:
			if err := proc.setReplacedDataAside(); err != nil {
				return err
			}
			return proc.openKeys(ctx, role)
		case errors.As(err, new(*admission.RefusedError)):
			return &Misconfigured{err}
		case errors.Is(err, admission.ErrMovePending):
			err = awaitCommand(logevent.MoveAwaited, "waiting for netsyctl cluster move")
		case errors.Is(err, admission.ErrRestorePending):
			err = awaitCommand(logevent.RestoreAwaited, err.Error())
		case errors.Is(err, admission.ErrCutoverPending) && !proc.mayStandBy(role):
			err = awaitCommand(logevent.CutoverAwaited, err.Error())
		case errors.Is(err, admission.ErrNoCluster):
			proc.status.showWaiting(logevent.ClusterAwaited, "waiting for a cluster", err)
			err = backoff.Wait(ctx)
		case errors.Is(err, admission.ErrPeersElsewhere):
			proc.status.set("waiting: " + err.Error())
			proc.log.Warn("waiting, to avoid starting a second cluster", "event", logevent.PeersElsewhere, "error", err)
			err = backoff.Wait(ctx)
		case errors.Is(err, admission.ErrOldNode):
			proc.status.showWaiting(logevent.OldNode, "waiting for an old process to stop", err)
			err = backoff.Wait(ctx)
		}
		if err != nil {
			return err
		}
	}
}

// decide surveys the bucket and makes one admission decision. Normal startup, --check and the compactor's --once all
// use it.
func (proc *process) decide(ctx context.Context, role presence.Role) error {
	state := proc.survey(ctx)
	if state.Kind() == bucket.Cluster {
		proc.adoptClusterID(state.Head())
	}
	nothingToCompact := proc.scheduled && state.Kind() == bucket.Empty && !state.InUse()
	if err := state.Err(); err != nil {
		return err
	}
	if nothingToCompact {
		return noClusterIn(proc.store)
	}
	if proc.mayStandBy(role) && standing.OthersStandBy(state) {
		return admission.ErrCutoverPending
	}
	recorded, err := proc.checkAdmission(ctx, role, func(p admission.Process) (admission.Decision, error) {
		return admission.Decide(ctx, state, p)
	})
	if errors.Is(err, admission.ErrNoCluster) {
		return proc.adviseInit(err)
	} else if err != nil {
		return err
	}
	proc.adoptSettings(role, recorded, state.Head() == nil)
	return nil
}

// survey inspects the bucket. After standing by, the first call reuses the inspection that saw the cutover finish. Clients can't write
// until this process has started, and that saves them three round trips.
func (proc *process) survey(ctx context.Context) *bucket.State {
	if state := proc.stoodBy.Survey; state != nil {
		proc.stoodBy.Survey = nil
		return state
	}
	return bucket.Inspect(ctx, proc.store)
}

// checkAdmission runs the checks that a start and its rehearsal share, around a call of package admission.
// It sets proc.decision, and returns the cluster's recorded settings.
func (proc *process) checkAdmission(ctx context.Context, role presence.Role, admit func(admission.Process) (admission.Decision, error)) (none settings.Record, err error) {
	if role != presence.Compactor {
		if err := proc.prepareNetwork(ctx); err != nil {
			return none, err
		}
	}
	if proc.decision, err = admit(proc.describe(role)); err != nil {
		return none, err
	}
	doc, err := settings.Read(ctx, proc.store)
	if err != nil {
		return none, err
	}
	if role == presence.Elector && proc.TrustsBucket() {
		err = proc.checkElectorName(ctx, doc)
	}
	return doc.Record, err
}

// checkElectorName refuses this elector if a running elector has the same name. Without a CA, certificates are stored by name. This
// process would overwrite the other elector's certificate, and that elector would exit.
func (proc *process) checkElectorName(ctx context.Context, doc *settings.Document) error {
	address := ""
	if p := doc.Find(presence.Elector, proc.NodeID); p != nil {
		address = p.Address
	} else if h, _ := leaderlock.Read(ctx, proc.store, elector.LockKey, proc.Cluster.ClusterID); h.LeaderID == "elector-"+proc.NodeID {
		address = h.Address // an elector of an earlier version has no report, and shows its address only in the lock
	}
	// twinTimeout keeps a machine that is down from delaying the start of its replacement.
	const twinTimeout = time.Second
	ctx, cancel := context.WithTimeout(ctx, twinTimeout)
	defer cancel()
	want := identity.Expect{ClusterID: proc.Cluster.ClusterID, Roles: []identity.Role{identity.RoleElector}, Name: proc.NodeID}
	if address == "" || proc.network().Handshake(ctx, address, want) != nil {
		return nil
	}
	return &Misconfigured{fmt.Errorf("the elector %s is already running, at %s: give this one another name with --node-id",
		proc.NodeID, address)}
}

// prepareNetwork chooses the advertised addresses. It runs after the bucket has responded, which shows that the network
// is up. For a process without a CA, it also creates an unpublished certificate with which to probe other processes.
func (proc *process) prepareNetwork(ctx context.Context) error {
	if err := proc.chooseAddresses(ctx); err != nil {
		return err
	}
	if !proc.TrustsBucket() {
		return nil
	}
	prober, err := trust.New(proc.store, nil, proc.identityAs(identity.RolePeer), identity.Options{})
	if err == nil {
		proc.source = prober.Source
	}
	return err
}

func (proc *process) describe(role presence.Role) admission.Process {
	p := admission.Process{Role: role, ClusterID: proc.Cluster.ClusterID, HasKey: proc.Cluster.Encryption.Key != "", MayBegin: proc.options.mayBegin()}
	if role != presence.Compactor {
		p.Prober, p.Initial, p.StoodBy = proc.network(), proc.options.initial(), proc.reporter != nil
	}
	if proc.TrustsBucket() {
		p.Trust = registry.TrustBucket
	}
	if role == presence.Node {
		p.DataDir, p.OpensPorts = proc.DataDir, proc.opensPorts()
		p.GuessedAddress = proc.GuessesAddress()
		p.Node = registry.Node{NodeID: proc.NodeID, ClientURLs: []string{"https://" + proc.AdvertiseClient}, PeerURLs: []string{"https://" + proc.AdvertisePeer}}
		if m := proc.membership(); m != nil {
			p.Node.Member = &registry.Member{Name: m.Name, PeerURLs: m.PeerURLs}
		}
	}
	return p
}

// adoptClusterID gives a process that was configured with only a bucket the id of the cluster there.
func (proc *process) adoptClusterID(head *registry.Head) {
	if proc.Bucket != "" && proc.Cluster.ClusterID == config.DefaultClusterID {
		proc.Cluster.ClusterID = head.ClusterID
	}
}

// learnClusterID adopts or checks the cluster id for a process that only reads the bucket, and so needs no admission.
func (proc *process) learnClusterID(ctx context.Context) error {
	state := bucket.Inspect(ctx, proc.store)
	if proc.Bucket == "" || state.Head() == nil {
		return state.Err()
	}
	head := state.Head()
	proc.adoptClusterID(head)
	if head.ClusterID != proc.Cluster.ClusterID {
		return &registry.ClusterMismatchError{Key: registry.ClusterKey, Want: proc.Cluster.ClusterID, Found: head.ClusterID}
	}
	return nil
}
