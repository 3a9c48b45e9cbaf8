package kubernetes_test

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/kubernetes/harness"
)

// startSmallNodes starts three nodes of 512 MiB. The function updates a ConfigMap of 200 KB, and awaits the events.
func startSmallNodes(t *testing.T) (_ *controlPlane, updateLarge func()) {
	last := harness.CleanUpLast(t)
	netsy := cluster.New(last, cluster.WithCA(), cluster.EtcdAPI(), cluster.Nodes(3), cluster.Electors(2),
		cluster.Env("GOMEMLIMIT", "448MiB"))
	closedWatch := harness.Explained{
		Pattern: regexp.MustCompile(`watch\.go:\d+\] .* err="http2: stream closed"`),
		Reason:  "the test has its large event, and ends the watch before kube-apiserver's write returns",
	}
	c := prepare(t, harness.On(last, netsy), harness.Options{}, append(explainedOutage, closedWatch)...)
	c.store.Start()
	c.startAPI(t)
	maps := c.client.CoreV1().ConfigMaps(c.namespace(t, "neighbour"))
	object, err := maps.Create(t.Context(), configMap("large", ""), metav1.CreateOptions{})
	check(t, err)
	return c, func() {
		for _, letter := range []string{"a", "b", "c"} {
			before, start := object.ResourceVersion, time.Now()
			object.Data["value"] = strings.Repeat(letter, 200_000)
			object, err = maps.Update(t.Context(), object, metav1.UpdateOptions{})
			check(t, err)
			if got := collect(t, maps, before, 1)[0].revision; got != object.ResourceVersion {
				t.Errorf("got the event of revision %s, want %s", got, object.ResourceVersion)
			}
			t.Logf("from the update to its event: %v", time.Since(start).Round(time.Millisecond))
		}
	}
}

// TestBesideASlowWatcher gives each node a client that needs six minutes for its events. A large
// ConfigMap must reach its watch meanwhile, and the slow clients must stay connected.
func TestBesideASlowWatcher(t *testing.T) {
	const watches, changes, size = 3000, 4, 15_000
	c, updateLarge := startSmallNodes(t)

	var readers sync.WaitGroup
	defer readers.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var read atomic.Int64
	for _, endpoint := range c.store.Endpoints {
		stream, err := pb.NewWatchClient(c.store.Client(endpoint).ActiveConnection()).Watch(ctx)
		check(t, err)
		create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("shared")}}
		for range watches {
			check(t, stream.Send(&pb.WatchRequest{RequestUnion: create}))
			_, err := stream.Recv()
			check(t, err)
		}
		readers.Go(func() {
			r, err := stream.Recv()
			for ; err == nil; r, err = stream.Recv() {
				read.Add(int64(len(r.Events)))
				time.Sleep(time.Duration(len(r.Events)) * 30 * time.Millisecond) // 4 Mbit/s
			}
			if ctx.Err() == nil {
				t.Errorf("the slow client of %s: %v", endpoint, err)
			}
		})
	}
	writer := c.store.Client(c.store.Endpoints...)
	for range changes {
		_, err := writer.Put(ctx, "shared", strings.Repeat("v", size))
		check(t, err)
	}

	updateLarge()
	if n := read.Load(); n > watches {
		t.Errorf("the slow clients read %d events first, want the ConfigMap not to wait for them", n)
	}
}

// TestBesideAnUnreadStream leaves a deletion of 32 MB unread on each node. A large ConfigMap and another large
// deletion must reach their watches meanwhile, without the unread streams being ended for it.
func TestBesideAnUnreadStream(t *testing.T) {
	const jobs, routes, perTxn = 20_000, 5000, 100
	c, updateLarge := startSmallNodes(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	writer := c.store.Client(c.store.Endpoints...)
	deleteWatched := func(prefix string, keys, size, perNode int) (streams []pb.Watch_WatchClient) {
		create := &pb.WatchCreateRequest{Key: []byte(prefix + "/"), RangeEnd: []byte(prefix + "0"), PrevKv: true}
		for i := 0; i < keys; i += perTxn {
			var puts []clientv3.Op
			for j := range perTxn {
				puts = append(puts, clientv3.OpPut(fmt.Sprint(prefix, "/", i+j), strings.Repeat("v", size)))
			}
			resp, err := writer.Txn(ctx).Then(puts...).Commit()
			check(t, err)
			create.StartRevision = resp.Header.Revision + 1
		}
		for _, endpoint := range c.store.Endpoints {
			client := pb.NewWatchClient(c.store.Client(endpoint).ActiveConnection())
			for range perNode {
				stream, err := client.Watch(ctx, grpc.MaxCallRecvMsgSize(1<<30))
				check(t, err)
				check(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}))
				_, err = stream.Recv()
				check(t, err)
				streams = append(streams, stream)
			}
		}
		_, err := writer.Delete(ctx, prefix+"/", clientv3.WithPrefix())
		check(t, err)
		return streams
	}
	read := func(streams []pb.Watch_WatchClient, want int) {
		for _, stream := range streams {
			r, err := stream.Recv()
			check(t, err)
			if len(r.Events) != want {
				t.Errorf("a watch got %d events, want %d", len(r.Events), want)
			}
		}
	}
	unread := deleteWatched("jobs", jobs, 1600, 1)
	updateLarge()
	fleet := deleteWatched("routes", routes, 400, 30)
	updateLarge()
	read(fleet, routes)
	read(unread, jobs)
}
