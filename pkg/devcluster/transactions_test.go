package devcluster_test

import (
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/devcluster"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

// TestManyKeysAtOnce checks that keys written in one revision share that revision on every node, even after a change of
// Primary and a restart. Watches must see all of them, including values that don't fit in the cache.
func TestManyKeysAtOnce(t *testing.T) {
	const txns, puts = 15, 100 // exceeds the 1,000 deletes up to which events always carry their value
	c := start(t, devcluster.Options{Dir: t.TempDir(), Nodes: 3, Profile: etcdapi.ProfileEtcd, ValueCache: 16 << 10})
	awaitMode(t, c, registry.ModeQuorum, 3)
	watches := make([]pb.Watch_WatchClient, 3)
	for i := range watches {
		watches[i] = watch(t, c, i, &pb.WatchCreateRequest{Key: []byte("k/"), RangeEnd: []byte("k0"), PrevKv: true})
	}
	for n := range txns {
		txn := &pb.TxnRequest{}
		for i := range puts {
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{
				Key: fmt.Appendf(nil, "k/%02d/%03d", n, i), Value: fmt.Appendf(nil, "%100d", n*puts+i)}}})
		}
		if _, err := dialNode(t, c, n%3).Txn(t.Context(), txn); err != nil {
			t.Fatal(err)
		}
	}
	everything := &pb.DeleteRangeRequest{Key: []byte("k/"), RangeEnd: []byte("k0")}
	gone, err := dialNode(t, c, 1).DeleteRange(t.Context(), everything)
	if err != nil || gone.Deleted != txns*puts {
		t.Fatal(gone, err)
	}
	last, err := dialNode(t, c, 2).Put(t.Context(), &pb.PutRequest{Key: []byte("k/last")})
	if err != nil || last.Header.Revision != gone.Header.Revision+1 {
		t.Fatal(last, gone.Header, err)
	}
	for i, w := range watches {
		var revisions []int64
		value := map[string]string{}
		for n := 0; n <= 2*txns*puts; {
			resp, err := w.Recv()
			if err != nil || resp.Canceled {
				t.Fatal(resp, err)
			}
			for _, ev := range resp.Events {
				key, was := string(ev.Kv.Key), ""
				if ev.PrevKv != nil {
					was = string(ev.PrevKv.Value)
				}
				if was != value[key] {
					t.Fatalf("node-%d: %s of %s was %q, not %q", i+1, ev.Type, key, was, value[key])
				}
				if value[key] = string(ev.Kv.Value); ev.Type == mvccpb.Event_DELETE && was == "" {
					t.Fatalf("node-%d: %s was deleted twice", i+1, key)
				}
				if len(revisions) == 0 || revisions[len(revisions)-1] != ev.Kv.ModRevision {
					revisions = append(revisions, ev.Kv.ModRevision)
				}
				n++
			}
		}
		if len(revisions) != txns+2 || revisions[txns] != gone.Header.Revision {
			t.Errorf("node-%d: events of revisions %v, the delete was %d", i+1, revisions, gone.Header.Revision)
		}
	}
	stepDown(t, c, "")
	i, _ := primaryOf(t, c)
	if err := c.StopNode(i); err != nil {
		t.Fatal(err)
	}
	if err := c.StartNode(t.Context(), i); err != nil {
		t.Fatal(err)
	}
	for n := range 3 {
		for at, want := range map[int64]int64{gone.Header.Revision - 1: txns * puts, gone.Header.Revision: 0, 0: 1} {
			got, err := dialNode(t, c, n).Range(t.Context(), &pb.RangeRequest{Key: []byte("k/"), RangeEnd: []byte("k0"), Revision: at, CountOnly: true})
			if err != nil || got.Count != want {
				t.Errorf("node-%d at revision %d: %v keys, want %d: %v", n+1, at, got.GetCount(), want, err)
			}
		}
	}
}

// watch opens a watch on node i, and waits until it has been created.
func watch(t *testing.T, c *devcluster.Cluster, i int, req *pb.WatchCreateRequest) pb.Watch_WatchClient {
	t.Helper()
	w, err := pb.NewWatchClient(connect(t, c, i)).Watch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: req}}); err != nil {
		t.Fatal(err)
	}
	if resp, err := w.Recv(); err != nil || !resp.Created {
		t.Fatal(resp, err)
	}
	return w
}
