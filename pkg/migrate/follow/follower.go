// Package follow keeps a bucket's history equal to that of a running etcd, which it only reads. It
// also supplies the last writes for a cutover. See DESIGN.md.
package follow

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/compactor"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// DefaultInterval is the time between two chunks.
	DefaultInterval = 5 * time.Second
	// DefaultUpkeepInterval is the time between two passes of the compactor.
	DefaultUpkeepInterval = 5 * time.Minute

	// exitTimeout bounds the last chunk and the last report.
	exitTimeout = 10 * time.Second
	// unreadablePause spaces the attempts to load files that are archived, or of a later release.
	unreadablePause = 10 * time.Minute
)

// Options configures a Follower. All fields but Dir and BucketFailed are required.
type Options struct {
	Etcd  *remote.Client
	Store objectstore.Store // after Claim, with its keys
	Name  string            // the same after a restart
	Dir   string            // for temporary files

	// BucketFailed tells whether a request to the bucket has failed during the process's start.
	BucketFailed bool

	Interval       time.Duration
	UpkeepInterval time.Duration
	// Compact makes a pass of the compactor.
	Compact func(context.Context, compactor.History) error
	Hazards func(context.Context) []expiry.Hazard

	Logger  hclog.Logger
	Metrics *Metrics
}

// Follower copies etcd's revisions into a bucket. Any number may run, and each may be killed or
// paused at any point. cluster.json names the one that writes, and the others are spares.
//
// Run's goroutine takes one step after another. Each step checks that this follower is the writer,
// and then does the work of its stage. Only apply changes the stage, as condition.next decides. A step
// that fails without an event is repeated after a pause.
//
// Three other goroutines work beside it. The feed reads etcd's watch into a spool, so that etcd never
// waits for the bucket. The maintenance checks the bucket, compares it with etcd, and runs the
// compactor. It changes no stage, but passes damage and differences to Run's goroutine. The third
// writes the report, from which status and the spares learn whether the writer works.
type Follower struct {
	o         Options
	id        string
	snapshots *snapshot.Store
	limiter   snapshotLimiter
	updating  sync.Mutex // serializes this follower's changes to cluster.json
	reporting sync.Mutex // keeps its reports in order

	// These fields belong to Run's goroutine.
	condition     condition
	log           *log      // nil unless the stage hasLog
	gap           *gapError // why the stage is stageSnapshotting
	difference    error     // why the stage is stageStopped
	watch         *watch    // may be nil; it outlasts stages, and failures of the bucket
	patientUntil  time.Time // until then, this follower replaces a writer only if that has exited
	wasWriter     bool
	writerSince   observedTime
	lastReport    observedTime
	announced     phase
	snapshotEnded time.Time
	snapshotErr   error

	maintenanceErrs chan error    // those that stop copying
	reportDue       chan struct{} // capacity 1
	becameWriter    chan struct{} // capacity 1

	caughtUp atomic.Bool // the watch has caught up, and still runs

	mu        sync.Mutex
	report    etcdfollower.Report // the writer's, who may be another follower
	users     knownUsers
	confirmed time.Time // when etcd last seemed to have the bucket's history
}

// New returns a Follower.
func New(o Options) *Follower {
	return &Follower{
		o:               o,
		id:              rand.Text(),
		snapshots:       snapshot.New(o.Store, snapshot.Options{Logger: o.Logger, Dir: o.Dir}),
		limiter:         snapshotLimiter{refill: min(refillPasses*o.UpkeepInterval, longestRefill)},
		maintenanceErrs: make(chan error),
		reportDue:       make(chan struct{}, 1),
		becameWriter:    make(chan struct{}, 1),
	}
}

// Run follows until ctx is done, or returns ErrDone after a cutover. Any other error means that it
// has received revisions, and could not store them before it had to exit.
func (f *Follower) Run(ctx context.Context) error {
	defer f.closeWatch()
	f.patientUntil = time.Now().Add(firstPatience(f.o.BucketFailed, f.o.Interval))
	background, cancel := context.WithCancel(ctx)
	var jobs sync.WaitGroup
	jobs.Go(func() { f.keepReporting(background) })
	jobs.Go(func() { f.runMaintenance(background) })
	err := f.keepFollowing(ctx)
	cancel()
	jobs.Wait()
	if err != nil {
		return err
	}
	ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), exitTimeout)
	defer cancel()
	err = f.drain(ctx)
	f.note(func(r *etcdfollower.Report) { r.Exited = true })
	f.writeReport(ctx)
	if err != nil && !isReplaced(err) {
		return fmt.Errorf("the revisions after %d are not in the bucket: %s", f.log.stored(), message(err))
	}
	return nil
}

// drain stores what has been received, which may be the last writes of an etcd that is lost.
func (f *Follower) drain(ctx context.Context) error {
	w := f.watch
	switch {
	case !f.condition.stage.hasLog():
		return nil
	case w == nil, w.log != f.log:
		return f.log.flush(ctx)
	}
	w.feed.stop()
	for {
		_, err := w.store(ctx)
		f.note(func(r *etcdfollower.Report) { r.Revision = max(r.Revision, f.log.stored()) })
		switch {
		case w.ended != nil:
			return nil
		case errors.As(err, new(*gapError)):
			return f.log.flush(ctx)
		case isReplaced(err):
			return err
		case err != nil: // the bucket is failing: retry until ctx expires
			if wait.For(ctx, time.Second) != nil {
				return err
			}
		}
	}
}

// isReplaced reports whether err means that another process continues the history.
func isReplaced(err error) bool {
	return errors.Is(err, errNotWriter) || errors.Is(err, ErrDone) || errors.Is(err, errReload)
}

