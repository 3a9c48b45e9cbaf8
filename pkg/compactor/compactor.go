// Package compactor merges the object log into snapshots, and frees the objects that they supersede. Any number of
// compactors can safely run at once; see DESIGN.md. The rules are pure functions in threshold.go, verified.go,
// gc_rules.go, rekey.go and retention.go.
package compactor

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// DefaultInterval is the default time between passes. A pass with nothing to do makes about ten requests.
const DefaultInterval = time.Minute

// readAhead limits the bytes that a merge downloads in advance. It is lower than the limit of a starting node, because
// no client waits for a merge, and the compactor may share a process with a serving node.
const readAhead = 16 << 20

// Options configures a Compactor. Store, ClusterID, ID, Retention and Keep are required.
type Options struct {
	Store      objectstore.Store
	ClusterID  string
	ID         string // display name of this process; a random suffix is added
	Thresholds Thresholds
	Retention  time.Duration // minimum age of an object before it is freed, by the store's clock
	Keep       int           // snapshots kept, at least 2

	// Additional retention for restores. Zero values retain nothing extra.
	RestoreWindow time.Duration // how far back every moment can be restored
	KeepDaily     int           // for how many days one snapshot a day is written and kept

	// Policy, if set, replaces the thresholds and the retention before each pass.
	Policy  Policy
	keepAll bool // the Policy doesn't know the retention

	gaps []registry.Gap // the revisions that the history lacks, as the last pass learned them

	// Node reports the cluster's revision without a request. If it is set, Run skips passes while there are few writes,
	// and snapshots are compressed on one core.
	Node interface{ Revision() record.Revision }

	// Handoff, if set, passes verified snapshots to the check and the copier of the same process.
	Handoff *snapshot.Handoff

	Dir    string       // for temporary snapshots; the default is os.TempDir()
	Logger hclog.Logger // optional

	Metrics         *Metrics // this field and the next two are optional
	SnapshotMetrics *snapshot.Metrics
	LogMetrics      *objectlog.Metrics
}

// Compactor makes passes over one cluster's bucket. Once, Plan and Run may be called from
// any goroutine; passes of one Compactor never overlap.
//
// A pass has two halves. If the object log has grown enough since the newest snapshot, the pass merges the two into a
// new snapshot. It then frees the chunks and older snapshots that two verified snapshots cover, unless the retention or
// a pin keeps them.
//
// A pass stores no plan. It lists the bucket, decides by pure rules, and takes steps that are each safe alone, however
// late they happen. So a Compactor may be killed or paused anywhere, and its lock only avoids duplicate work. Between
// passes it keeps just what would be expensive to learn again, above all which snapshots it has verified.
//
// Once and Run take the lock, and need a cluster in the bucket. OnceUnlocked and Tidy apply the same rules to a history
// that belongs to the caller.
type Compactor struct {
	o         Options
	leaderID  string
	logger    hclog.Logger
	metrics   *Metrics
	bucket    retryingStore
	registry  *registry.Registry
	log       *objectlog.Log
	snapshots *snapshot.Store

	pass sync.Mutex // serializes passes, and guards the fields up to mu
	// known caches the results of verifying the snapshots that are still listed.
	known map[record.Revision]verification
	// tombs caches the tombstones found so far, so that each pass doesn't read them again. There is at most one entry
	// of 40 bytes for each term.
	tombs map[record.Revision]objectstore.Version
	// ages holds the original times of the snapshots that a move has copied into this bucket. It is loaded only once,
	// because no more snapshots are copied into the bucket of an active cluster.
	ages bucket.Ages
	made map[record.Revision]time.Time // the dates in the snapshots' headers
	// surveyor tracks which snapshots use the current data key.
	surveyor *keyring.RekeySurveyor
	// roundTrip is the shortest time in which a chunk was read, or 0.
	roundTrip time.Duration
	// pinsListed is when a pass last looked for expired pins, by the store's clock.
	pinsListed time.Time

	mu   sync.Mutex
	last *Result // nil before the first pass
}

// verification is the result of reading one version of a snapshot.
type verification struct {
	version objectstore.Version
	state   state
	err     error // why the snapshot is corrupt
}

// Result is the result of a pass.
type Result struct {
	Report Report
	Err    error
	At     time.Time // the time of the pass, by the local clock

	revisionsLeft int64 // until the number of chunks makes a snapshot due; 0 if that is unknown
}

