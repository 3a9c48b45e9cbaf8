package follow

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/compactor"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

const (
	// passInterval is the time between two passes of a follower's maintenance.
	passInterval = 22 * time.Second
	// noticeDelay is the time after which status must show damage: a pass, and the three reports
	// that a follower may miss before it counts as dead.
	noticeDelay = passInterval + 3*etcdfollower.ReportIntervals*DefaultInterval
)

// world is an etcd, a bucket and any number of followers, in simulated time.
type world struct {
	*testing.T
	etcd   *modelEtcd
	bucket *memstore.Store
	dir    string
	began  time.Time

	otherMembers map[string]*bufconn.Listener // by address; any other address leads to the first member

	bucketDown atomic.Bool
	unreadable atomic.Value // the key of an object whose downloads fail
	etcdDown   atomic.Bool
	processes  []*process
	damagedAt  time.Time // when the test last harmed an object

	// Reading the history takes most of a test's time, so checkedStatus does it only after a change.
	dataWrites   atomic.Int64
	checkedClaim string

	mu     sync.Mutex
	output strings.Builder // the followers' logs
}

// inWorld runs a test, and then checks that the followers have spared etcd.
func inWorld(t *testing.T, test func(*world)) {
	// Go's race detector can crash when two threads run timers of one bubble at once (go.dev/issue/78156).
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, bucket: memstore.New(time.Now), dir: t.TempDir(), began: time.Now()}
		w.etcd = newModelEtcd(t, w.dir)
		w.etcd.write(3)
		defer func() {
			for _, p := range w.processes {
				p.kill()
				<-p.exited
			}
			if w.Failed() {
				w.Logf("the followers' logs:\n%s", w.logs())
			}
		}()
		test(w)
		w.checkEtcdSpared()
	})
}

// Write takes a line of a follower's log.
func (w *world) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	fmt.Fprintf(&w.output, "%8v %s", time.Since(w.began).Round(time.Second), line)
	return len(line), nil
}

func (w *world) logs() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.output.String()
}

// fate is what happens to a request.
type fate int

const (
	answered fate = iota
	refused
	dropped
	unanswered // it takes effect
)

// process is one run of a follower, with its own links to etcd and the bucket.
type process struct {
	pb.UnimplementedWatchServer

	w      *world
	name   string
	dir    string // for temporary files
	cancel context.CancelFunc
	exited chan struct{}
	err    error // of Run, once exited is closed

	requests atomic.Int64
	fate     func(n int64) fate
	dead     atomic.Bool
	thaw     atomic.Pointer[time.Time] // until then, no request or event gets through

	responseDelay atomic.Int64 // how long each response of the watch takes to arrive
	passes        atomic.Int64 // of the compactor
}

// newProcess returns a follower that has not started.
func (w *world) newProcess(name string) *process {
	p := &process{w: w, name: name, dir: w.dir, exited: make(chan struct{}), fate: func(int64) fate { return answered }}
	p.thaw.Store(&time.Time{})
	return p
}

func (w *world) start(name string) *process { return w.newProcess(name).start() }

func (p *process) start() *process {
	w := p.w
	w.processes = append(w.processes, p)
	server, port := p.serveEtcd()
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return cmp.Or(w.otherMembers[address], port).DialContext(ctx)
	}
	etcd, err := remote.New(remote.Config{Endpoints: []string{"http://127.0.0.1:2379"}, Dialer: dial})
	testutil.Must(w, err)
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel = cancel
	go func() {
		defer close(p.exited)
		defer server.Stop()
		defer etcd.Close()
		p.err = p.run(ctx, etcd, fault.New(w.bucket, p.toBucket))
	}()
	return p
}

