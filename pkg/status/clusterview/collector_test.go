package clusterview

import (
	"bytes"
	"context"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func TestLookAtBucket(t *testing.T) {
	b := buckettest.Long(t)
	v, err := Collect(t.Context(), b.Store, "demo", nil)
	if err != nil {
		t.Fatal(err)
	}
	if v.Asked || v.Epoch != 4 || v.ObjectLog.Revision != 17 || v.Snapshot.Revision != 12 || v.Elector.String() != "e" || v.Compactor != nil ||
		v.Unflushed != nil || len(v.Nodes) != 1 || !v.Nodes[0].Voter || v.Nodes[0].MemberID != 7 || len(v.Problems) != 0 || v.CompactionRevision != 10 {
		t.Errorf("%+v", v)
	}
	if _, err := Collect(t.Context(), b.Store, "other", nil); err == nil {
		t.Error("another cluster's bucket is shown")
	}
	b.Remove("cluster.json")
	if _, err := Collect(t.Context(), b.Store, "demo", nil); !errors.Is(err, registry.ErrNotFound) {
		t.Error(err)
	}
}

func TestLookMeasures(t *testing.T) {
	b := buckettest.Long(t)
	answer := func(tail, committed int64) func(context.Context, registry.Node) (*peerpb.NodeState, error) {
		return func(_ context.Context, n registry.Node) (*peerpb.NodeState, error) {
			return &peerpb.NodeState{NodeId: n.NodeID, Incarnation: n.Incarnation, Tail: &peerpb.Pos{Epoch: 4, Revision: tail}, CommittedRevision: committed}, nil
		}
	}
	for _, c := range []struct{ tail, committed, lag, unflushed int64 }{
		{20, 20, 0, 3}, {17, 17, 0, 0}, {22, 20, 0, 3}, {16, 15, 0, 0}, {18, 20, 2, 3},
	} {
		v, err := Collect(t.Context(), b.Store, "demo", answer(c.tail, c.committed))
		if err != nil || v.Nodes[0].State.Lag != c.lag || *v.Unflushed != c.unflushed {
			t.Errorf("%+v: lag %d, unflushed %d, %v", c, v.Nodes[0].State.Lag, *v.Unflushed, err)
		}
	}
}

// An unreadable log doesn't hide the rest of the view, and a log that changes during the read is read again.
func TestLookAtLog(t *testing.T) {
	b := buckettest.Long(t)
	freed := 1
	st := fault.New(b.Store, func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
		if strings.HasPrefix(r.Key, "chunks/0000000000000000016") && freed > 0 {
			freed--
			return fault.Response{}, objectstore.Errorf(objectstore.ErrNotFound, "get", r.Key, "freed meanwhile")
		}
		return next(ctx, r)
	})
	v, err := Collect(t.Context(), st, "demo", nil)
	if err != nil || v.ObjectLog == nil || v.ObjectLog.Revision != 17 || freed != 0 {
		t.Errorf("%v, %+v", err, v)
	}
	b.Put(objectlog.ChunkKey(16), []byte("x"))
	v, err = Collect(t.Context(), b.Store, "demo", nil)
	if err != nil || v.ObjectLog != nil || v.ObjectLog.String() != "unknown" || len(v.Problems) != 1 || v.Snapshot == nil || v.Unflushed != nil {
		t.Errorf("%v, %+v", err, v)
	}
}

// The backlog that the Primary reports takes precedence over the one derived from its committed revision.
func TestLookAtUnflushed(t *testing.T) {
	b := buckettest.Long(t)
	v, err := Collect(t.Context(), b.Store, "demo", func(_ context.Context, n registry.Node) (*peerpb.NodeState, error) {
		return &peerpb.NodeState{NodeId: n.NodeID, Incarnation: n.Incarnation, Tail: &peerpb.Pos{Epoch: 4, Revision: 25}, CommittedRevision: 20,
			Unflushed: &peerpb.Unflushed{Revisions: 7, Bytes: 700, OldestAgeNanos: 1500e6}}, nil
	})
	if err != nil || *v.Unflushed != 7 || *v.UnflushedBytes != 700 || *v.OldestUnflushedSeconds != 1.5 {
		t.Errorf("%v %+v", err, v)
	}
}