// New returns a Compactor. Invalid options are reported by the first pass.
func New(o Options) *Compactor {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	if o.KeepDaily > 0 {
		o.Thresholds = o.Thresholds.daily()
	}
	return &Compactor{
		o: o, leaderID: o.ID + "-" + randomSuffix(), logger: o.Logger, metrics: o.Metrics, bucket: retryingStore{o.Store},
		registry: registry.ForServer(o.Store, o.ClusterID, encryption.Of(o.Store)),
		log:      objectlog.New(o.Store, objectlog.Options{Logger: o.Logger.Named("log"), Metrics: o.LogMetrics, ReadAhead: readAhead}),
		snapshots: snapshot.New(o.Store, snapshot.Options{
			Logger: o.Logger.Named("snapshot"), Metrics: o.SnapshotMetrics, Dir: o.Dir, ReadAhead: readAhead, Handoff: o.Handoff,
		}),
		surveyor: keyring.NewRekeySurveyor(o.Store),
		known:    map[record.Revision]verification{}, tombs: map[record.Revision]objectstore.Version{},
	}
}

func (o *Options) check() error {
	switch {
	case o.Store == nil || o.ClusterID == "" || o.ID == "":
		return errors.New("compactor: Store, ClusterID and ID are required")
	case o.Retention <= 0:
		return fmt.Errorf("compactor: Retention is %v: objects that are still in use would be freed", o.Retention)
	case o.Keep < 2:
		return fmt.Errorf("compactor: Keep is %d: the two newest snapshots are never deleted", o.Keep)
	}
	return nil
}

// Last returns the result of the last completed pass, or nil if there is none. It doesn't wait for a running pass.
func (c *Compactor) Last() *Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// Run makes a pass immediately and then once per interval, and returns nil when ctx is cancelled. It logs a failed pass
// and continues, but returns permanent errors, such as invalid options or another cluster's bucket.
func (c *Compactor) Run(ctx context.Context, interval time.Duration) error {
	if interval <= 0 {
		return fmt.Errorf("compactor: interval is %v, it must be above 0", interval)
	}
	var idle idleSkip
	for ctx.Err() == nil {
		c.pass.Lock()
		o := c.o
		c.pass.Unlock()
		if !idle.skips(ctx, &o, c.Last()) {
			if _, err := c.Once(ctx); isPermanent(err) {
				return err
			}
		}
		_ = wait.For(ctx, interval-rand.N(interval/10+1)) // jitter keeps compactors from synchronizing
	}
	return nil
}

// isPermanent reports whether retrying after err is pointless.
func isPermanent(err error) bool {
	var other *registry.ClusterMismatchError
	return errors.As(err, &other) || errors.Is(err, errOptions) || registry.Retired(err) || errors.Is(err, encryption.ErrKeyNeeded)
}

var errOptions = errors.New("unusable options")

// Once acquires the lock, makes one pass, and releases the lock. If another compactor holds or takes the lock, that is
// reported in Report.Outcome and not as an error. The Report may describe partial work even after an error. A corrupt
// snapshot is reported as a *CorruptError.
func (c *Compactor) Once(ctx context.Context) (Report, error) {
	c.pass.Lock()
	defer c.pass.Unlock()
	if err := c.o.check(); err != nil {
		return Report{}, fmt.Errorf("%w: %w", errOptions, err)
	}
	began := time.Now()
	p := &pass{Compactor: c, report: Report{Outcome: Done}}
	err := c.begin(ctx, p)
	if ctx.Err() == nil || err == nil { // a cancelled pass does not count as failed
		c.note(p, err, time.Since(began))
		if c.o.Policy != nil && p.report.Outcome == Done && !isPermanent(err) {
			c.o.Policy.Passed(ctx, *c.Last())
		}
	}
	return p.report, err
}

// begin checks cluster.json before it runs the pass, so that nothing, not even the lock, is written to an empty bucket
// or to another cluster's bucket.
func (c *Compactor) begin(ctx context.Context, p *pass) error {
	cluster, err := c.registry.Cluster(ctx)
	if errors.Is(err, registry.ErrNotFound) {
		p.report.Outcome = NoCluster
		return nil
	}
	if err != nil {
		return err
	}
	if err := c.refreshRules(ctx); err != nil {
		return err
	}
	p.compaction = cluster.CompactionRevision
	c.o.gaps = cluster.Gaps()
	return c.locked(ctx, p)
}

func (c *Compactor) note(p *pass, err error, took time.Duration) {
	r := p.report
	args := append([]any{"event", logevent.CompactorPass, "outcome", r.Outcome, "seconds", took.Seconds()}, r.args()...)
	switch {
	case err != nil:
		c.logger.Error("the pass failed", append(args, "error", err)...)
	case r.quiet():
		c.logger.Debug("nothing to do", args...)
	default:
		c.logger.Info("pass made", args...)
	}
	c.metrics.passes.WithLabelValues(resultOf(r, err)).Inc()
	if err == nil {
		c.metrics.duration.Observe(took.Seconds())
		c.metrics.succeeded.SetToCurrentTime()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = &Result{Report: r, Err: err, At: time.Now(), revisionsLeft: p.revisionsLeft}
}