// run does what netsy-compactor --follow-etcd does.
func (p *process) run(ctx context.Context, etcd *remote.Client, store objectstore.Store) error {
	bucketFailed := false
	for {
		err := Claim(ctx, etcd, store, newbucket.Secrecy{IsDirectory: true})
		if err == nil {
			break
		}
		if IsFinal(err) {
			return err
		}
		bucketFailed = bucketFailed || objectstore.Retryable(err)
		if wait.For(ctx, time.Second) != nil {
			return nil
		}
	}
	c := compactor.New(compactor.Options{
		Store: store, ClusterID: "c", ID: p.name, Dir: p.dir,
		Thresholds: compactor.Thresholds{Records: 8}, Retention: time.Hour, Keep: 2,
	})
	return New(Options{
		Etcd: etcd, Store: store, Name: p.name, Dir: p.dir, BucketFailed: bucketFailed,
		Interval:       DefaultInterval,
		UpkeepInterval: passInterval,
		Compact: func(ctx context.Context, h compactor.History) error {
			p.passes.Add(1)
			return c.OnceUnlocked(ctx, h)
		},
		Hazards: func(context.Context) []expiry.Hazard { return nil },
		Logger:  hclog.New(&hclog.LoggerOptions{Name: p.name, Output: p.w, DisableTime: true}),
		Metrics: NewMetrics(nil),
	}).Run(ctx)
}

// stop is SIGTERM. It returns Run's error.
func (p *process) stop() error {
	p.cancel()
	<-p.exited
	return p.err
}

// kill is SIGKILL: no further request leaves the process.
func (p *process) kill() {
	p.dead.Store(true)
	p.cancel()
}

// freeze holds up the process's requests and its watch.
func (p *process) freeze(d time.Duration) { p.thaw.Store(new(time.Now().Add(d))) }

func (p *process) awaitThaw() { time.Sleep(time.Until(*p.thaw.Load())) }

// nextFate decides about a request to a server.
func (p *process) nextFate(serverDown *atomic.Bool) fate {
	if p.dead.Load() {
		return refused
	}
	f := p.fate(p.requests.Add(1))
	p.awaitThaw()
	if serverDown.Load() {
		return dropped
	}
	return f
}

func (p *process) toBucket(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
	if isWrite := r.Op == "put" || r.Op == "delete"; isWrite && strings.HasSuffix(r.Key, ".netsy") {
		defer p.w.dataWrites.Add(1)
	}
	if r.Op == "get" && p.w.unreadable.Load() == r.Key {
		return fault.Fail(objectstore.ErrUnavailable)(ctx, r, next)
	}
	switch p.nextFate(&p.w.bucketDown) {
	case refused:
		return fault.Fail(objectstore.ErrPermanent)(ctx, r, next)
	case dropped:
		return fault.Fail(objectstore.ErrUnavailable)(ctx, r, next)
	case unanswered:
		return fault.LostReply()(ctx, r, next)
	}
	return next(ctx, r)
}

// harmlessMethods neither change nor pause etcd. HashKV is not among them: a member applies no write while it hashes.
var harmlessMethods = []string{
	"Range", "Watch", "Snapshot", "Status", "MemberList", "AuthStatus", "UserList", "LeaseTimeToLive",
}

var errUnavailable = status.Error(codes.Unavailable, "no answer")

// toEtcd returns the error with which a request fails, or nil.
func (p *process) toEtcd(method string) error {
	if !slices.Contains(harmlessMethods, path.Base(method)) {
		p.w.Errorf("the follower has sent etcd the request %s", method)
	}
	switch p.nextFate(&p.w.etcdDown) {
	case answered:
		return nil
	case refused:
		return rpctypes.ErrGRPCRequestTooManyRequests
	}
	return errUnavailable
}

// Watch implements pb.WatchServer.
func (p *process) Watch(stream pb.Watch_WatchServer) error {
	return p.w.etcd.watchBatches(stream, func() error {
		p.awaitThaw()
		time.Sleep(time.Duration(p.responseDelay.Load()))
		if p.w.etcdDown.Load() {
			return errUnavailable
		}
		return nil
	})
}

func (p *process) serveEtcd() (*grpc.Server, *bufconn.Listener) {
	unary := func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		if err := p.toEtcd(info.FullMethod); err != nil {
			return nil, err
		}
		return handle(ctx, req)
	}
	stream := func(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
		if err := p.toEtcd(info.FullMethod); err != nil {
			return err
		}
		return handle(server, stream)
	}
	s := grpc.NewServer(grpc.UnaryInterceptor(unary), grpc.StreamInterceptor(stream), grpc.WaitForHandlers(true))
	pb.RegisterWatchServer(s, p)
	pb.RegisterKVServer(s, p.w.etcd)
	pb.RegisterAuthServer(s, p.w.etcd)
	pb.RegisterLeaseServer(s, p.w.etcd)
	pb.RegisterClusterServer(s, p.w.etcd)
	pb.RegisterMaintenanceServer(s, p.w.etcd)
	port := bufconn.Listen(32 << 10)
	go s.Serve(port)
	return s, port
}

