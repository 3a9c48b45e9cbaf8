package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/admission"
	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/version"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/protocol"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/standby"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Nodes and electors stand by for a cutover from etcd. See internal/etcd/cutover/DESIGN.md.

// pace is how often a process that stands by reads the record, and how often it loads or rehearses again.
type pace struct{ poll, work time.Duration }

var (
	idlePace    = pace{poll: time.Second, work: 5 * time.Second}
	attemptPace = pace{poll: 50 * time.Millisecond, work: time.Second} // writes may be paused
)

const (
	// slowLoad is the duration from which a load makes a node count as behind.
	slowLoad = 2 * time.Second
	// servingReported is how long a node that has stood by reports that it serves. It outlasts the cutover's wait.
	servingReported = 15 * time.Minute
)

// startOrStandBy calls start. If that finds a cutover ahead, it stands by, and calls it again after the hand-over.
func (d *process) startOrStandBy(ctx context.Context, role keyring.Role, start func() error) (err error) {
	d.mayStandBy = true
	if err := start(); !errors.Is(err, admission.ErrCutoverPending) {
		return err
	}
	d.mayStandBy = false
	d.neverJoined.Store(false) // the machine counts as healthy, because it is only waiting
	s := &standingBy{process: d, role: role, copy: standbyCopy{process: d}}
	p := d.describe(role)
	d.reporter = standby.StartReporter(ctx, d.store, standby.Report{
		Role: standby.Role(role), Name: d.NodeID, Elects: s.elects(),
		Version: version.String(), Protocol: protocol.Current, ClusterID: p.ClusterID, Trust: p.Trust, HasKey: p.HasKey,
		State: standby.Loading,
	}, d.log)
	defer func() {
		failure := err
		if ctx.Err() != nil { // it was told to stop
			failure = nil
		}
		d.reporter.Close(failure)
	}()

	if err := errors.Join(s.awaitHandOver(ctx), s.copy.close()); err != nil {
		return err
	}
	d.awaited.Store(nil)
	d.reporter.Update(func(r *standby.Report) { r.Set(standby.Starting, nil) })
	d.log.Info("the cutover has ended; starting", "event", logevent.CutoverAwaited)
	return start()
}

// othersStandBy reports whether a cluster is about to begin with processes that have stood by. A
// latecomer then loads first too, or it could be elected before them, and prolong the pause.
func othersStandBy(state *bucket.State) bool {
	return state.Document().Kind == registry.KindHandedOver && state.Has(standby.Prefix)
}

// reportServing tells the cutover when a process that has stood by is ready.
func (d *process) reportServing(ctx context.Context, ready func() bool) {
	if d.reporter == nil {
		return
	}
	for !ready() {
		if wait.For(ctx, attemptPace.poll) != nil {
			return
		}
	}
	d.reporter.Update(func(r *standby.Report) { r.Set(standby.Serving, nil) })
	if wait.For(ctx, servingReported) == nil {
		d.reporter.Close(nil)
	}
}

// standingBy is the state of a process until the hand-over.
type standingBy struct {
	*process
	role keyring.Role
	copy standbyCopy

	readable objectstore.Store // the bucket with its keys; nil unless the last rehearsal has passed
	fence    uint64            // the attempt at the last rehearsal
	worked   time.Time
	sawNodes bool // an elector has found a node's report since the hand-over
}

// awaitHandOver returns nil when the process should start. It outlasts a failed rehearsal, so that
// the cutover can show the cause.
func (s *standingBy) awaitHandOver(ctx context.Context) error {
	for {
		state := bucket.Inspect(ctx, s.store)
		isOver := state.Kind() != bucket.CutoverTarget
		doc, every := state.Document(), idlePace
		c := doc.Cutover
		if c.State == registry.CutoverPending || doc.Kind == registry.KindHandedOver {
			every = attemptPace
		}
		isNew := s.worked.IsZero() || c.Fence != s.fence
		isDue := doc.BelongsToEtcd() && time.Since(s.worked) >= every.work
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case state.Err() != nil:
			s.announce(c, state.Err())
		case doc.Kind == registry.KindAbsent:
			s.announce(c, fmt.Errorf("%s is gone: to begin without a cutover, restart this process", registry.ClusterKey))
		case c.State == registry.CutoverRevoked:
			return nil // admission refuses it
		case isNew, isDue:
			s.work(ctx, c)
		case isOver && s.mayStart(ctx, state):
			return nil
		}
		_ = wait.For(ctx, every.poll)
	}
}

// mayStart keeps an abort possible for as long as no node can run.
func (s *standingBy) mayStart(ctx context.Context, state *bucket.State) bool {
	if s.role == keyring.RoleElector {
		return state.InUse() || !s.awaitsNodes(ctx, state.Document().Cutover)
	}
	c := state.Document().Cutover
	err := s.checkEtcdHasLeft(c)
	if err != nil {
		s.announce(c, err)
	}
	return err == nil
}

// awaitsNodes reports whether a node has stood by, even if it was then stopped for an abort.
// Otherwise the nodes may be started only once the elector is ready.
func (s *standingBy) awaitsNodes(ctx context.Context, c registry.Cutover) bool {
	if s.sawNodes {
		return true
	}
	roster, err := standby.Read(ctx, s.store)
	s.sawNodes = roster.Nodes() > 0
	awaits := s.sawNodes || err != nil
	if awaits {
		s.announce(c, err)
	}
	return awaits
}

// work rehearses the start for each attempt and after each failure, and loads what is new.
func (s *standingBy) work(ctx context.Context, c registry.Cutover) {
	var err error
	if s.readable == nil || s.fence != c.Fence {
		s.readable, err = s.rehearse(ctx, c)
	}
	if err == nil && s.role == keyring.RoleNode {
		err = s.load(ctx, c)
	}
	if err != nil {
		s.readable = nil
	}
	s.fence, s.worked = c.Fence, time.Now()
	if ctx.Err() == nil {
		s.announce(c, err)
	}
}

func (s *standingBy) load(ctx context.Context, c registry.Cutover) error {
	slow := time.AfterFunc(slowLoad, func() {
		s.reporter.Update(func(r *standby.Report) { r.Set(standby.Loading, nil) })
	})
	defer slow.Stop()
	revision, err := s.copy.update(ctx, s.readable, c)
	s.reporter.Update(func(r *standby.Report) { r.Revision = revision })
	return err
}

// announce gives the state to the cutover, the log, the health port and the service manager.
func (s *standingBy) announce(c registry.Cutover, problem error) {
	s.reporter.Update(func(r *standby.Report) {
		r.Set(standby.Ready, problem)
		r.Fence = s.fence
	})
	why := "the cutover from etcd is " + string(c.State)
	if c.State == registry.CutoverFollowing {
		why = "the bucket follows an etcd"
	}
	line := fmt.Sprintf("%v: %s", admission.ErrCutoverPending, why)
	if s.sawNodes {
		line = "the cutover has handed over; waiting for a node to start"
	}
	if problem != nil {
		line = "standing by, but unable to start: " + s.reporter.Report().Error
	}
	if before := s.awaited.Swap(&line); before != nil && *before == line {
		return
	}
	s.setStatus(line)
	if problem != nil {
		s.log.Warn(line, "event", logevent.StandbyFailing)
		return
	}
	s.log.Info(line, "event", logevent.CutoverAwaited)
}
