package health

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/cluster/fitness"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/instrumented"
)

// Node is the node that a Monitor watches.
type Node interface {
	// Observe fills in the facts that the node holds. It must not wait for the disk or the bucket.
	Observe(*Facts)
	// Changed returns a channel that is closed at the next change of the node's state.
	Changed() <-chan struct{}
	// Wake closes that channel, because the node's health has changed.
	Wake()
	// State returns what the node would send in a heartbeat.
	State() *pb.NodeState
	// Peers returns the peer addresses of the other members, by node id.
	Peers() map[string]string

	// AwaitWrite returns once the database's current write, if any, has finished.
	AwaitWrite()
	// CheckDisk returns nil if the database can be read and written.
	CheckDisk(context.Context) error
	// CheckFloor returns nil unless the node's last term failed for lost chunks, and the next one would too.
	CheckFloor(context.Context) error
	// CheckRelease returns nil if the disk may be deleted. For fit, see resync.Release.
	CheckRelease(ctx context.Context, fit func(nodeID string) bool) error
}

// Config configures a Monitor. All fields are required.
type Config struct {
	Node              Node
	ClusterID, NodeID string
	DataDir           string
	ContactTimeout    time.Duration // after this time without an answer, no elector is in contact
	Store             objectstore.Store
	Reach             *instrumented.Availability
	Dialer            peer.NodeDialer
	BeforeDiskWrite   func() // a simulated disk blocks in it
	Logger            hclog.Logger
}

// Monitor collects the facts about one node, and publishes their assessment. It is safe for
// concurrent use.
//
// Facts come from three sides: the node describes itself (Node.Observe), the goroutines of Probe measure the disk, the
// bucket and the links to peers, and an elector sends its verdict with each answer to a heartbeat. Facts gathers the
// latest of them without making a request, so a hung disk or bucket can't hang a health check.
//
// The Monitor judges nothing itself. The pure function Assess turns the facts into the answers to all questions about
// the node's health, so that /readyz, the heartbeats and the clients never follow different rules. Run assesses the
// node at each change and every second, and publishes the result for those who must not wait.
type Monitor struct {
	cfg     Config
	started time.Time

	disk, transactions, bucket *fitness.Gauge
	links                      sync.Map     // maps node ids to *link values
	cpuWait                    atomic.Int64 // see lateness.starvation

	published atomic.Pointer[Assessment]
	refresh   chan struct{} // makes Run publish at once; capacity 1
	reports   chan report   // the latest assessment that has not been logged; capacity 1

	mu           sync.Mutex
	servingSince time.Time    // zero before Probe
	degraded     *Degradation // nil if there is none
	diskAdvice   string
	contact      time.Time   // when an elector last answered; zero if none has
	verdict      *pb.Verdict // nil before the first
	lock         lockReads
	joined       bool
	faultSince   time.Time // zero while the machine has no fault
	releasable   bool
	proof        proof
	leftOutSince time.Time // zero unless a peer has a Primary, and this node has none
}

// New returns a monitor that has no facts yet. It doesn't call cfg.Node.
func New(cfg Config) *Monitor {
	m := &Monitor{
		cfg:          cfg,
		started:      time.Now(),
		disk:         fitness.NewGauge(fitness.Disk),
		transactions: fitness.NewGauge(fitness.Disk),
		bucket:       fitness.NewGauge(fitness.Bucket),
		refresh:      make(chan struct{}, 1),
		reports:      make(chan report, 1),
	}
	m.published.Store(&Assessment{})
	return m
}

// locked calls f with the lock held.
func (m *Monitor) locked(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// Facts returns the current facts, without making a request.
func (m *Monitor) Facts() *Facts {
	f := &Facts{
		DiskWait:        m.disk.Running(),
		TransactionWait: m.transactions.Running(),
		ContactTimeout:  m.cfg.ContactTimeout,
		Unfit:           m.unfit(m.cfg.NodeID),
	}
	m.cfg.Node.Observe(f)
	f.SinceContact, f.Heard = m.Contact()
	f.PrimaryUnfit, f.PrimaryAnswers = m.unfit(f.Primary) != nil, m.answersAsPrimary(f.Primary)
	uploads := m.cfg.Reach.Uploads()
	if f.UploadWait >= slowUploadAfter && f.SlowUplink == 0 {
		f.SlowUplink = uploads.Rate
	}
	f.WriteFailure = m.cfg.Reach.RecentWriteFailure()
	if outage := m.cfg.Reach.Away(); outage.Lasts() {
		f.Unavailable = outage.Describe()
	} else if err := stallOf(uploads, stallReportedAfter); err != nil {
		f.Unavailable = err.Error() + lastFailure(f)
	}
	leftOut := m.observePeers(f) && !f.HasLeader
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case !leftOut:
		m.leftOutSince = time.Time{}
	case m.leftOutSince.IsZero():
		m.leftOutSince = time.Now()
	default:
		f.PeersServed = time.Since(m.leftOutSince)
	}
	if m.degraded != nil {
		f.Degraded = *m.degraded
	}
	if !m.faultSince.IsZero() {
		f.FaultFor = time.Since(m.faultSince)
	}
	f.DiskAdvice, f.Lock, f.Releasable = m.diskAdvice, m.lock.facts(), m.releasable
	f.Joined = m.joined || f.HasLeader
	return f
}

