// Package follow keeps a bucket's history equal to that of a running etcd, which it only reads. It
// also supplies the last writes for a cutover. See DESIGN.md.
package follow

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/hazard"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/etcd/remote"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// DefaultInterval is the time between two chunks. It costs 2.60 USD a month on S3.
	DefaultInterval = 5 * time.Second
	// DefaultUpkeepInterval is the time between two passes of the compactor.
	DefaultUpkeepInterval = 5 * time.Minute
	// GapShown is how long commands warn of a gap.
	GapShown = 24 * time.Hour

	// exitTimeout bounds the last chunk and the last report.
	exitTimeout = 10 * time.Second
	// damagePause spaces the attempts to read a damaged history, each of which downloads snapshots.
	damagePause = 10 * time.Minute
)

// Options configures a Follower. All fields but Dir are required.
type Options struct {
	Etcd  *remote.Client
	Store objectstore.Store // after Claim, with its keys
	Name  string            // the same after a restart
	Dir   string            // for temporary files

	Interval       time.Duration
	UpkeepInterval time.Duration
	// Compact makes a pass of the compactor, given etcd's compaction revision.
	Compact func(context.Context, record.Revision) error
	Hazards func(context.Context) []hazard.Hazard

	Logger  hclog.Logger
	Metrics *Metrics
}

// Follower copies etcd's revisions into a bucket. Any number may run, and each may be killed or
// paused at any point. One writes, and the others stand by.
type Follower struct {
	o         Options
	id        string
	snapshots *snapshot.Store

	// These fields belong to Run's goroutine.
	log           *log      // nil until it is opened
	gap           *gapError // why the log can't be continued
	difference    error     // an ErrDiverged that the bucket doesn't record yet
	hadTurn       bool
	phase         phase
	snapshotEnded time.Time
	snapshotPause time.Duration
	snapshotErr   error // what to report during that pause

	differences chan error    // from the comparison; capacity 1
	news        chan struct{} // the report is due early; capacity 1

	mu     sync.Mutex
	report Report // the writer's, who may be another follower
}

// New returns a Follower.
func New(o Options) *Follower {
	return &Follower{
		o:           o,
		id:          rand.Text(),
		snapshots:   snapshot.New(o.Store, snapshot.Options{Logger: o.Logger, Dir: o.Dir}),
		differences: make(chan error, 1),
		news:        make(chan struct{}, 1),
	}
}

// Run follows until ctx is done, and then returns nil. It outlasts any error that is not final.
func (f *Follower) Run(ctx context.Context) error {
	background, cancel := context.WithCancel(ctx)
	var jobs sync.WaitGroup
	jobs.Go(func() { f.keepReporting(background) })
	jobs.Go(func() { f.keepUp(background) })
	err := f.keepFollowing(ctx)
	cancel()
	jobs.Wait()

	ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), exitTimeout)
	defer cancel()
	if f.log != nil && f.difference == nil && f.log.flush(ctx) == nil {
		f.note(func(r *Report) { r.Revision = f.log.stored() })
	}
	f.note(func(r *Report) { r.Exited = true })
	f.writeReport(ctx)
	return err
}

func (f *Follower) keepFollowing(ctx context.Context) error {
	for {
		err := f.follow(ctx)
		pause := f.o.Interval
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil, errors.As(err, &f.gap):
			continue
		case errors.Is(err, ErrDiverged):
			f.difference = err
			continue
		case errors.Is(err, errReload), errors.Is(err, errNotWriter), errors.Is(err, errStopped):
			f.log = nil
		case errors.Is(err, replay.ErrUnreachable):
			pause = damagePause
		}
		f.noteFailure(err)
		if IsFinal(err) {
			return err
		}
		_ = wait.For(ctx, pause)
	}
}

