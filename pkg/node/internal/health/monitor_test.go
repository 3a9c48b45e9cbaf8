package health

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/cluster/fitness"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	inject "github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/instrumented"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

// fakeNode is a node without a Primary, together with its running monitor.
type fakeNode struct {
	*Monitor
	t *testing.T

	diskNeeded, diskFails atomic.Bool
	duringCheck           atomic.Pointer[func()]
	writeHangs, logHangs  gate

	logMu sync.Mutex
	log   strings.Builder
}

// gate blocks its callers while it is shut.
type gate struct{ atomic.Bool }

func (g *gate) pass(ctx context.Context) {
	for g.Load() && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
}

// channelLock lets synctest's clock advance while a goroutine waits for a hung log. A sync.Mutex would not.
type channelLock chan struct{}

func (l channelLock) Lock()   { l <- struct{}{} }
func (l channelLock) Unlock() { <-l }

// withNode runs test in a synctest bubble.
func withNode(t *testing.T, test func(*testing.T, *fakeNode), changes ...func(*Config)) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{t: t}
		n.Monitor = New(Config{
			Node:            n,
			ClusterID:       "c1",
			DataDir:         t.TempDir(),
			ContactTimeout:  1500 * time.Millisecond,
			Store:           memstore.New(time.Now),
			Reach:           &instrumented.Availability{},
			BeforeDiskWrite: func() {},
			Logger:          hclog.New(&hclog.LoggerOptions{Output: n, Mutex: make(channelLock, 1)}),
		})
		for _, change := range changes {
			change(&n.cfg)
		}
		var wg sync.WaitGroup
		t.Cleanup(wg.Wait)
		wg.Go(func() { n.Probe(t.Context()) })
		wg.Go(func() { n.Run(t.Context(), true, func(*Assessment) {}) })
		test(t, n)
	})
}

func (n *fakeNode) Observe(f *Facts)         { f.LeaderlessFor = time.Since(n.started) }
func (n *fakeNode) Changed() <-chan struct{} { return nil }
func (n *fakeNode) Wake()                    {}
func (n *fakeNode) State() *pb.NodeState     { return &pb.NodeState{} }
func (n *fakeNode) Peers() map[string]string { return nil }
func (n *fakeNode) AwaitWrite()              { n.writeHangs.pass(n.t.Context()) }

func (n *fakeNode) CheckFloor(context.Context) error { return nil }

func (n *fakeNode) CheckDisk(ctx context.Context) error {
	n.writeHangs.pass(ctx)
	if f := n.duringCheck.Swap(nil); f != nil {
		(*f)()
	}
	return errorIf(n.diskFails.Load())
}

func (n *fakeNode) CheckRelease(context.Context, func(string) bool) error {
	return errorIf(n.diskNeeded.Load())
}

func errorIf(fails bool) error {
	if fails {
		return errors.New("injected")
	}
	return nil
}

func (n *fakeNode) Write(p []byte) (int, error) {
	n.logHangs.pass(n.t.Context())
	n.logMu.Lock()
	defer n.logMu.Unlock()
	return n.log.Write(p)
}

func (n *fakeNode) logged() string {
	synctest.Wait()
	n.logMu.Lock()
	defer n.logMu.Unlock()
	return n.log.String()
}

// writeLock writes a new version of the electors' lock.
func (n *fakeNode) writeLock(holder, reach string) {
	lock := fmt.Sprintf(`{"cluster_id":"c1","leader_id":%q,"seq":1,"write_id":"%v","reach":%s}`,
		holder, time.Now(), reach)
	_, err := n.cfg.Store.Put(n.t.Context(), bucket.ElectorLockKey, []byte(lock), objectstore.Always())
	if err != nil {
		n.t.Fatal(err)
	}
}

// An isolated node is replaced only while the bucket shows that the cluster has worked without it
// for a while.
func TestReplacementNeedsAWorkingCluster(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		for _, step := range []struct {
			what    string
			needed  bool
			reach   string
			seconds int
			replace bool
		}{
			{"an elector of an earlier version", false, "null", 60, false},
			{"no Primary", false, `{"serving":false}`, 60, false},
			{"a Primary, but not for long", false, `{"serving":true}`, 25, false},
			{"a Primary", false, `{"serving":true}`, 11, true},
			{"the elector has died", false, "", 10, false},
			{"it is back", false, `{"serving":true}`, 36, true},
			{"the disk is needed", true, `{"serving":true}`, 3, false},
		} {
			n.diskNeeded.Store(step.needed)
			for range step.seconds {
				if step.reach != "" {
					n.writeLock("e1", step.reach)
				}
				time.Sleep(time.Second)
			}
			if why := n.Published().Replace; (why.Code == codeCutOff) != step.replace {
				t.Errorf("%s: got %+v, want a replacement: %t", step.what, why, step.replace)
			}
		}
	})
}

