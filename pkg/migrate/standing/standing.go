// Package standing lets a node or an elector stand by for a cutover from etcd. See DESIGN.md.
package standing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/standby"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// pace is how often a process that stands by reads cluster.json, and how often it loads or rehearses again.
type pace struct{ poll, work time.Duration }

var (
	idlePace    = pace{poll: time.Second, work: 5 * time.Second}
	attemptPace = pace{poll: 50 * time.Millisecond, work: time.Second} // writes may be paused
)

// slowLoad is the duration from which a load makes a node count as behind.
const slowLoad = 2 * time.Second

// waiting begins the status line of a process that stands by.
const waiting = "waiting for netsyctl import etcd --cutover"

// Server is the node or elector that stands by. It has functions instead of methods, because an interface
// value of a server would make the linker keep a node's code in netsy-elector.
type Server struct {
	// Rehearse runs the checks of the server's start, and returns the bucket with its keys. dirIsOpen
	// means that an earlier rehearsal has admitted the data directory, which is now locked.
	Rehearse func(ctx context.Context, state *bucket.State, dirIsOpen bool) (objectstore.Store, error)
	// ShowStatus tells the health port and the service manager what the server is waiting for.
	ShowStatus func(line string)
}

// Config describes a process that stands by.
type Config struct {
	Server   Server
	Store    objectstore.Store
	Reporter *standby.Reporter // its report has the process's role
	Ports    []Port            // those that the start opens
	Writes   []string          // one key of each kind that the process writes before the cluster serves
	Disk     Disk              // unused by an elector
	Logger   hclog.Logger
}

// Result is what the start needs to know of the time in which its process stood by.
type Result struct {
	// StoreProven means that the bucket has passed objectstore.Probe.
	StoreProven bool
	// OpenedDir means that the data directory was opened before the node registered, so the node
	// must start as a new incarnation. That is safe, because a voter's directory is never opened.
	OpenedDir bool
	// Survey is the look at the bucket that has ended the wait.
	Survey *bucket.State
}

// By stands by until the process should start. It outlasts a failed rehearsal, so that the cutover
// can show the cause.
func By(ctx context.Context, cfg Config) (Result, error) {
	p := &process{Config: cfg, role: cfg.Reporter.Report().Role, cache: cache{Disk: cfg.Disk}}
	survey, err := p.awaitHandOver(ctx)
	if err := errors.Join(err, p.cache.close()); err != nil {
		return Result{}, err
	}
	cfg.Reporter.Update(func(r *standby.Report) { r.Set(standby.Starting, nil) })
	cfg.Logger.Info("the cutover has ended; starting", "event", logevent.CutoverAwaited)
	return Result{StoreProven: p.storeProven, OpenedDir: p.cache.wasOpened, Survey: survey}, nil
}

// OthersStandBy reports whether a cluster is about to begin with processes that have stood by. A
// latecomer then loads first too, or it could be elected before them, and prolong the pause.
func OthersStandBy(state *bucket.State) bool {
	return state.Document().Kind == registry.KindHandedOver && state.Has(standby.Prefix)
}

// process is the state of a node or an elector until the hand-over.
//
// It polls cluster.json, slowly while etcd is only followed, and quickly during an attempt, when
// etcd's writes may be paused. Between polls it works: it rehearses its start, once for each
// attempt and again after each failure, and a node brings its cache up to date. The outcome goes
// into its report, for which the cutover waits before it fences etcd. The process has opened no
// port but its health port, and has written to the bucket only below probe/.
type process struct {
	Config
	role  presence.Role
	cache cache

	readable    objectstore.Store // the bucket with its keys; nil unless the last rehearsal has passed
	storeProven bool
	fence       uint64 // the fence of the cutover's attempt during the last rehearsal; a new attempt needs a new rehearsal
	worked      time.Time
	sawNodes    bool   // an elector has found a node's report since the hand-over
	announced   string // the last status line
}

func (p *process) awaitHandOver(ctx context.Context) (*bucket.State, error) {
	for {
		state := bucket.Inspect(ctx, p.Store)
		isOver := state.Kind() != bucket.CutoverTarget
		doc, every := state.Document(), idlePace
		c := doc.Cutover
		if c.State == registry.CutoverPending || doc.Kind == registry.KindHandedOver {
			every = attemptPace
		}
		isNew := p.worked.IsZero() || c.Fence != p.fence
		isDue := doc.BelongsToEtcd() && time.Since(p.worked) >= every.work
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case state.Err() != nil:
			p.announce(c, state.Err())
		case doc.Kind == registry.KindAbsent:
			p.announce(c, fmt.Errorf("%s is gone: to begin without a cutover, restart this process", registry.ClusterKey))
		case c.State == registry.CutoverRevoked:
			return state, nil // admission refuses the bucket
		case isNew, isDue:
			p.work(ctx, state)
		case isOver && p.mayStart(ctx, state):
			return state, nil
		}
		_ = wait.For(ctx, every.poll)
	}
}

