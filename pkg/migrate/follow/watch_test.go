package follow

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// scriptedEtcd has a revision and one watch, which a test controls.
type scriptedEtcd struct {
	pb.UnimplementedKVServer
	pb.UnimplementedWatchServer
	pb.UnimplementedLeaseServer
	pb.UnimplementedMaintenanceServer
	revision, lookups atomic.Int64
	frozen            atomic.Bool
	responses         chan *pb.WatchResponse
	refusals          chan error // the answers to the next requests for a lease
}

func (e *scriptedEtcd) Range(ctx context.Context, _ *pb.RangeRequest) (*pb.RangeResponse, error) {
	if e.frozen.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return &pb.RangeResponse{Header: &pb.ResponseHeader{Revision: e.revision.Load()}, Count: 2}, nil
}

// LeaseTimeToLive answers with the number of the request.
func (e *scriptedEtcd) LeaseTimeToLive(context.Context, *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	select {
	case err := <-e.refusals:
		return nil, err
	default:
		return &pb.LeaseTimeToLiveResponse{GrantedTTL: e.lookups.Add(1)}, nil
	}
}

func (e *scriptedEtcd) Watch(stream pb.Watch_WatchServer) error {
	for {
		select {
		case resp := <-e.responses:
			if err := stream.Send(resp); err != nil {
				return err
			}
		case <-stream.Context().Done():
			return nil
		}
	}
}

func (e *scriptedEtcd) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return &pb.StatusResponse{}, nil
}

func (e *scriptedEtcd) Snapshot(_ *pb.SnapshotRequest, stream pb.Maintenance_SnapshotServer) error {
	return stream.Send(&pb.SnapshotResponse{Blob: []byte("a secret")})
}

func (e *scriptedEtcd) create(size int) {
	n := e.revision.Add(1)
	e.responses <- &pb.WatchResponse{Events: events{withValue(put(fmt.Sprint(n), n, n, 1, 0), size)}}
	synctest.Wait()
}

// mutedStore carries out writes while it is muted, but answers no request.
type mutedStore struct {
	objectstore.Store
	muted atomic.Bool
}

func (s *mutedStore) Put(ctx context.Context, key string, b []byte, c objectstore.Condition) (objectstore.Version, error) {
	v, err := s.Store.Put(ctx, key, b, c)
	if s.muted.Load() {
		<-ctx.Done()
		return "", objectstore.ErrUnknownOutcome
	}
	return v, err
}

// copying is a log with twoKeys, and an etcd at the same revision.
type copying struct {
	*testing.T
	etcd    *scriptedEtcd
	client  *remote.Client
	member  *remote.Endpoint
	store   *mutedStore
	log     *log
	refusal error // of mayWrite
}

func whileCopying(t *testing.T, test func(*copying)) {
	synctest.Test(t, func(t *testing.T) {
		c := &copying{T: t, store: &mutedStore{Store: memstore.New(time.Now)}}
		c.etcd = &scriptedEtcd{responses: make(chan *pb.WatchResponse, 1), refusals: make(chan error, 1000)}
		c.etcd.revision.Store(2)
		server, listener := grpc.NewServer(), bufconn.Listen(1<<16)
		pb.RegisterKVServer(server, c.etcd)
		pb.RegisterWatchServer(server, c.etcd)
		pb.RegisterLeaseServer(server, c.etcd)
		pb.RegisterMaintenanceServer(server, c.etcd)
		go server.Serve(listener)
		t.Cleanup(server.Stop)
		client, err := remote.New(remote.Config{
			Endpoints: []string{"http://127.0.0.1:1"},
			Dialer:    func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) },
		})
		testutil.Must(t, err)
		t.Cleanup(client.Close)
		c.client, c.member = client, client.Endpoints()[0]
		c.log = newLog(c.store, objectlog.Options{}, twoKeys(), func(context.Context) error { return c.refusal })
		test(c)
	})
}

func (c *copying) watch(dir string) *watch {
	w := newWatch(c.member, c.log.revision, feedOptions{interval: DefaultInterval, dir: dir, checkBacklog: anyBacklog})
	w.log = c.log
	c.Cleanup(w.feed.close)
	testutil.Must(c, w.sync(c.Context()))
	return w
}

func (c *copying) stored() (all []record.Record) {
	listed, err := objectlog.ListChunks(c.Context(), c.store, 0)
	testutil.Must(c, err)
	for _, f := range listed.Files {
		body, err := objectlog.GetSlot(c.Context(), c.store, f.Revision)
		testutil.Must(c, err)
		all = append(all, objectlog.Decode(f, body, nil, nil).Records...)
	}
	return all
}

func TestReplacedFollowerSendsNothing(t *testing.T) {
	whileCopying(t, func(c *copying) {
		w := c.watch(c.TempDir())
		c.etcd.create(1)
		c.refusal = errNotWriter
		testutil.Equal(c, "the error", w.sync(c.Context()), errNotWriter)
		testutil.Equal(c, "the number of records", len(c.stored()), 0)
	})
}

func TestRevisionMustNotFall(t *testing.T) {
	whileCopying(t, func(c *copying) {
		w := c.watch(c.TempDir())
		testutil.Must(c, c.log.checkSame(c.Context(), c.member))
		c.etcd.revision.Store(1)
		for _, err := range []error{c.log.checkSame(c.Context(), c.member), w.sync(c.Context())} {
			if !errors.As(err, new(*behindError)) {
				c.Errorf("got the error %v, want a behindError", err)
			}
			if errors.Is(err, ErrDiverged) {
				c.Errorf("got the error %v, want one that isn't final, as ErrDiverged is", err)
			}
		}
	})
}