// The text and the time of the warning about a missing elector depend on the lock in the bucket.
func TestMissingElector(t *testing.T) {
	const start = "start netsy-elector or use --with-elector"
	for _, c := range []struct {
		name    string
		holder  string // the lock's holder, or "-" for no lock
		renews  bool
		after   time.Duration // when the warning is logged
		says    string
		hearsAt time.Duration // when an elector makes contact; 0 means never
	}{
		{"none was ever started", "-", false, 5 * time.Second, start, 0},
		{"it was stopped", "", false, 5 * time.Second, start, 0},
		{"it was killed", "e1", false, 13 * time.Second, "e1 was the last one", 0},
		{"it doesn't reach this node", "e1", true, 33 * time.Second, "can it connect to NETSY_ADVERTISE_PEER?", 0},
		{"it is only starting", "-", false, 0, "", 4 * time.Second},
		{"it looks for new nodes now and then", "e1", true, 0, "", 20 * time.Second},
	} {
		withNode(t, func(t *testing.T, n *fakeNode) {
			said := time.Duration(0)
			for at := time.Duration(0); at < time.Minute; at += time.Second / 2 {
				if c.holder != "-" && (at == 0 || c.renews) {
					n.writeLock(c.holder, "null")
				}
				if c.hearsAt > 0 && at >= c.hearsAt {
					n.Answered(nil)
				}
				if time.Sleep(time.Second / 2); said == 0 && n.logged() != "" {
					said = time.Since(n.started)
				}
			}
			log := n.logged()
			if said != c.after || !strings.Contains(log, c.says) || strings.Count(log, "event=no_elector") > 1 {
				t.Errorf("%s: after %v:\n%swant %q once, after %v", c.name, said, log, c.says, c.after)
			}
		})
	}
}

// expectReason waits for one check, and compares the reason why the node is not healthy.
func (n *fakeNode) expectReason(want string) {
	n.t.Helper()
	synctest.Sleep(checkEvery)
	if got := n.Assess().Own; got.Reason != want || got.Healthy() != (want == "") {
		n.t.Fatalf("got %+v, want the reason %q", got, want)
	}
}

func TestDegradationAndRecovery(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.Degrade(fitness.Bucket, "bucket")
		n.expectReason("")

		n.diskFails.Store(true)
		n.Degrade(fitness.Disk, "full")
		n.Degrade(fitness.Bucket, "bucket") // the disk takes precedence
		n.expectReason("full")

		n.diskFails.Store(false)
		n.duringCheck.Store(new(func() { n.Degrade(fitness.Disk, "full again") }))
		n.expectReason("full again") // the check says nothing about a later failure
		n.expectReason("")
	})
}

// A write that hangs degrades the node, even if the log hangs too.
func TestHungTransaction(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		n.writeHangs.Store(true)
		n.logHangs.Store(true)
		time.Sleep(diskHungAfter - checkEvery)
		n.expectReason("")
		time.Sleep(publishEvery)
		n.expectReason(n.hungReason())
		if a := n.Published(); a.Serves {
			t.Errorf("published %+v, want a node that doesn't serve", a)
		}
		n.logHangs.Store(false)
		n.expectReason(n.hungReason())
		n.writeHangs.Store(false)
		n.expectReason("")
		for _, event := range []string{"event=store_degraded", "event=disk_recovered"} {
			if log := n.logged(); strings.Count(log, event) != 1 {
				t.Errorf("got this log, want %s once:\n%s", event, log)
			}
		}
	})
}

func TestChangesOfWritesAreLoggedOnce(t *testing.T) {
	withNode(t, func(t *testing.T, n *fakeNode) {
		full := func(f *Facts) { f.DiskFull = true }
		refuses := func(f *Facts) { f.Commits = Refuses }
		before := report{&Facts{}, &Assessment{}}
		for i, step := range []struct {
			facts *Facts
			want  string
		}{
			{replica(primary), ""},
			{replica(primary, full), "quota_reached"},
			{replica(primary, full), ""},
			{replica(primary), "quota_room"},
			{replica(primary, refuses), "writes_wait"},
			{replica(primary, refuses), ""},
			{replica(primary), "writes_resumed"},
			{replica(primary, full), "quota_reached"},
			{replica(), ""}, // only the Primary knows whether there is room
		} {
			now, earlier := report{step.facts, new(Assess(step.facts))}, n.logged()
			n.logWrites(before, now)
			before = now
			got := strings.TrimPrefix(n.logged(), earlier)
			if (got == "") != (step.want == "") || !strings.Contains(got, step.want) {
				t.Errorf("step %d: got %q, want the event %q", i, got, step.want)
			}
		}
	})
}

// A proxy refuses large uploads, and takes the small probes between them. The node must report that without a break.
func TestRefusedUploadsAreReportedSteadily(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tooLarge := func(r *inject.Request) bool { return len(r.Body) > 1<<20 }
		refuse := func(_ context.Context, r *inject.Request, _ inject.Next) (inject.Response, error) {
			return inject.Response{}, &objectstore.Error{Kind: objectstore.ErrPermanent, Op: r.Op, Key: r.Key, Err: errors.New("no"), Hint: "413"}
		}
		metrics := instrumented.NewMetrics(nil)
		store := instrumented.Wrap(inject.New(memstore.New(time.Now), inject.If(tooLarge, refuse)), metrics)
		n := &fakeNode{t: t}
		n.Monitor = New(Config{Node: n, Store: store, Reach: &metrics.Reach, Logger: hclog.NewNullLogger()})
		for second := range 60 {
			testutil.Must(t, objectstore.Accepts(t.Context(), store, 0))
			_ = objectstore.Accepts(t.Context(), store, 2<<20)
			reason := n.Facts().Unavailable
			if late := time.Duration(second)*time.Second >= stallReportedAfter; late && !strings.Contains(reason, "last failure: 413") {
				t.Fatalf("after %d s, the reason is %q, want it to quote the refusal", second, reason)
			}
			time.Sleep(time.Second)
		}
	})
}
