package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/server/admission"
)

// progressInterval is how often an idle watch gets a progress notification, if it requested them. kubeadm sets the same
// value for etcd, whose default of 10 minutes is longer than kube-apiserver keeps history. With that default, a watch
// on a rarely changed resource would resume at a compacted revision after a node failure, and its cache would have to
// be reloaded.
const progressInterval = 5 * time.Second

// nodeStart holds the state that is shared by all attempts to start a node.
type nodeStart struct {
	hadData bool        // the data directory may hold writes that the bucket lacks
	health  *healthPort // nil until a start attempt has opened the health port
	started bool        // an attempt has opened the node, so no further attempt follows
}

// RunNode runs a node until ctx is done or a fatal error occurs, together with an elector and a compactor if the
// settings enable them. Only a nil result means that the cluster no longer needs the data directory.
//
// A node with data retries after any fault of the bucket, and answers /keepz meanwhile. If it exited, a scaling group
// would delete a disk that may hold writes that the bucket lacks. A node without data fails as soon as the bucket
// refuses it.
func RunNode(ctx context.Context, o Options) error {
	defer o.Sockets.Close()
	s := &nodeStart{hadData: admission.MayHoldData(ctx, o.Settings.DataDir)}
	err := s.run(ctx, o)
	backoff := wait.Backoff{First: time.Second, Longest: 10 * time.Second}
	for s.hadData && !s.started && bucket.IsFault(err) {
		o.Logger.Error("waiting for object storage, because the data directory may hold writes that it lacks", "event", logevent.StorageAwaited,
			"error", objectstore.Message(err))
		if backoff.Wait(ctx) != nil {
			err = errors.Join(stoppedDuringStart(o), err)
			break
		}
		err = s.run(ctx, o)
	}
	if s.health != nil && !s.started {
		err = errors.Join(err, s.health.close())
	}
	return err
}

func stoppedDuringStart(o Options) error {
	return fmt.Errorf("%w: the node was stopped during its start, and %s may hold writes that the bucket lacks: start it again",
		node.ErrDiskNeeded, o.Settings.DataDir)
}

// run is one attempt of RunNode.
func (s *nodeStart) run(ctx context.Context, o Options) (err error) {
	if err := checkDataDir(o.Settings.DataDir, unix.Access); err != nil {
		return err
	}
	recallNodeID(ctx, o.Settings)
	proc, err := newProcess(ctx, o)
	if s.hadData && s.health == nil && bucket.IsFault(err) { // the bucket can't even be opened
		if err := s.serveHealth(newBareProcess(o)); err != nil {
			return err
		}
	}
	if err != nil {
		return s.notStarted(ctx, o, err)
	}
	defer proc.closeStores()
	if o.created != nil {
		o.created(proc)
	}
	proc.status.neverJoined.Store(!s.hadData)
	if err := s.serveHealth(proc); err != nil {
		return err
	}
	asNode := &nodeProcess{process: proc, addressChanged: make(chan struct{})}
	err = proc.startOrStandBy(ctx, presence.Node, func() error { return s.serve(ctx, asNode) })
	if !s.started {
		return s.notStarted(ctx, o, err)
	}
	return err
}

// serveHealth lets proc answer on the health port, which stays open between attempts.
func (s *nodeStart) serveHealth(proc *process) (err error) {
	if s.health == nil {
		s.health, err = proc.openHealth()
		return err
	}
	s.health.use(proc.startingHealth())
	return nil
}

// notStarted returns the result of an attempt that has ended before the node ran.
func (s *nodeStart) notStarted(ctx context.Context, o Options, err error) error {
	if err = unlessStopped(ctx, o.Logger, err); err == nil && s.hadData {
		return stoppedDuringStart(o)
	}
	return err
}

// serve opens the node, and runs it.
func (s *nodeStart) serve(ctx context.Context, proc *nodeProcess) (err error) {
	electors := &electorClient{proc: proc.process}
	defer func() { err = errors.Join(err, electors.close()) }()
	probes, err := s.openProbes(ctx, proc.process)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, probes.close()) }()
	defer proc.leave(ctx)
	n, err := proc.openNode(ctx, electors.members)
	if err != nil {
		return err
	}
	s.started = true
	if proc.member != nil {
		proc.member.Registered(n.Incarnation(), "https://"+proc.AdvertisePeer)
	}
	probes.use(n.API())
	return proc.serveNode(ctx, n, s.health)
}

// openProbes opens the metrics listeners, unless a cutover is ahead: their ports are then still etcd's.
func (s *nodeStart) openProbes(ctx context.Context, proc *process) (*metricsListeners, error) {
	decide := func() error { return proc.decide(ctx, presence.Node) }
	if proc.mayStandBy(presence.Node) && !s.hadData && admission.IsCache(ctx, proc.DataDir) {
		// This node has stood by. After a reboot it may start before etcd, and would take etcd's metrics port. So it asks
		// the bucket first whether the cutover is still ahead.
		if err := s.fatalAdmissionError(proc.awaitStorage(ctx, decide)); err != nil {
			return nil, err
		}
	}
	probes, err := proc.listeners.openMetricsListeners(proc.metrics, proc.startingReason)
	if err == nil || !proc.mayStandBy(presence.Node) {
		return probes, err
	}
	// A port is in use. If a cutover is ahead, etcd has it and the node should stand by. So ask the bucket before reporting the
	// port, whose error would advise the operator to stop etcd.
	return nil, cmp.Or(s.fatalAdmissionError(decide()), err)
}

// fatalAdmissionError filters the result of an early admission. It returns an error if the node must stand by, or if a node without
// data is refused. A node with data goes on, because it must answer its probes while it waits for the bucket.
func (s *nodeStart) fatalAdmissionError(verdict error) error {
	switch {
	case errors.Is(verdict, admission.ErrCutoverPending), !s.hadData && bucket.IsFault(verdict):
		return verdict
	case !s.hadData && errors.As(verdict, new(*admission.RefusedError)):
		return &Misconfigured{verdict}
	}
	return nil
}