// mayStart reports whether the process should start after the hand-over. Once a cluster has begun, the cutover can't be aborted. So
// a process waits while its ports are in use, and an elector waits for a node: otherwise a cluster would begin that can't serve.
func (p *process) mayStart(ctx context.Context, state *bucket.State) bool {
	c := state.Document().Cutover
	if err := checkFree(p.Ports); err != nil {
		p.announce(c, err)
		return false
	}
	return p.role == presence.Node || state.InUse() || !p.awaitsNodes(ctx, c)
}

// awaitsNodes reports whether a node has stood by, even if it was then stopped for an abort.
// Otherwise the nodes may be started only once the elector is ready.
func (p *process) awaitsNodes(ctx context.Context, c registry.Cutover) bool {
	if p.sawNodes {
		return true
	}
	roster, err := standby.Read(ctx, p.Store)
	p.sawNodes = roster.Nodes() > 0
	awaits := p.sawNodes || err != nil
	if awaits {
		p.announce(c, err)
	}
	return awaits
}

// work rehearses the start for each attempt and after each failure, and loads what is new.
func (p *process) work(ctx context.Context, state *bucket.State) {
	c := state.Document().Cutover
	if p.cache.isOpen() && p.cache.source != c.FollowedLog() {
		_ = p.cache.close() // the cache is stale, or of another history, which the rehearsal refuses
	}
	needsAdmission := p.role == presence.Node && !p.cache.isOpen()
	var err error
	if p.readable == nil || p.fence != c.Fence || needsAdmission {
		p.readable, err = p.rehearse(ctx, state)
	}
	if err == nil && p.role == presence.Node {
		err = p.load(ctx, c)
	}
	if err != nil {
		p.readable = nil
	}
	p.fence, p.worked = c.Fence, time.Now()
	if ctx.Err() == nil {
		p.announce(c, err)
	}
}

// rehearsalTimeout outlasts the storage client's own retries.
const rehearsalTimeout = 30 * time.Second

// rehearse finds what would fail the start, and returns the bucket with its keys. It writes only below probe/.
func (p *process) rehearse(ctx context.Context, state *bucket.State) (objectstore.Store, error) {
	ctx, cancel := context.WithTimeout(ctx, rehearsalTimeout)
	defer cancel()
	c := state.Document().Cutover
	if err := p.rehearsePorts(ctx, slices.Concat(c.Members, c.Learners)); err != nil {
		return nil, err
	}
	readable, err := p.Server.Rehearse(ctx, state, p.cache.isOpen())
	if err != nil {
		return nil, err
	}
	if !p.storeProven {
		if err := retry.Probe(ctx, p.Store, p.Logger); err != nil {
			return nil, err
		}
		p.storeProven = true
	}
	return readable, bucket.CheckMayWrite(ctx, p.Store, p.Writes...)
}

func (p *process) rehearsePorts(ctx context.Context, members []registry.Member) error {
	for i := range p.Ports {
		port := &p.Ports[i]
		wasEtcds := port.isEtcds
		if err := port.rehearse(ctx, members); err != nil {
			return err
		}
		if port.isEtcds && !wasEtcds {
			p.Logger.Info(fmt.Sprintf("%s is left to etcd until the hand-over; %s chooses another port", port.Address, port.flag()),
				"event", logevent.CutoverAwaited)
		}
	}
	return nil
}

func (p *process) load(ctx context.Context, c registry.Cutover) error {
	slow := time.AfterFunc(slowLoad, func() {
		p.Reporter.Update(func(r *standby.Report) { r.Set(standby.Loading, nil) })
	})
	defer slow.Stop()
	revision, err := p.cache.update(ctx, p.readable, c)
	p.Reporter.Update(func(r *standby.Report) { r.Revision = revision })
	return err
}

// announce gives the state to the cutover, the log, the health port and the service manager.
func (p *process) announce(c registry.Cutover, problem error) {
	p.Reporter.Update(func(r *standby.Report) {
		r.Set(standby.Ready, problem)
		r.Fence = p.fence
	})
	var line string
	switch {
	case problem != nil:
		line = "standing by, but unable to start: " + p.Reporter.Report().Error
	case p.sawNodes:
		line = "the cutover has handed over; waiting for a node to start"
	case c.State == registry.CutoverFollowing:
		line = waiting + ": the bucket follows an etcd"
	default:
		line = waiting + ": the cutover from etcd is " + string(c.State)
	}
	if line == p.announced {
		return
	}
	p.announced = line
	p.Server.ShowStatus(line)
	if problem != nil {
		p.Logger.Warn(line, "event", logevent.StandbyFailing)
		return
	}
	p.Logger.Info(line, "event", logevent.CutoverAwaited)
}