// A sleeping node has shut down cleanly, so it neither responds nor holds the elector's lock.
func TestLookAtSleeper(t *testing.T) {
	b := buckettest.Long(t)
	err := registry.New(b.Store, "demo").RegisterNode(t.Context(), registry.Node{
		NodeID: "sleeper", Incarnation: "i", StartCount: 1, Version: "v", ClientURLs: []string{"https://c"}, PeerURLs: []string{"https://p"}, Sleeps: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	answers := func(_ context.Context, n registry.Node) (*peerpb.NodeState, error) {
		return &peerpb.NodeState{NodeId: n.NodeID, Incarnation: n.Incarnation}, nil
	}
	silent := func(context.Context, registry.Node) (*peerpb.NodeState, error) {
		return nil, errors.New("connection refused")
	}
	for _, c := range []struct {
		ask     Ask
		elector bool
		asleep  bool
	}{{silent, true, false}, {silent, false, true}, {nil, false, true}, {answers, false, false}} {
		if !c.elector {
			b.Remove(bucket.ElectorLockKey)
		}
		v, err := Collect(t.Context(), b.Store, "demo", c.ask)
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range v.Nodes {
			if n.Asleep != (c.asleep && n.NodeID == "sleeper") {
				t.Errorf("%s is asleep: %v, with a leading elector: %v", n.NodeID, n.Asleep, c.elector)
			}
		}
	}
}

// A node that ends with an error also releases its elector's lock, but doesn't deregister afterwards.
func TestEndedCleanly(t *testing.T) {
	for steps, want := range map[string]bool{
		"release":                     false,
		"release deregister":          true,
		"deregister release":          false,
		"release deregister register": false,
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, st := t.Context(), memstore.New(time.Now)
			for _, key := range []string{registry.ClusterKey, registry.NodeKey("node-1")} {
				_, err := st.Put(ctx, key, buckettest.Long(t).Get(key), objectstore.Always())
				testutil.Must(t, err)
			}
			reg := registry.New(st, "demo")
			register := func(id string) error {
				return reg.RegisterNode(ctx, registry.Node{
					NodeID: id, Incarnation: "i", StartCount: 1, Version: "v", ClientURLs: []string{"https://c" + id}, PeerURLs: []string{"https://p" + id},
				})
			}
			testutil.Must(t, register("stays"))
			leaving, err := reg.Node(ctx, "node-1")
			testutil.Must(t, err)
			for step := range strings.FieldsSeq(steps) {
				time.Sleep(time.Second)
				switch step {
				case "release":
					released := `{"cluster_id": "demo", "leader_id": "", "updated_at": "2026-01-01T00:00:00Z", "session": "s", "seq": 2, "write_id": "w"}`
					_, err = st.Put(ctx, bucket.ElectorLockKey, []byte(released), objectstore.Always())
				case "deregister":
					err = reg.Deregister(ctx, leaving)
				case "register":
					err = register("late")
				}
				testutil.Must(t, err)
			}
			v, err := Collect(ctx, st, "demo", nil)
			testutil.Must(t, err)
			testutil.Equal(t, "whether it ended cleanly after "+steps, v.EndedCleanly, want)
		})
	}
}

