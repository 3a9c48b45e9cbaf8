package kubernetes_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/kubernetes/harness"
)

// TestBesideASlowWatcher gives each node a client that needs six minutes for its events. A large
// ConfigMap must reach its watch meanwhile, and the slow clients must stay connected.
func TestBesideASlowWatcher(t *testing.T) {
	const watches, changes, size = 3000, 4, 15_000
	last := harness.CleanUpLast(t)
	netsy := cluster.New(last, cluster.WithCA(), cluster.EtcdAPI(), cluster.Nodes(3), cluster.Electors(2),
		cluster.Env("NETSY_ANSWER_BUDGET_MB", "64")) // as with 512 MiB
	c := prepare(t, harness.On(last, netsy), harness.Options{}, explainedOutage...)
	c.store.Start()
	c.startAPI(t)
	maps := c.client.CoreV1().ConfigMaps(c.namespace(t, "neighbour"))
	object, err := maps.Create(t.Context(), configMap("large", ""), metav1.CreateOptions{})
	check(t, err)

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

	for _, letter := range []string{"a", "b", "c"} {
		before, start := object.ResourceVersion, time.Now()
		object.Data["value"] = strings.Repeat(letter, 200_000)
		object, err = maps.Update(ctx, object, metav1.UpdateOptions{})
		check(t, err)
		if got := collect(t, maps, before, 1)[0].revision; got != object.ResourceVersion {
			t.Errorf("got the event of revision %s, want %s", got, object.ResourceVersion)
		}
		t.Logf("from the update to its event: %v", time.Since(start).Round(time.Millisecond))
	}
	if n := read.Load(); n > watches {
		t.Errorf("the slow clients read %d events first, want the ConfigMap not to wait for them", n)
	}
}
