package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/history/verify/verifytest"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/node/resync"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/test/internal/check"
)

// world is a simulated cluster with its network, bucket and clients. It runs in a synctest bubble, so time advances
// only when all goroutines are blocked.
type world struct {
	clock
	swarm      swarm
	dir        string // holds the nodes' disks
	log        hclog.Logger
	net        *network
	bucket     *bucket
	nodes      []*machine // members and spare nodes
	electors   []*machine
	compactors []*machine
	clients    []*client
	watchers   []*watcher
	history    *check.History
	lives      sync.WaitGroup // the machines' goroutines, including those of killed processes

	quiet atomic.Bool // set when faults stop; watchers then keep their watches open

	existence context.Context // ends before the last machines are stopped
	end       context.CancelFunc

	state []check.Event // all keys at the end, by a linearizable read

	mu          sync.Mutex // also guards nodes, while a group adds to them
	faults      []string
	clusterText string
	clusterRead registry.Cluster
}

// result is the outcome of a run. It is plain data, so that it can be checked outside the bubble.
type result struct {
	evidence check.Evidence
	clusters []clusterDoc
	loss     registry.Loss
	faults   []string // violations found during the run
	freed    int      // chunks that compactors removed
	snapshot int64    // revision of the newest snapshot
	lived    time.Duration
}

func newWorld(s swarm, dir string, log hclog.Logger) *world {
	w := &world{clock: clock{began: time.Now()}, swarm: s, dir: dir, log: log, history: check.NewHistory()}
	w.existence, w.end = context.WithCancel(context.Background())
	w.net = newNetwork(w.rng("network"), s.Network)
	w.net.distance = s.RoundTrip
	w.bucket = newBucket(w.rng("bucket"), s.Store, s.quirks()...)
	w.bucket.setRates(s.Rates)
	if s.Paced {
		w.bucket.client = pacedClient
	}
	if s.Encrypted {
		w.bucket.keyFile = filepath.Join(dir, "master.key")
		if _, err := keyring.GenerateKeyFile(w.bucket.keyFile); err != nil {
			_ = w.fail("%v", err)
		}
	}
	for i := range s.Nodes + s.Spare {
		m := w.newNode(fmt.Sprintf("node-%d", i+1))
		m.member.Store(i < s.Nodes)
		w.nodes = append(w.nodes, m)
	}
	for i := range s.Electors {
		m := w.newElector(fmt.Sprintf("elector-%d", i+1))
		m.member.Store(true)
		w.electors = append(w.electors, m)
	}
	for i := range s.Snapshots.Compactors {
		m := w.newCompactor(fmt.Sprintf("compactor-%d", i+1))
		m.member.Store(true)
		w.compactors = append(w.compactors, m)
	}
	for i := range s.Clients {
		w.clients = append(w.clients, w.newClient(i))
	}
	for i := range s.Watchers {
		w.watchers = append(w.watchers, w.newWatcher(i))
	}
	return w
}

// rng returns the random number generator for one component of the world.
func (w *world) rng(part string) *rand.Rand { return newRand(w.swarm.Seed, part) }

// note logs a simulation event.
func (w *world) note(format string, args ...any) {
	w.log.Named("world").Info(fmt.Sprintf(format, args...))
}

// fail records a violation that is detected during the run.
func (w *world) fail(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	w.log.Named("world").Error("FAULT", "error", err)
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.faults) < 20 {
		w.faults = append(w.faults, fmt.Sprintf("at %v: %v", w.tick(), err))
	}
	return err
}

func (w *world) failed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.faults) > 0
}

// exited checks why a process exited on its own. It may exit if the bucket is unavailable at startup, but not because
// of the contents of an undamaged bucket or disk. A node in a scaling group must wait for the bucket instead.
func (w *world) exited(name string, err error) {
	if errors.Is(err, resync.ErrDifferent) && w.swarm.Damage {
		return
	}
	if w.swarm.Group || err == nil || errors.Is(err, disklog.ErrCorrupt) || errors.Is(err, disklog.ErrPoisoned) || registry.Permanent(err) {
		_ = w.fail("%s ended by itself: %v", name, err)
	}
}

func (w *world) machines() []*machine {
	return slices.Concat(w.nodes, w.electors, w.compactors)
}

// anyNode returns the name of a random node. It redraws up to three times to find a current member.
func (w *world) anyNode(rng *rand.Rand) string {
	if w.swarm.Group { // its load balancer knows the members
		if all := w.present(); len(all) > 0 {
			return all[rng.IntN(len(all))].name
		}
		return "nobody"
	}
	m := w.nodes[rng.IntN(len(w.nodes))]
	for i := 0; i < 3 && !m.member.Load(); i++ {
		m = w.nodes[rng.IntN(len(w.nodes))]
	}
	return m.name
}