// The outage begins with an upload whose answer is lost, and ends when the follower must exit.
func TestOutageKeepsRevisionsAndTimes(t *testing.T) {
	whileCopying(t, func(c *copying) {
		dir := c.TempDir()
		w := c.watch(dir)
		times := []time.Time{time.Now()}
		c.etcd.create(1)
		c.store.muted.Store(true)
		if w.sync(c.Context()) == nil {
			c.Fatal("the upload was confirmed")
		}
		for range 20 {
			time.Sleep(13 * time.Second)
			times = append(times, time.Now())
			c.etcd.create(1 << 20)
		}
		testutil.Equal(c, "the MiB in memory", w.feed.spool.size>>20, spoolMemory>>20)
		files, err := os.ReadDir(dir)
		testutil.Must(c, err)
		testutil.Equal(c, "the number of named files", len(files), 0)

		f := &Follower{o: Options{Metrics: NewMetrics(nil)}, condition: condition{stage: stageCopying}, log: c.log, watch: w}
		brief, cancel := context.WithTimeout(c.Context(), exitTimeout)
		defer cancel()
		if f.drain(brief) == nil {
			c.Error("an exit without the bucket is clean")
		}
		c.store.muted.Store(false)
		testutil.Must(c, f.drain(c.Context()))
		testutil.Equal(c, "the number of records", len(c.stored()), len(times))
		for i, r := range c.stored() {
			testutil.Equal(c, "the error of a time", r.CreatedAt.Sub(times[i]), 0)
			testutil.Equal(c, "the leader", r.LeaderID, bucket.FollowerID)
		}
	})
}

func TestAnotherWritersChunkIsNotOurs(t *testing.T) {
	whileCopying(t, func(c *copying) {
		rival := newLog(c.store, objectlog.Options{}, twoKeys(), c.log.mayWrite)
		testutil.Must(c, rival.add(c.Context(), &spoolEntry{Events: events{put("3", 3, 3, 1, 0)}, At: time.Now()}))
		testutil.Must(c, rival.flush(c.Context()))
		w := c.watch(c.TempDir())
		c.etcd.create(0)
		c.etcd.create(0)
		testutil.ErrorIs(c, "sync", w.sync(c.Context()), errReload)
	})
}

func TestBacklogIsMarkedAsLate(t *testing.T) {
	whileCopying(t, func(c *copying) {
		c.etcd.create(1)
		c.watch(c.TempDir())
		testutil.Equal(c, "the leader", c.stored()[0].LeaderID, bucket.CatchUpID)
	})
}

func TestFrozenEtcdDelaysNoChunk(t *testing.T) {
	whileCopying(t, func(c *copying) {
		w, began := c.watch(c.TempDir()), time.Now()
		c.etcd.create(1)
		c.etcd.frozen.Store(true)
		synced, err := w.store(c.Context())
		testutil.Must(c, err)
		testutil.Equal(c, "the time of the sync point", synced, time.Time{})
		testutil.Equal(c, "the last revision", c.log.stored(), 3)
		testutil.Equal(c, "the delay", time.Since(began), DefaultInterval+syncPointGrace)
	})
}

// During a snapshot nothing replaces a watch, so its end would cost a busy etcd the next snapshot.
func TestWatchOutlastsABusyEtcd(t *testing.T) {
	for _, tc := range []struct {
		refusal error
		times   int
		ends    bool
	}{
		{rpctypes.ErrGRPCTimeoutWaitAppliedIndex, 100, false},
		{rpctypes.ErrGRPCTimeoutWaitAppliedIndex, 1000, true},
		{rpctypes.ErrGRPCLeaderChanged, 1, false},
		{rpctypes.ErrGRPCNoLeader, 1, true},
	} {
		whileCopying(t, func(c *copying) {
			w := c.watch(c.TempDir())
			for range tc.times {
				c.etcd.refusals <- tc.refusal
			}
			c.etcd.revision.Store(3)
			c.etcd.responses <- &pb.WatchResponse{Events: events{put("leased", 3, 3, 1, 7)}}
			err := w.sync(c.Context())
			after := fmt.Sprintf("after %d times %q, ", tc.times, tc.refusal)
			if (err != nil) != tc.ends {
				c.Errorf("%ssync returned %v, want an error that ends the watch: %t", after, err, tc.ends)
			}
			testutil.Equal(c, after+"the revision is stored", c.log.stored() == 3, !tc.ends)
		})
	}
}

func TestLeaseIsLookedUpOnceWhileItHasKeys(t *testing.T) {
	whileCopying(t, func(c *copying) {
		cache := newLeaseCache()
		for _, step := range []struct {
			events events
			ttl    int64
		}{
			{events{put("a", 1, 1, 1, 7), put("b", 1, 1, 1, 7)}, 1},
			{events{put("a", 1, 2, 2, 7), del("b", 2)}, 1},
			{events{del("a", 3), put("c", 4, 4, 1, 7)}, 2},
			{events{del("c", 5)}, 0},
		} {
			ttls, err := cache.lookUp(c.Context(), c.member, step.events)
			testutil.Must(c, err)
			testutil.Equal(c, "the TTL", ttls[7], step.ttl)
		}
		testutil.Equal(c, "the cache's size", len(cache.ttls)+len(cache.first), 0)
	})
}

func TestKillDuringASnapshotLeavesNoFile(t *testing.T) {
	whileCopying(t, func(c *copying) {
		dir, named := c.TempDir(), -1
		_, _ = c.client.Snapshot(c.Context(), dir, func(_, _ int64) { // it is no database
			files, err := os.ReadDir(dir)
			testutil.Must(c, err)
			named = len(files)
		})
		testutil.Equal(c, "the number of named files", named, 0)
	})
}
