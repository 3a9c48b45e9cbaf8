package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"

	"github.com/netsy-io/netsy/pkg/base/version"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/standby"
	"github.com/netsy-io/netsy/pkg/bucket/trust"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/migrate/standing"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/server/admission"
)

// startOrStandBy calls start. If that finds a cutover ahead, the node or elector stands by, and calls
// start again once the cutover has handed etcd's history over.
func (proc *process) startOrStandBy(ctx context.Context, role presence.Role, start func() error) (err error) {
	if err := start(); !errors.Is(err, admission.ErrCutoverPending) {
		return err
	}
	proc.status.neverJoined.Store(false) // the machine counts as healthy, because it is only waiting
	s := standbyServer{proc, role}
	proc.reporter = standby.StartReporter(ctx, proc.store, s.report(standby.Loading), proc.log)
	defer func() {
		failure := err
		if ctx.Err() != nil { // it was told to stop
			failure = nil
		}
		proc.reporter.Close(failure)
	}()

	proc.stoodBy, err = standing.By(ctx, standing.Config{
		Server: standing.Server{Rehearse: s.rehearse, ShowStatus: s.showStatus},
		Store:  proc.store, Reporter: proc.reporter, Logger: proc.log,
		Ports: s.portsToOpen(), Writes: s.keysToWrite(), Disk: proc.disk(),
	})
	if err != nil {
		return err
	}
	proc.status.waitingFor.Store(nil)
	return start()
}

// mayStandBy reports whether a cutover that is ahead makes the process stand by, instead of only waiting.
func (proc *process) mayStandBy(role presence.Role) bool {
	hasStoodBy := proc.reporter != nil
	return role != presence.Compactor && !hasStoodBy
}

func (proc *process) disk() standing.Disk {
	return standing.Disk{Dir: proc.DataDir, ClusterID: proc.Cluster.ClusterID, NodeID: proc.NodeID, Logger: proc.log}
}

// reportServing tells a cutover that may be waiting when the node is ready.
func (proc *nodeProcess) reportServing(ctx context.Context, ready func() bool) {
	reporter := proc.reporter
	if reporter == nil {
		beganByCutover := proc.decision.Cutover.State == registry.CutoverDone
		if !beganByCutover || !standing.IsAwaited(ctx, proc.store, proc.NodeID) {
			return
		}
		reporter = standby.StartReporter(ctx, proc.store, standbyServer{proc.process, presence.Node}.report(standby.Starting), proc.log)
		defer reporter.Close(nil)
	}
	standing.ReportServing(ctx, reporter, ready)
}

// rehearseAdmission checks that the process would be admitted once the cutover has handed over.
func (proc *process) rehearseAdmission(ctx context.Context, role presence.Role, state *bucket.State, dirIsOpen bool) error {
	_, err := proc.checkAdmission(ctx, role, func(p admission.Process) (admission.Decision, error) {
		p.DirIsOpen = dirIsOpen
		return admission.Rehearse(ctx, state, p)
	})
	return err
}

// standbyServer has the functions of a standing.Server.
type standbyServer struct {
	*process
	role presence.Role
}

func (s standbyServer) report(state standby.State) standby.Report {
	p := s.describe(s.role)
	return standby.Report{
		Role: s.role, Name: s.NodeID, Elects: s.elects(),
		Version: version.String(), Protocol: protocol.Current, ClusterID: p.ClusterID, Trust: p.Trust, HasKey: p.HasKey,
		State: state,
	}
}

func (s standbyServer) showStatus(line string) {
	s.status.waitingFor.Store(&line)
	s.status.set(line)
}

func (s standbyServer) rehearse(ctx context.Context, state *bucket.State, dirIsOpen bool) (objectstore.Store, error) {
	if err := s.rehearseAdmission(ctx, s.role, state, dirIsOpen); err != nil {
		return nil, err
	}
	if s.source != nil && !s.TrustsBucket() {
		if err := s.source.CheckExpiry(); err != nil {
			return nil, err
		}
	}
	return s.rehearseKey(ctx)
}

func (s standbyServer) rehearseKey(ctx context.Context) (objectstore.Store, error) {
	master, err := keyring.ParseMaster(s.Cluster.Encryption.Key)
	if err != nil {
		return nil, err
	}
	if master == nil {
		return s.store, keyring.CheckPlain(ctx, s.store, s.DataDir)
	}
	ring, err := keyring.Open(ctx, s.store, master)
	if errors.Is(err, keyring.ErrNoKeyring) {
		return nil, errors.New("it has a master key, but etcd's copy is not encrypted: copy etcd with that key, " +
			"or leave out --encryption-key until after the cutover")
	} else if err != nil {
		return nil, err
	}
	err = keyring.Check(ctx, keyring.Options{Store: s.store, Master: master, Dir: s.DataDir})
	if errors.Is(err, keyring.ErrForeign) {
		// The usual advice, to copy the disk's keyring to the bucket, would make etcd's copy unreadable.
		err = fmt.Errorf("%s is not this bucket's keyring, but one from an earlier start: move it away",
			filepath.Join(s.DataDir, keyring.Key))
	}
	return encryption.With(s.store, ring), err
}

// keysToWrite returns one key of each kind that the process writes before the cluster serves.
func (s standbyServer) keysToWrite() []string {
	keys, certified := []string{registry.ClusterKey}, identity.RoleElector
	if s.role == presence.Node {
		keys = append(keys, registry.NodeKey(s.NodeID), objectlog.ChunkKey(1))
		certified = identity.RolePeer
	}
	if s.elects() {
		keys = append(keys, bucket.ElectorLockKey, registry.MembersKey)
	}
	if s.TrustsBucket() {
		keys = append(keys, trust.Key(s.identityAs(certified)))
	}
	if s.Cluster.Encryption.Key != "" {
		keys = append(keys, bucket.KeyHolderPrefix+string(s.role)+"/"+s.NodeID)
	}
	return keys
}

func (s standbyServer) elects() bool { return s.role == presence.Elector || s.WithElector }

// portsToOpen returns the sockets that the start opens after the cutover.
func (s standbyServer) portsToOpen() (ports []standing.Port) {
	add := func(opens bool, p port) {
		if opens && p.addr != "" {
			ports = append(ports, p.forRehearsal())
		}
	}
	isNode, given := s.role == presence.Node, s.options.Sockets
	add(isNode && given.Client == nil, port{"NETSY_BIND_CLIENT", s.BindClient})
	add(isNode && given.Peer == nil, port{"NETSY_BIND_PEER", s.BindPeer})
	add(s.elects(), port{"NETSY_BIND_ELECTION", s.BindElection})
	if !isNode {
		return ports
	}
	for _, e := range s.Listeners.Endpoints() {
		ports = append(ports, listenerForRehearsal(e))
	}
	return ports
}

func (p port) forRehearsal() standing.Port {
	open := func(address string) (net.Listener, error) { return port{p.setting, address}.openUnless(nil) }
	return standing.Port{Setting: p.setting, Network: "tcp", Address: p.addr, Open: open}
}

func listenerForRehearsal(e config.Endpoint) standing.Port {
	open := func(address string) (net.Listener, error) {
		return listenAtOne(config.Endpoint{Flag: e.Flag, Network: e.Network, Address: address})
	}
	return standing.Port{Setting: e.Variable(), Network: e.Network, Address: e.Address, IsListener: true, Open: open}
}