// intact reports whether a voter's disk still exists.
func (w *world) intact(v registry.NodeRef) bool {
	for _, m := range w.nodes {
		if m.name == v.NodeID {
			return m.member.Load() && !m.lost[v.Incarnation]
		}
	}
	return false
}

// present returns the current members, which should be running.
func (w *world) present() []*machine {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.nodes), func(m *machine) bool { return !m.member.Load() })
}

// cluster reads cluster.json. It returns the zero value if there is none.
func (w *world) cluster() registry.Cluster {
	body, _, _ := objectstore.ReadAll(context.Background(), w.bucket.mem, registry.ClusterKey, 1<<20)
	w.mu.Lock()
	defer w.mu.Unlock()
	if string(body) != w.clusterText { // stories poll, and parsing is slow
		w.clusterText = string(body)
		w.clusterRead, _ = registry.New(w.bucket.view(), clusterID).Cluster(context.Background())
	}
	return w.clusterRead
}

// primary is the machine that cluster.json names.
func (w *world) primary() *machine {
	c := w.cluster()
	for _, m := range w.nodes {
		if m.name == c.Primary.NodeID {
			return m
		}
	}
	return nil
}

// storm is the default scenario. It injects random faults for the swarm's duration.
func (w *world) storm(ctx context.Context) {
	ctx, calm := context.WithTimeout(ctx, w.swarm.Duration)
	defer calm()
	n := &nemesis{w: w, rng: w.rng("nemesis")}
	n.run(ctx)
}

// live starts the world, runs the scenario happens, and collects the evidence.
func (w *world) live(happens func(context.Context)) result {
	for _, m := range w.machines() {
		if m.member.Load() {
			m.start()
		}
	}
	ctx, stop := context.WithCancel(context.Background())
	var users, watching sync.WaitGroup
	for _, c := range w.clients {
		users.Go(func() { c.run(ctx) })
	}
	if w.swarm.API == etcdapi.ProfileEtcd {
		holder := w.newClient(len(w.clients) + 2)
		users.Go(func() { holder.renewAtExpiry(ctx) })
		if len(w.clients) > 0 {
			keeper := w.newClient(len(w.clients) + 3)
			users.Go(func() { keeper.keepSomeLeases(ctx) })
		}
	}
	watchCtx, stopWatching := context.WithCancel(context.Background())
	for _, x := range w.watchers {
		watching.Go(func() { x.run(watchCtx) })
	}
	happens(ctx)

	w.heal()
	end, published := w.recover(stop, &users)
	stopWatching()
	watching.Wait()
	r := w.collect(end, published)
	w.bucket.close()
	w.net.calls.Wait()
	synctest.Wait()
	return r
}

// heal stops all faults. Delayed writes may still take effect.
func (w *world) heal() {
	w.note("all faults end")
	w.quiet.Store(true)
	w.net.heal()
	w.bucket.repair()
	for _, m := range w.machines() {
		if m.member.Load() {
			m.start()
		}
	}
}

// recoverWithin bounds each recovery step, in virtual time. The longest timers are the 5 s request timeout and the
// flush age of one minute, and delayed writes can restart them for another minute.
const recoverWithin = 3 * time.Minute

// settled exceeds the time for which an abandoned client request can remain in flight.
const settled = 20 * time.Second

// recover waits until every node accepts a write, and all acknowledged writes have reached every node, the object log
// and every watch. It returns the last revision, and the revision that each node has published.
func (w *world) recover(stop context.CancelFunc, users *sync.WaitGroup) (end int64, published map[string]int64) {
	published = map[string]int64{}
	c := w.newClient(len(w.clients))
	step := func(what string, f func(context.Context) error) {
		within := recoverWithin
		if w.failed() { // later steps would probably time out too
			within = 10 * time.Second
		}
		ctx, cancel := context.WithTimeout(context.Background(), within)
		defer cancel()
		if err := f(ctx); err != nil {
			_ = w.fail("%v after all faults had ended, %s: %v", within, what, err)
		}
	}
	write := func(m *machine) {
		step("a node takes no write", func(ctx context.Context) error {
			rev, err := c.until(ctx, m.name, keyPrefix+"end-"+m.name)
			end = max(end, rev)
			return err
		})
	}
	w.eachMember(write)
	stop() // the clients have kept running until now
	users.Wait()
	sleep(context.Background(), settled)
	w.eachMember(func(m *machine) {
		step("a lease does not end", func(ctx context.Context) error { return c.leasesEnd(ctx, m.name) })
	})
	w.eachMember(write) // ordered after all client requests
	w.eachMember(func(m *machine) {
		step("a node lags", func(ctx context.Context) (err error) {
			published[m.name], err = c.reaches(ctx, m.name, end)
			return err
		})
	})
	w.eachMember(func(m *machine) {
		step("a node answers no read", func(ctx context.Context) (err error) {
			w.state, err = c.all(ctx, m.name)
			return err
		})
	})
	step("the object log lags", func(ctx context.Context) error { return w.logged(ctx, end) })
	for _, x := range w.watchers {
		step("a watch lags", func(ctx context.Context) error { return x.await(ctx, end) })
	}
	return end, published
}