// apply moves the follower to its next condition.
func (f *Follower) apply(e event) {
	f.setCondition(f.condition.next(e))
	if e == eventDamageFound {
		signal(f.reportDue)
	}
}

func (f *Follower) setCondition(c condition) {
	f.condition = c
	if !c.stage.hasLog() {
		f.log = nil
	}
	f.note(func(r *etcdfollower.Report) { r.Damaged, r.Doubted = c.damaged, c.doubted })
}

// keepFollowing takes steps until ctx is done, or a cutover has ended the following.
func (f *Follower) keepFollowing(ctx context.Context) error {
	for {
		err := f.step(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, ErrDone):
			return err
		case err != nil:
			_ = wait.For(ctx, f.handleFailure(err))
		}
	}
}

// handleFailure applies the event that a step's error stands for, and returns the pause before the next step.
func (f *Follower) handleFailure(err error) time.Duration {
	e, pause := eventOf(err), f.o.Interval
	switch {
	case e == eventGapFound:
		gap, _ := errors.AsType[*gapError](err)
		isCovered := gap.revision <= f.log.revision // by a snapshot that was stored meanwhile
		if !isCovered {
			f.gap = gap
			f.apply(e)
		}
		return 0
	case e == eventDiverged:
		f.difference = err
		f.apply(e)
		return 0
	case e != eventNone:
		f.apply(e)
	case errors.Is(err, datafile.ErrUnsupported), errors.Is(err, objectstore.ErrArchived):
		pause = unreadablePause
	case bucket.IsFault(err):
		// The writer may have been cut off from the bucket too, with revisions in its spool. Restart the time that a spare
		// gives it, so that it isn't replaced as soon as the bucket is back.
		f.writerSince.at = time.Now()
	}
	f.noteFailure(err)
	return pause
}

// step does the work of the current stage. Copying goes on until something fails.
func (f *Follower) step(ctx context.Context) error {
	if err := f.maintenanceErr(); err != nil {
		return err
	}
	doc, err := f.becomeWriter(ctx)
	if err != nil {
		return err
	}
	if f.condition.stage == stageLoading {
		if err := f.load(ctx, doc.Followed); err != nil {
			return err
		}
	}
	switch f.condition.stage {
	case stageStopped:
		return f.recordStop(ctx)
	case stageSnapshotting:
		return f.continueFromSnapshot(ctx, doc.Followed.Encrypted)
	}
	return f.o.Etcd.Do(ctx, func(member *remote.Endpoint) error {
		err := f.verifyAndCopy(ctx, member)
		if errors.As(err, new(*behindError)) {
			f.apply(eventEtcdBehind)
		}
		return err
	})
}

// recordStop writes the difference into cluster.json, after which no follower becomes the writer.
func (f *Follower) recordStop(ctx context.Context) error {
	err := f.update(ctx, func(doc *registry.Cutover) { doc.Followed.Stopped = f.difference.Error() })
	f.writeReport(ctx) // a report has a copy from which a lost cluster.json is restored, and that copy must record the stop too
	return err
}

// maintenanceErr returns an error of the maintenance that stops copying, if one is waiting.
func (f *Follower) maintenanceErr() error {
	select {
	case err := <-f.maintenanceErrs:
		return err
	default:
		return nil
	}
}

// pendingGap returns nil if chunks may be appended to a history with the given end. Otherwise a snapshot of etcd is needed first: the
// history is empty (end is 0), or a recorded gap reaches beyond its end.
//
// A follower records a gap in cluster.json before it uploads the gap's snapshot. If that follower was only paused, the snapshot may still arrive. So its
// successor must not write chunks across the snapshot's revision, and needs a later snapshot instead.
func pendingGap(history registry.Followed, end record.Revision) *gapError {
	if end == 0 {
		return &gapError{}
	}
	for _, g := range history.Gaps {
		if g.Before > end {
			return &gapError{g.Before - 1, g.Cause}
		}
	}
	return nil
}

// verifyAndCopy copies etcd's revisions until something fails. After a load, or if the watch has ended, it first checks that etcd has
// the log's history. It uses member only if no running watch can continue the log.
func (f *Follower) verifyAndCopy(ctx context.Context, member *remote.Endpoint) error {
	if w := f.watch; w != nil && w.ended != nil {
		f.o.Logger.Warn("the watch of etcd has ended", "event", logevent.EtcdFollowFailed,
			"revision", w.taken, "error", message(w.ended))
		f.closeWatch()
		f.apply(eventWatchEnded)
	}
	if f.condition.stage == stageVerifying {
		if err := f.verify(ctx, member); err != nil {
			f.closeWatch()
			return err
		}
		f.apply(eventVerified)
	}
	return f.copy(ctx)
}

// copy uploads a chunk each interval, until something fails.
func (f *Follower) copy(ctx context.Context) error {
	defer f.caughtUp.Store(false)
	for {
		before := f.log.stored()
		synced, err := f.watch.store(ctx)
		if err == nil && f.log.stored() == before {
			// Uploads check that this follower is still the writer. Nothing was uploaded in this round, so check here.
			err = f.mayWrite(ctx)
		}
		if err := cmp.Or(err, f.maintenanceErr()); err != nil {
			return err
		}
		f.log.newUsers = f.noteUsers(func(k *knownUsers) { k.inBucket = authVersionOf(f.log.users) }).toStore()
		if !synced.IsZero() {
			f.noteSynced(f.log.stored(), synced)
			f.caughtUp.Store(true)
		}
	}
}
