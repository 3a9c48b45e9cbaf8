package server

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/netsy-io/netsy/internal/admission"
	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/leaderlock"
	"github.com/netsy-io/netsy/internal/bucket/policy"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/trust"
	"github.com/netsy-io/netsy/internal/etcd/standing"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/identity"
)

// movePoll is how often a process checks whether a move or a cutover into its bucket has finished. Writes are paused
// until then.
const movePoll = 500 * time.Millisecond

// admit waits until the process is admitted to its bucket or refused, and then opens the keyring. The process must not
// write to the bucket before it is admitted. It must call d.leave when it stops, even if admit failed.
func (d *process) admit(ctx context.Context, role keyring.Role) error {
	backoff := wait.Backoff{First: time.Second, Longest: 10 * time.Second}
	announceMove := sync.OnceFunc(func() {
		d.neverJoined.Store(false) // the machine counts as healthy, because it can reach its bucket and is only waiting for the move
		d.setStatus("waiting for netsyctl cluster move")
		d.log.Info("waiting for netsyctl cluster move to make this bucket the cluster's home", "event", logevent.MoveAwaited)
	})
	announced := ""
	for {
		err := d.awaitStorage(ctx, func() error { return d.decide(ctx, role) })
		switch {
		case err == nil:
			return d.openKeys(ctx, role)
		case errors.As(err, new(*admission.RefusedError)):
			return &Misconfigured{err}
		case errors.Is(err, admission.ErrMovePending):
			announceMove()
			err = wait.For(ctx, movePoll)
		case errors.Is(err, admission.ErrCutoverPending) && !d.mayStandBy(role):
			d.neverJoined.Store(false)
			d.setStatus(err.Error())
			if announced != err.Error() {
				announced = err.Error()
				d.log.Info(announced, "event", logevent.CutoverAwaited)
			}
			err = wait.For(ctx, movePoll)
		case errors.Is(err, admission.ErrPeersElsewhere):
			d.setStatus("waiting: " + err.Error())
			d.log.Warn("waiting, to avoid starting a second cluster", "event", logevent.PeersElsewhere, "error", err)
			err = backoff.Wait(ctx)
		}
		if err != nil {
			return err
		}
	}
}

// decide surveys the bucket and makes one admission decision. Normal startup, --check and the compactor's --once all
// use it.
func (d *process) decide(ctx context.Context, role keyring.Role) error {
	state := d.survey(ctx)
	if state.Kind() == bucket.Cluster {
		d.adoptClusterID(state.Head())
	}
	nothingToCompact := d.scheduled && state.Kind() == bucket.Empty && !state.InUse()
	if err := state.Err(); err != nil {
		return err
	}
	if nothingToCompact {
		return noClusterIn(d.store)
	}
	if d.mayStandBy(role) && standing.OthersStandBy(state) {
		return admission.ErrCutoverPending
	}
	settings, err := d.examine(ctx, role, func(p admission.Process) (admission.Decision, error) {
		return admission.Decide(ctx, state, p)
	})
	if err != nil {
		return err
	}
	d.adoptSettings(policy.Role(role), settings, state.Head() == nil)
	return nil
}

// survey inspects the bucket. The first decision after standing by continues the survey that has just
// seen the hand-over, which spares the pause three requests.
func (d *process) survey(ctx context.Context) *bucket.State {
	if state := d.stoodBy.Survey; state != nil {
		d.stoodBy.Survey = nil
		return state
	}
	return bucket.Inspect(ctx, d.store)
}

// examine runs the checks that a start and its rehearsal share, around a call of package admission.
// It sets d.decision, and returns the cluster's recorded settings.
func (d *process) examine(ctx context.Context, role keyring.Role, admit func(admission.Process) (admission.Decision, error)) (none policy.Record, err error) {
	if role != keyring.RoleCompactor {
		if err := d.prepareNetwork(ctx); err != nil {
			return none, err
		}
	}
	if d.decision, err = admit(d.describe(role)); err != nil {
		return none, err
	}
	doc, err := policy.Read(ctx, d.store)
	if err != nil {
		return none, err
	}
	if role == keyring.RoleElector && d.TrustsBucket() {
		err = d.checkElectorName(ctx, doc)
	}
	return doc.Record, err
}