func (w *world) eachMember(f func(*machine)) {
	for _, m := range w.nodes {
		if m.member.Load() {
			f(m)
		}
	}
}

// reaches waits until a serializable read on node reaches rev, and returns the revision of that read.
func (c *client) reaches(ctx context.Context, node string, rev int64) (int64, error) {
	for {
		o := c.do(ctx, check.Op{Client: c.name, Node: node, Kind: check.Read, Key: keyPrefix, End: keyEnd, Serializable: true})
		if o.Rev >= rev {
			return o.Rev, nil
		}
		if !sleep(ctx, 100*time.Millisecond) {
			return o.Rev, fmt.Errorf("%s shows revision %d, not %d; last: %v", node, o.Rev, rev, o.Err)
		}
	}
}

// all reads all keys.
func (c *client) all(ctx context.Context, node string) ([]check.Event, error) {
	for {
		o := c.do(ctx, check.Op{Client: c.name, Node: node, Kind: check.Read, Key: keyPrefix, End: keyEnd})
		if o.Err == nil {
			return o.Saw, nil
		}
		if !sleep(ctx, 100*time.Millisecond) {
			return nil, fmt.Errorf("%s: %w", node, o.Err)
		}
	}
}

// logged waits until the object log has rev.
func (w *world) logged(ctx context.Context, rev int64) error {
	for {
		end, err := w.logEnd()
		if err != nil || int64(end) >= rev {
			return err
		}
		if !sleep(ctx, time.Second) {
			return fmt.Errorf("it ends at %d, not %d", end, rev)
		}
	}
}

// logEnd returns the last revision of the object log, which it reads as a new node would.
func (w *world) logEnd() (record.Revision, error) {
	from, err := w.bucket.newest()
	if err != nil {
		return 0, err
	}
	end, err := objectlog.New(w.bucket.view(), objectlog.Options{}).Read(context.Background(), from, func(objectlog.Chunk) error { return nil })
	if errors.Is(err, objectlog.ErrGap) || errors.Is(err, objectlog.ErrSuperseded) {
		return 0, nil // raced with a compactor
	}
	return end.Last.Revision, err
}

// collect stops everything and gathers the evidence.
func (w *world) collect(end int64, published map[string]int64) result {
	w.end()
	for _, m := range slices.Concat(w.compactors, w.electors, w.nodes) { // no election while nodes stop
		if w.swarm.Group { // the electors stop only with their nodes
			m.crash()
		}
		m.halt()
	}
	w.lives.Wait()
	for _, p := range w.net.parties {
		p.cancel()
	}
	r := result{lived: w.tick(), clusters: w.bucket.clusters, loss: w.cluster().Loss}
	r.evidence = check.Evidence{Ops: w.history.Ops(), Leases: w.history.Leases(), Began: w.began, End: end, State: w.state}
	if _, err := w.logEnd(); err != nil {
		_ = w.fail("the object log: %v", err)
	}
	var err error
	if r.evidence.Chunks, err = w.bucket.archive.log(w.bucket.view()); err != nil {
		_ = w.fail("the object log: %v", err)
	}
	w.checkSnapshots(r.evidence.Chunks)
	for _, fault := range verifytest.Faults(w.bucket.view()) {
		_ = w.fail("%s", fault)
	}
	r.freed = len(w.bucket.archive.chunks)
	if newest, err := w.bucket.newest(); err == nil {
		r.snapshot = int64(newest)
	}
	for _, x := range w.watchers {
		r.evidence.Watches = append(r.evidence.Watches, x.seen...)
	}
	w.eachMember(func(m *machine) {
		c, err := m.read(published[m.name])
		if err != nil {
			_ = w.fail("the copy of %s: %v", m.name, err)
		}
		r.evidence.Copies = append(r.evidence.Copies, c)
	})
	r.faults = w.faults
	return r
}

// read returns the contents of a stopped machine's database.
func (m *machine) read(published int64) (c check.Copy, err error) {
	st, err := mvcc.Open(context.Background(), mvcc.Options{Dir: m.dir, ClusterID: clusterID, NodeID: m.name})
	if err != nil {
		return c, err
	}
	c = check.Copy{Name: m.name, Through: record.Revision(published), Compacted: st.CompactRevision()}
	err = st.Records(context.Background(), 1, st.Tail().Revision, func(r *record.Record) error {
		c.Records = append(c.Records, *r)
		return nil
	})
	return c, errors.Join(err, st.Close())
}