func TestPageAndCommandSeeTheSame(t *testing.T) {
	b := buckettest.Long(t)
	b.Put(bucket.BackupReportKey, []byte(`{"store": "s3://copy", "revision": 17}`))
	b.Put(scrub.Key, []byte(`{}`))
	b.Put(scrub.CopyKey, []byte(`{}`))
	b.Put("snapshots/notes.txt", []byte("x"))
	both := func() (page, command *View) {
		command, err := Collect(t.Context(), b.Store, "demo", nil)
		if err != nil {
			t.Fatal(err)
		}
		r := NewCollector(Options{Store: b.Store, ClusterID: "demo"}).Refresh(t.Context(), Reading{}, nil)
		return r.View("demo", b.Store.String()), command
	}
	page, command := both()
	if !reflect.DeepEqual(page, command) || page.Checks.Copy == nil || len(page.Strays) != 1 {
		t.Errorf("the page has %+v, want %+v, with the copy's check and a stray", page, command)
	}
	b.Put(bucket.BackupReportKey, []byte("x"))
	page, command = both()
	if !slices.Equal(page.Problems, []string{"the copier's report can't be read"}) || len(command.Problems) != 1 {
		t.Errorf("got %q and %q, want the damaged report in both", page.Problems, command.Problems)
	}
}

func TestFailedParts(t *testing.T) {
	for _, c := range []struct {
		key                      string
		kind                     error
		problem                  bool // for a command
		stopsPage, stopsRecovery bool
	}{
		{key: bucket.BackupReportKey, kind: objectstore.ErrPermanent},
		{key: settings.Key, kind: objectstore.ErrPermanent},
		{key: scrub.Key, kind: objectstore.ErrPermanent},
		{key: bucket.KeyringKey, kind: objectstore.ErrPermanent},
		{key: bucket.BackupReportKey, kind: objectstore.ErrUnavailable, problem: true},
		{registry.NodesPrefix, objectstore.ErrPermanent, true, true, true},
		{objectlog.ChunkPrefix, objectstore.ErrPermanent, true, true, true},
	} {
		st := fault.New(buckettest.Long(t).Store, fault.If(fault.Ops(c.key, "get", "list"), fault.Fail(c.kind)))
		v, err := Collect(t.Context(), st, "demo", nil)
		if err != nil || v.Snapshot == nil || (len(v.Problems) > 0) != c.problem {
			t.Errorf("a command gets %+v, %v; want %+v", v, err, c)
		}
		o := Options{Store: st, ClusterID: "demo"}
		r := NewCollector(o).Refresh(t.Context(), Reading{}, nil)
		if (r.Seen.Trouble != nil) != c.stopsPage || len(r.problems()) > 0 {
			t.Errorf("the page gets %v and %q, want %+v", r.Seen.Trouble, r.problems(), c)
		}
		_, err = ReadForRecovery(t.Context(), o)
		if (err != nil) != c.stopsRecovery {
			t.Errorf("a recovery gets %v, want %+v", err, c)
		}
	}
}

// A chunk arrives while the node is asked. Recovery must see it, and must not trust its bare header.
func TestRecoveryAuthenticatesTheEndLast(t *testing.T) {
	b := buckettest.Long(t)
	last := objectlog.ChunkKey(16)
	body := b.Get(last)
	b.Remove(last)
	o := Options{Store: b.Store, ClusterID: "demo"}
	o.Ask = func(context.Context, registry.Node) (*peerpb.NodeState, error) {
		b.Put(last, body)
		return nil, errors.New("it has stopped")
	}
	r, err := ReadForRecovery(t.Context(), o)
	if err != nil || r.End.Last.Revision != 17 {
		t.Fatalf("got %+v, %v; want revision 17", r.End, err)
	}

	key := datafile.NewKey([datafile.KeySize]byte{1})
	e, err := datafile.Encrypt(key, bytes.NewReader(body), int64(len(body)), 16, 17)
	if err != nil {
		t.Fatal(err)
	}
	body, _ = io.ReadAll(io.NewSectionReader(e, 0, e.Size()))
	_, err = ReadForRecovery(t.Context(), o)
	if !errors.Is(err, datafile.ErrKey) {
		t.Errorf("without the key: %v, want ErrKey", err)
	}
	v, err := Collect(t.Context(), b.Store, "demo", nil)
	if err != nil || v.ObjectLog == nil {
		t.Errorf("got %+v, %v; want a command to show the end without the key", v, err)
	}
}