// checkElectorName refuses an elector whose name a running one has. Its certificate would replace
// the other's, which would then exit.
func (d *process) checkElectorName(ctx context.Context, doc *policy.Document) error {
	address := ""
	if p := doc.Find(policy.Elector, d.NodeID); p != nil {
		address = p.Address
	} else if h, _ := leaderlock.Read(ctx, d.store, elector.LockKey, d.Cluster.ClusterID); h.LeaderID == "elector-"+d.NodeID {
		address = h.Address // earlier versions don't report
	}
	// twinTimeout keeps a machine that is down from delaying the start of its replacement.
	const twinTimeout = time.Second
	ctx, cancel := context.WithTimeout(ctx, twinTimeout)
	defer cancel()
	want := identity.Expect{ClusterID: d.Cluster.ClusterID, Roles: []identity.Role{identity.RoleElector}, Name: d.NodeID}
	if address == "" || d.network().Handshake(ctx, address, want) != nil {
		return nil
	}
	return &Misconfigured{fmt.Errorf("the elector %s is already running, at %s: give this one another name with --node-id",
		d.NodeID, address)}
}

// prepareNetwork chooses the advertised addresses. It runs after the bucket has responded, which shows that the network
// is up. For a process without a CA, it also creates an unpublished certificate with which to probe other processes.
func (d *process) prepareNetwork(ctx context.Context) error {
	if err := d.chooseAddresses(ctx); err != nil {
		return err
	}
	if !d.TrustsBucket() {
		return nil
	}
	prober, err := trust.New(d.store, nil, d.identityAs(identity.RolePeer), identity.Options{})
	if err == nil {
		d.source = prober.Source
	}
	return err
}

func (d *process) describe(role keyring.Role) admission.Process {
	p := admission.Process{Role: role, ClusterID: d.Cluster.ClusterID, HasKey: d.Cluster.Encryption.Key != ""}
	if role != keyring.RoleCompactor {
		p.Prober, p.Initial, p.StoodBy = d.network(), d.options.Initial, d.reporter != nil
	}
	if d.TrustsBucket() {
		p.Trust = registry.TrustBucket
	}
	if role == keyring.RoleNode {
		p.DataDir, p.OpensPorts = d.DataDir, d.opensPorts()
		p.GuessedAddress = d.GuessesAddress()
		p.Node = registry.Node{NodeID: d.NodeID, ClientURLs: []string{"https://" + d.AdvertiseClient}, PeerURLs: []string{"https://" + d.AdvertisePeer}}
		if m := d.membership(); m != nil {
			p.Node.Member = &registry.Member{Name: m.Name, PeerURLs: m.PeerURLs}
		}
	}
	return p
}

// adoptClusterID gives a process that was configured with only a bucket the id of the cluster there.
func (d *process) adoptClusterID(head *registry.Head) {
	if d.Bucket != "" && d.Cluster.ClusterID == config.DefaultClusterID {
		d.Cluster.ClusterID = head.ClusterID
	}
}

// learnClusterID adopts or checks the cluster id for a process that only reads the bucket, and so needs no admission.
func (d *process) learnClusterID(ctx context.Context) error {
	state := bucket.Inspect(ctx, d.store)
	if d.Bucket == "" || state.Head() == nil {
		return state.Err()
	}
	head := state.Head()
	d.adoptClusterID(head)
	if head.ClusterID != d.Cluster.ClusterID {
		return &registry.ClusterMismatchError{Key: registry.ClusterKey, Want: d.Cluster.ClusterID, Found: head.ClusterID}
	}
	return nil
}