// follow takes the next step: it returns nil after a snapshot or a stop, and otherwise copies until
// something fails.
func (f *Follower) follow(ctx context.Context) (err error) {
	doc, err := f.takeTurn(ctx)
	if err != nil {
		return err
	}
	if f.difference != nil {
		return f.update(ctx, func(doc *registry.Cutover) { doc.Followed.Stopped = f.difference.Error() })
	}
	if f.log == nil {
		if f.log, err = openLog(ctx, f.o.Store, objectlog.Options{Logger: f.o.Logger}, f.mayWrite); err != nil {
			return err
		}
		f.gap = openGap(doc.Followed, f.log.revision)
	}
	if f.gap == nil {
		return f.log.withWatch(ctx, f.o.Etcd, func(w *watch) error { return f.copy(ctx, w) })
	}
	if err := f.startOver(ctx, f.gap); err != nil {
		return err
	}
	f.log = nil
	return nil
}

// openGap returns the gap at the end of a history, or nil. Once a gap is recorded, its snapshot
// may arrive at any time, so no chunk may reach beyond that.
func openGap(history registry.Followed, end record.Revision) *gapError {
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

func (f *Follower) copy(ctx context.Context, w *watch) error {
	for {
		began := time.Now()
		if err := w.sync(ctx); err != nil {
			return err
		}
		f.noteSynced(f.log.stored(), began)
		if err := w.collect(ctx, began.Add(f.o.Interval)); err != nil {
			return err
		}
		if len(f.differences) > 0 {
			return <-f.differences
		}
		if len(f.log.pending) == 0 { // no chunk will ask
			if err := f.mayWrite(ctx); err != nil {
				return err
			}
		}
	}
}

func (f *Follower) mayWrite(ctx context.Context) error {
	doc, err := registry.ReadCutover(ctx, f.o.Store)
	if err != nil {
		return err
	}
	return checkWriter(doc, f.id)
}

// update changes cluster.json, provided that it names this follower.
func (f *Follower) update(ctx context.Context, change func(*registry.Cutover)) error {
	doc, err := registry.ReadCutover(ctx, f.o.Store)
	if err != nil {
		return err
	}
	if err := checkWriter(doc, f.id); err != nil {
		return err
	}
	changed := doc
	change(&changed)
	return registry.SwapCutover(ctx, f.o.Store, doc, changed)
}

// takeTurn makes this follower the writer, unless another one works.
func (f *Follower) takeTurn(ctx context.Context) (registry.Cutover, error) {
	doc, err := registry.ReadCutover(ctx, f.o.Store)
	if err != nil {
		return doc, err
	}
	if checkWriter(doc, f.id) == nil {
		f.noteTurn()
		return doc, nil
	}
	f.log = nil
	last, err := ReadReport(ctx, f.o.Store)
	if err != nil {
		return doc, err
	}
	f.noteStandby(last)
	if err := checkOpen(doc); err != nil {
		return doc, err
	}
	isPredecessor := last.By == f.o.Name && !f.hadTurn
	if !isPredecessor && last.holdsTurn(doc, f.o.Interval, time.Now()) {
		return doc, errNotWriter
	}
	mine := doc
	mine.Followed.Writer, mine.Followed.Taken = f.id, time.Now().UTC()
	if mine.Members, err = f.members(ctx); err != nil { // so a follower that is cut off takes no turn
		return doc, err
	}
	if err := registry.SwapCutover(ctx, f.o.Store, doc, mine); err != nil {
		return doc, err
	}
	f.o.Logger.Info("this follower now writes to the bucket", "event", logevent.EtcdFollowTurn)
	f.noteTurn()
	return mine, nil
}

// members lists etcd's members, for the commands that an export prints.
func (f *Follower) members(ctx context.Context) (members []registry.Member, err error) {
	list, err := pb.NewClusterClient(f.o.Etcd.Conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
	if err != nil {
		return nil, fmt.Errorf("listing etcd's members: %w", err)
	}
	for _, m := range list.Members {
		if m.Name != "" { // otherwise it has never started
			members = append(members, registry.Member{Name: m.Name, PeerURLs: m.PeerURLs})
		}
	}
	return members, nil
}
