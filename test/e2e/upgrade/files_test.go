//go:build linux

package upgrade

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

// everything is the range of all keys.
var everything = []byte{0}

// TestFiles checks that this version reads a release's data directory, that the release refuses this version's, and that
// each reads the other's bucket after a compaction and a snapshot.
// A downgrade must work even after multi-key transactions and leases with records, and must preserve leases.
func TestFiles(t *testing.T) { fromEach(t, releases, files) }

func files(t *testing.T, old version) {
	c := newClusterWithCA(t, cluster.NodeArgs("--with-elector"), cluster.EtcdAPI(), cluster.Set("snapshot.threshold_records", 20))
	node := c.as(old, c.Node("node-1")).Start()
	var lease int64
	for i, step := range []struct{ writer, reader version }{{old, now}, {now, old}} {
		c.awaitReady()
		var compacted int64
		lease, compacted = c.fill(node, step.writer)
		c.compactor(step.writer, i+1)
		want := c.answers(node, compacted)
		for _, from := range []string{"data directory", "bucket"} {
			node.Stop()
			reader := step.reader
			if from == "bucket" {
				node.Wipe()
			} else if reader == old && old != latest {
				c.refusesDirectory(old, node)
				reader = now // the refusal must have done no harm
			}
			c.as(reader, node).Start()
			c.awaitReady()
			if got := c.answers(node, compacted); got != want {
				t.Errorf("%s answers from the %s of %s\n%s\nwhich answered\n%s", reader, from, step.writer, got, want)
			}
		}
	}
	c.restart(node, now)
	terms, err := node.Client().Lease.LeaseTimeToLive(c.ctx, &pb.LeaseTimeToLiveRequest{ID: lease, Keys: true})
	if err != nil || terms.GrantedTTL != leaseTTL || len(terms.Keys) == 0 {
		t.Errorf("the lease of before is %v (%v)", terms, err)
	}
}

// refusesDirectory checks that a release doesn't start on the node's data directory, whose journal it would ignore.
func (c *mixed) refusesDirectory(old version, node *cluster.Member) {
	c.t.Helper()
	node.Binary = old.binary(c.t, node.Program)
	if status := node.Run(); status == 0 || !strings.Contains(node.Out.String(), "written by a newer version") {
		c.t.Errorf("%s exits with %d on this version's data directory:\n%s", old, status, node.Out)
	}
}

const leaseTTL = 3600

// fill writes keys with a lease, replaces and deletes some, and compacts a part of that.
func (c *mixed) fill(node *cluster.Member, v version) (lease, compacted int64) {
	c.t.Helper()
	cl := node.Client()
	granted, err := cl.Lease.LeaseGrant(c.ctx, &pb.LeaseGrantRequest{TTL: leaseTTL})
	c.must(err)
	put := func(i int) *pb.PutRequest {
		return &pb.PutRequest{Key: fmt.Appendf(nil, "%s/%d", v, i%20), Value: fmt.Append(nil, i), Lease: granted.ID}
	}
	for i := range 60 {
		done, err := cl.KV.Put(c.ctx, put(i))
		c.must(err)
		if i%7 == 0 {
			_, err := cl.KV.DeleteRange(c.ctx, &pb.DeleteRangeRequest{Key: put(i).Key})
			c.must(err)
		}
		if i == 30 {
			compacted = done.Header.Revision
		}
		if i%10 == 9 && v != first {
			many := &pb.TxnRequest{}
			for j := range 5 {
				many.Success = append(many.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put(i + j)}})
			}
			_, err := cl.KV.Txn(c.ctx, many)
			c.must(err)
		}
	}
	_, err = cl.KV.Compact(c.ctx, &pb.CompactionRequest{Revision: compacted})
	c.must(err)
	return granted.ID, compacted
}

// compactor runs version v's compactor once, and checks the resulting number of snapshots.
func (c *mixed) compactor(v version, snapshots int) {
	c.t.Helper()
	p := c.as(v, c.Compactor("compactor-1"))
	if code := p.Run("--once"); code != 0 {
		c.t.Fatalf("%s: exit status %d", p.Name, code)
	}
	if found, err := filepath.Glob(filepath.Join(c.Bucket.Dir, "snapshots", "*.netsy")); err != nil || len(found) != snapshots {
		c.t.Fatalf("%d snapshots are wanted, there are %v (%v)", snapshots, found, err)
	}
}

// answers returns everything that a client can read: the current state, the oldest available state, and all events
// since.
func (c *mixed) answers(node *cluster.Member, compacted int64) (text string) {
	c.t.Helper()
	cl := node.Client()
	if _, err := cl.KV.Range(c.ctx, &pb.RangeRequest{Key: everything, RangeEnd: everything, Revision: compacted - 1}); !errors.Is(rpctypes.Error(err), rpctypes.ErrCompacted) {
		c.t.Errorf("a range before compaction revision %d: %v", compacted, err)
	}
	for _, revision := range []int64{0, compacted} {
		resp, err := cl.KV.Range(c.ctx, &pb.RangeRequest{Key: everything, RangeEnd: everything, Revision: revision})
		c.must(err)
		text += fmt.Sprintf("at revision %d: %v\n", revision, resp.Kvs)
	}
	last, err := cl.KV.Range(c.ctx, &pb.RangeRequest{Key: everything, RangeEnd: everything, Limit: 1, SortTarget: pb.RangeRequest_MOD, SortOrder: pb.RangeRequest_DESCEND})
	c.must(err)
	w, err := cl.Watch.Watch(c.ctx)
	c.must(err)
	c.must(w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
		Key: everything, RangeEnd: everything, StartRevision: compacted, PrevKv: true,
	}}}))
	for seen := int64(0); seen < last.Kvs[0].ModRevision; {
		r, err := w.Recv()
		c.must(err)
		if r.Canceled {
			c.t.Fatalf("the watch was cancelled: %v", r)
		}
		for _, e := range r.Events {
			text, seen = text+e.String()+"\n", e.Kv.ModRevision
		}
	}
	c.must(w.CloseSend())
	return text
}