// Assess returns the current assessment.
func (m *Monitor) Assess() Assessment { return Assess(m.Facts()) }

// Published returns the assessment that Run last published, or the zero value outside of Run. It
// never blocks. The caller must not modify the result.
func (m *Monitor) Published() *Assessment { return m.published.Load() }

// Redirects reports whether requests should be sent to other nodes. It is cheap if they shouldn't,
// and turns false as soon as the node can serve.
func (m *Monitor) Redirects() bool { return m.Published().Redirect && m.Assess().Redirect }

const (
	// publishEvery is the interval at which facts without a change notification are assessed.
	publishEvery = time.Second
	// checkEvery is the interval between the checks that run only while something is wrong.
	checkEvery = 2 * time.Second
)

// Run assesses the node and calls publish, at each change of the node's state and every second,
// until ctx ends. It should outlive Probe, so that it can report a shutdown that hangs. The argument
// joined says whether the node has taken part in the cluster with this disk.
func (m *Monitor) Run(ctx context.Context, joined bool, publish func(*Assessment)) {
	defer m.published.Store(&Assessment{}) // now the exit status says whether the disk may go
	m.locked(func() { m.joined = joined })
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { every(ctx, checkEvery, m.checkRelease) })
	for ctx.Err() == nil {
		changed := m.cfg.Node.Changed()
		publish(m.update())
		select {
		case <-ctx.Done():
		case <-changed:
		case <-m.refresh:
		case <-wait.Tick(publishEvery):
		}
	}
}

// update assesses the facts, and records what later facts depend on.
func (m *Monitor) update() *Assessment {
	f := m.Facts()
	if f.diskHangs() && !f.degradedBy(fitness.Disk) && !f.Stopping {
		m.Degrade(fitness.Disk, m.hungReason()) // a disk that hangs returns no error
		f = m.Facts()
	}
	a := new(Assess(f))
	m.locked(func() {
		m.joined = f.Joined
		switch {
		case a.Fault.Code == "":
			m.faultSince = time.Time{}
		case m.faultSince.IsZero():
			m.faultSince = time.Now()
		}
	})
	if before := m.published.Swap(a); a.Redirect && !before.Redirect {
		m.cfg.Node.Wake() // for the requests that wait for a Primary
	}
	select { // discard a report that is still waiting; only this goroutine sends
	case <-m.reports:
	default:
	}
	m.reports <- report{f, a}
	return a
}

// checkRelease finds out whether the disk may be deleted, if the machine should be replaced.
func (m *Monitor) checkRelease(ctx context.Context) {
	var releasable, was bool
	if f := m.Facts(); Assess(f).WantsRelease {
		var fit func(string) bool
		if f.Heard && f.Unfit.GetResource() == string(fitness.Bucket) { // it has kept its vote
			fit = func(nodeID string) bool { return m.unfit(nodeID) == nil }
		}
		releasable = m.cfg.Node.CheckRelease(ctx, fit) == nil
	}
	m.locked(func() { was, m.releasable = m.releasable, releasable })
	if releasable != was {
		select {
		case m.refresh <- struct{}{}:
		default:
		}
	}
}

// Probe measures the node's resources, and logs the changes of its health, until ctx ends. Each
// probe has its own goroutine, because each may hang.
func (m *Monitor) Probe(ctx context.Context) {
	m.locked(func() { m.servingSince = time.Now() })
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, probe := range []func(context.Context){m.probeDisk, m.probeBucket, m.tryUploads, m.probeLinks, m.probeRegistered, m.probeCPU, m.logChanges} {
		wg.Go(func() { probe(ctx) })
	}
	for _, check := range []func(context.Context){m.awaitTransaction, m.readLock, m.checkRecovery} {
		wg.Go(func() { every(ctx, checkEvery, check) })
	}
}

// every calls f at each tick, until ctx ends.
func every(ctx context.Context, pause time.Duration, f func(context.Context)) {
	for wait.ForTick(ctx, pause) == nil {
		f(ctx)
	}
}