// writeChunks has n chunks written, of two revisions each.
func (w *world) writeChunks(n int) {
	for range n {
		w.etcd.write(2)
		time.Sleep(DefaultInterval + time.Millisecond)
	}
}

func (w *world) record() registry.Followed {
	doc, err := registry.ReadCutover(w.Context(), w.bucket)
	testutil.Must(w, err)
	return doc.Followed
}

func (w *world) report() etcdfollower.Report {
	r, err := etcdfollower.ReadReport(w.Context(), w.bucket)
	testutil.Must(w, err)
	return r
}

// gapCauses lists why the history has gaps, apart from the one before the first copy.
func (w *world) gapCauses() string {
	var causes []string
	for _, g := range w.record().Gaps {
		if g.Cause != "" {
			causes = append(causes, g.Cause)
		}
	}
	return strings.Join(causes, "; ")
}

func (w *world) objects(prefix string) (keys []string) {
	testutil.Must(w, objectstore.ListAll(w.Context(), w.bucket, prefix, "", func(o objectstore.Info) error {
		keys = append(keys, o.Key)
		return nil
	}))
	return keys
}

// chunk returns the key of the i-th last chunk, counting from 1.
func (w *world) chunk(i int) string {
	all := w.objects(objectlog.ChunkPrefix)
	return all[len(all)-i]
}

func (w *world) lose(keys ...string) {
	w.damagedAt = time.Now()
	for _, key := range keys {
		testutil.Must(w, w.bucket.Delete(w.Context(), key, objectstore.Always()))
	}
}

// truncate damages objects, and returns a function that puts the good versions back.
func (w *world) truncate(keys ...string) (putBack func()) {
	w.damagedAt = time.Now()
	good := map[string][]byte{}
	replace := func(key string, body []byte) {
		_, err := w.bucket.Put(w.Context(), key, body, objectstore.Always())
		testutil.Must(w, err)
	}
	for _, key := range keys {
		body, _, err := objectstore.ReadAll(w.Context(), w.bucket, key, 1<<30)
		testutil.Must(w, err)
		good[key] = body
		replace(key, body[:len(body)-10])
	}
	return func() {
		for key, body := range good {
			replace(key, body)
		}
	}
}

// status returns what netsyctl status finds.
func (w *world) status() findings.FollowedReport {
	view, err := clusterview.ReadFollowed(w.Context(), w.bucket)
	testutil.Must(w, err)
	return findings.OfFollowed(view, time.Now())
}

// complaints returns the findings of status, apart from gaps.
func complaints(s findings.FollowedReport) (all string) {
	for _, f := range s.Findings {
		if !strings.Contains(f.What, "has a gap") {
			all += f.What + "\n"
		}
	}
	return all
}

// checkedStatus returns the status. If that has no complaint, it checks that the latest state can be restored.
func (w *world) checkedStatus() findings.FollowedReport {
	w.Helper()
	synctest.Wait()
	s := w.status()
	if complaints(s) != "" || time.Since(w.damagedAt) <= noticeDelay {
		return s
	}
	if claim := fmt.Sprint(s.Follower.Revision, w.damagedAt, w.dataWrites.Load()); claim != w.checkedClaim {
		w.checkRestorable(s.Follower.Revision)
		w.checkedClaim = claim
	}
	return s
}

// until waits for a condition, which returns what is missing.
func (w *world) until(what string, missing func(findings.FollowedReport) string) {
	w.Helper()
	for giveUp := time.Now().Add(20 * time.Minute); ; {
		lack := missing(w.checkedStatus())
		if lack == "" {
			return
		}
		if time.Now().After(giveUp) {
			w.Fatalf("waiting in vain until %s: %s", what, lack)
		}
		time.Sleep(DefaultInterval)
	}
}

// awaitHealthy waits until status has no complaint, and reports etcd's last revision.
func (w *world) awaitHealthy() {
	w.Helper()
	w.until("the backup is healthy", func(s findings.FollowedReport) string {
		if want := w.etcd.state().revision(); int64(s.Follower.Revision) != want {
			return fmt.Sprintf("the report has revision %d, and etcd %d. %s", s.Follower.Revision, want, complaints(s))
		}
		if time.Since(w.damagedAt) <= noticeDelay && w.gapCauses() == "" {
			return "damage may not have been noticed yet"
		}
		return complaints(s)
	})
}

func (w *world) awaitComplaint(text string) {
	w.Helper()
	w.until("status says "+text, func(s findings.FollowedReport) string {
		if strings.Contains(complaints(s), text) {
			return ""
		}
		return fmt.Sprintf("it says %q", complaints(s))
	})
}

func (w *world) awaitComparison() {
	w.Helper()
	w.until("the keys have been compared", func(s findings.FollowedReport) string {
		if s.Follower.Compared.IsZero() {
			return "no report says so. " + complaints(s)
		}
		return ""
	})
}

// applyRecord applies a record from the bucket, unless it is one of Netsy's own.
func (keys keySet) applyRecord(r *record.Record) {
	if r.Internal() {
		return
	}
	event := put(string(r.Key), int64(r.CreateRevision), int64(r.Revision), r.Version, r.Lease)
	event.Kv.Value = slices.Clone(r.Value)
	if r.Deleted {
		event.Type = mvccpb.Event_DELETE
	}
	keys.apply(events{event})
}

// checkRestorable reads the bucket as an export of the latest state does.
func (w *world) checkRestorable(reported record.Revision) {
	w.Helper()
	keys := keySet{}
	read, err := replay.Read(w.Context(), replay.Source{Store: w.bucket, Check: true}, replay.Target{}, replay.Visitor{
		Reset: func(replay.Base) error {
			clear(keys)
			return nil
		},
		Record: func(r *record.Record) error {
			keys.applyRecord(r)
			return nil
		},
	})
	end := read.At.Revision
	if err != nil || end < reported {
		w.Fatalf("status has no complaint at revision %d, but a restore ends at %d, with the error %v", reported, end, err)
	}
	want := w.etcd.state().followedKeysAt(int64(end))
	testutil.Equal(w, fmt.Sprint("the restored state of revision ", end), keys.String(), want.String())
}

// offeredStates returns the keys at each revision that the bucket offers.
func (w *world) offeredStates() map[record.Revision]string {
	keys, seen := keySet{}, map[record.Revision]string{}
	var gapEnd record.Revision // earlier records make up the state at this revision
	covered, err := replay.Walk(w.Context(), replay.Source{Store: w.bucket}, replay.Visitor{
		Reset: func(replay.Base) error {
			clear(keys)
			gapEnd = 0
			return nil
		},
		Gap: func(_, until record.Revision) {
			clear(keys)
			gapEnd = until
		},
		Record: func(r *record.Record) error {
			keys.applyRecord(r)
			seen[max(r.Revision, gapEnd)] = keys.String()
			return nil
		},
	})
	testutil.Must(w, err)
	offered := map[record.Revision]string{}
	for _, s := range covered.Segments {
		for at := s.First.Revision; at <= s.Last.Revision; at++ {
			offered[at] = seen[at]
		}
	}
	return offered
}

// checkInvariant checks that the bucket has etcd's keys at each revision, unless that is in a recorded gap.
func (w *world) checkInvariant() {
	w.Helper()
	offered, history, want := w.offeredStates(), w.record(), keySet{}
	for i, changes := range w.etcd.state().history {
		want.apply(changes)
		at := record.Revision(i)
		got, isOffered := offered[at]
		switch {
		case isOffered && got != want.String():
			w.Fatalf("at revision %d, the bucket has %s, and etcd %s", at, got, want)
		case !isOffered && at > 0 && !history.Lacks(at):
			w.Fatalf("the bucket lacks revision %d, which is in none of the gaps %v", at, history.Gaps)
		}
	}
}

// checkEtcdSpared checks the number of snapshots. toEtcd checks that no request changes or pauses etcd.
func (w *world) checkEtcdSpared() {
	w.Helper()
	earned := int(time.Since(w.began) / (refillPasses * passInterval))
	if got, most := w.etcd.state().costs.snapshots, len(w.processes)*(snapshotBurst+earned); got > most {
		w.Errorf("etcd has sent %d snapshots, and the limit is %d", got, most)
	}
}
