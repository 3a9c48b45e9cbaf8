package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"

	"go.uber.org/goleak"

	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// bed is a fake cluster: documents in a bucket, and canned node responses.
type bed struct {
	bucket *buckettest.Fixture
	store  *fault.Store // wraps the bucket
	reg    *registry.Registry
	states map[string]*peerpb.NodeState
}

var errSilent = errors.New("connection refused")

func newBed(t *testing.T) *bed {
	t.Helper()
	b := &bed{bucket: buckettest.New(t), states: map[string]*peerpb.NodeState{}}
	b.store = fault.New(b.bucket.Store)
	b.reg = registry.New(b.store, "c1")
	if _, err := b.reg.EnsureCluster(t.Context(), registry.QuorumMajority); err != nil {
		t.Fatal(err)
	}
	voters := []registry.NodeRef{ref(1, "1"), ref(2, "1"), ref(3, "1")}
	for _, v := range voters {
		n := registry.Node{NodeID: v.NodeID, Incarnation: v.Incarnation, StartCount: 1, ClientURLs: []string{"https://h:1"}, PeerURLs: []string{"https://h:2"}}
		if err := b.reg.RegisterNode(t.Context(), n); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := b.reg.UpdateCluster(t.Context(), func(c *registry.Cluster) error {
		c.Epoch, c.Primary = 4, voters[0]
		c.Durability = registry.Durability{Mode: registry.ModeQuorum, Quorum: -1, Voters: voters}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	b.bucket.Seal(4)
	b.bucket.Write("a", "b", "c", "d") // up to revision 5
	b.bucket.Flush()
	b.answer(ref(2, "1"), record.Pos{Epoch: 4, Revision: 7})
	return b
}

func (b *bed) answer(n registry.NodeRef, tail record.Pos) *peerpb.NodeState {
	s := &peerpb.NodeState{NodeId: n.NodeID, Incarnation: n.Incarnation, Health: peerpb.Health_HEALTH_HEALTHY,
		PrimaryState: peerpb.PrimaryState_PRIMARY_STATE_REPLICA, Tail: &peerpb.Pos{Epoch: int64(tail.Epoch), Revision: int64(tail.Revision)}}
	b.states[n.NodeID] = s
	return s
}

func (b *bed) ask(_ context.Context, n registry.Node) (*peerpb.NodeState, error) {
	if s := b.states[n.NodeID]; s != nil {
		return s, nil
	}
	return nil, errSilent
}

func (b *bed) inspect(t *testing.T) Survey {
	t.Helper()
	f, err := Inspect(t.Context(), b.store, "c1", b.ask)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestRecover(t *testing.T) {
	b := newBed(t)
	f := b.inspect(t)
	if f.Decision.Verdict != findings.Needed || f.Held() != (record.Pos{Epoch: 4, Revision: 7}) || f.End.Last.Revision != 5 {
		t.Fatalf("the survey found %+v, want a needed recovery, revision 7 of epoch 4 held, and the log's end at 5", f)
	}
	if len(f.Nodes) != 3 {
		t.Fatalf("got the nodes %+v, want three", f.Nodes)
	}
	testutil.ErrorIs(t, "asking the first node", f.Nodes[0].Err, errSilent)
	if f.Nodes[1].Answer == nil || f.Nodes[2].Answer != nil {
		t.Fatalf("got the nodes %+v, want an answer from the second and none from the third", f.Nodes)
	}
	c, err := Recover(t.Context(), b.reg, f)
	if err != nil {
		t.Fatal(err)
	}
	now, err := b.reg.Cluster(t.Context())
	testutil.Must(t, err)
	testutil.Equal(t, "the write id", now.WriteID, c.WriteID)
	testutil.Equal(t, "the epoch", now.Epoch, 5)
	testutil.Equal(t, "the elector's term", now.ElectorTerm, f.Cluster.ElectorTerm)
	if !now.Primary.IsZero() {
		t.Errorf("the Primary is %v, want none", now.Primary)
	}
	survivorAlone := registry.Durability{Mode: registry.ModeQuorum, Quorum: 0, Voters: []registry.NodeRef{ref(2, "1")}}
	if !now.Durability.Equal(survivorAlone) {
		t.Errorf("the durability is %+v, want %+v", now.Durability, survivorAlone)
	}
	// The recorded loss tells the next Primary to jump.
	testutil.Equal(t, "the lost node", now.Loss.Node, ref(1, "1"))
	testutil.Equal(t, "the revision before the loss", now.Loss.After, 7)
	testutil.Equal(t, "the last revision that may be lost", now.Loss.Until, 7+registry.MostAheadByQuorum)
	testutil.Equal(t, "the epoch of the loss", now.Loss.Epoch, 5)
	// The lost Primary can no longer update cluster.json.
	if _, err := b.reg.UpdateAsPrimary(t.Context(), 4, ref(1, "1"), func(*registry.Cluster) error { return nil }); !errors.Is(err, registry.ErrDeposed) {
		t.Errorf("the lost Primary: %v", err)
	}
	if f := b.inspect(t); f.Decision.Verdict != findings.EnoughAnswer {
		t.Errorf("afterwards: %+v", f.Decision)
	}
}

// A bucket that is rebuilt without some members may lack writes that they acknowledged.
func TestRebuildJumpsOnlyWithoutAMember(t *testing.T) {
	for _, missing := range [][]string{nil, {"node-3"}} {
		b := newBed(t)
		b.answer(ref(2, "1"), record.Pos{Epoch: 4, Revision: 5})
		f := b.inspect(t)
		plan := &findings.RebuildPlan{Source: f.Nodes[1], Holders: []registry.NodeRef{ref(2, "1")}, Missing: missing, Cluster: f.Cluster}
		c, err := (&Rebuilder{Store: b.store, Registry: b.reg}).Rebuild(t.Context(), plan)
		if err != nil {
			t.Fatal(err)
		}
		l, jumps := c.Loss.AtSeal(c.Durability, 0, ref(2, "1"), f.End.Last)
		if jumps != (missing != nil) || jumps && l.Until != 5+registry.MostReserved {
			t.Errorf("without %q: %+v", missing, l)
		}
	}
}

// The loss of a single node's disk is recorded, so that the next Primary doesn't reuse the lost revisions.
func TestRecoverWithoutALoneNodesDisk(t *testing.T) {
	b := newBed(t)
	lost := registry.Local{Node: ref(1, "1"), Epoch: 4, Window: time.Second}
	if _, err := b.reg.UpdateCluster(t.Context(), func(c *registry.Cluster) error {
		c.Durability = registry.Durability{Mode: registry.ModeQuorum, Voters: []registry.NodeRef{lost.Node}, Local: &lost}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	c, err := Recover(t.Context(), b.reg, b.inspect(t))
	if err != nil || c.Durability.Alone() != nil || !slices.Equal(c.Durability.Voters, []registry.NodeRef{ref(2, "1")}) {
		t.Errorf("the durability is %+v (error: %v), want n2 as the only voter, and no node in local mode", c.Durability, err)
	}
	if l, ok := c.Durability.Missing(ref(2, "1"), record.Pos{Epoch: 4, Revision: 5}); !ok || l.Node != lost.Node {
		t.Errorf("the next Primary isn't told: %+v", c.Durability)
	}
}

// With no survivors, any new node can be elected.
func TestRecoverWithNobodyLeft(t *testing.T) {
	b := newBed(t)
	b.states = nil
	c, err := Recover(t.Context(), b.reg, b.inspect(t))
	if err != nil || len(c.Durability.Voters) != 0 || c.Durability.Mode != registry.ModeObjectStorage {
		t.Errorf("cluster.json is %+v (error: %v), want object storage mode without voters", c, err)
	}
}

func TestRecoverRefuses(t *testing.T) {
	for name, change := range map[string]func(b *bed){
		"enough answer":    func(b *bed) { b.answer(ref(3, "1"), record.Pos{}).Health = peerpb.Health_HEALTH_DEGRADED },
		"a Primary":        func(b *bed) { b.states["n2"].PrimaryState = peerpb.PrimaryState_PRIMARY_STATE_ACTIVE },
		"starting":         func(b *bed) { b.states["n2"].PrimaryState = peerpb.PrimaryState_PRIMARY_STATE_STARTING },
		"state not stated": func(b *bed) { b.states["n2"].PrimaryState = peerpb.PrimaryState_PRIMARY_STATE_UNSPECIFIED },
		"mode": func(b *bed) {
			if _, err := b.reg.UpdateCluster(context.Background(), func(c *registry.Cluster) error {
				c.Durability.Mode = registry.ModeObjectStorage
				return nil
			}); err != nil {
				panic(err)
			}
		},
	} {
		b := newBed(t)
		change(b)
		before, _ := b.reg.Cluster(t.Context())
		if _, err := Recover(t.Context(), b.reg, b.inspect(t)); !errors.Is(err, ErrNotNeeded) {
			t.Errorf("%s: got the error %v, want ErrNotNeeded", name, err)
		}
		if now, _ := b.reg.Cluster(t.Context()); now.WriteID != before.WriteID {
			t.Errorf("%s: wrote", name)
		}
	}
}

func TestRecoverAfterAChange(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*registry.Cluster)
		want   error
	}{
		"an elector has taken office": {func(c *registry.Cluster) { c.ElectorTerm, c.LeaseTimeout = c.ElectorTerm+1, time.Minute }, nil},

		"a new epoch":        {func(c *registry.Cluster) { c.Epoch++ }, ErrChanged},
		"another Primary":    {func(c *registry.Cluster) { c.Primary = ref(2, "1") }, ErrChanged},
		"other voters":       {func(c *registry.Cluster) { c.Durability.Voters[2] = ref(3, "2") }, ErrChanged},
		"a reservation":      {func(c *registry.Cluster) { c.Reserved += 1000 }, ErrChanged},
		"a deferred seal":    {func(c *registry.Cluster) { c.DeferredSeal = c.Epoch }, ErrChanged},
		"a later compaction": {func(c *registry.Cluster) { c.CompactionRevision = 3 }, ErrChanged},
	} {
		b := newBed(t)
		f := b.inspect(t)
		changed, err := b.reg.UpdateCluster(t.Context(), func(doc *registry.Cluster) error {
			c.change(doc)
			return nil
		})
		testutil.Must(t, err)
		if _, err := Recover(t.Context(), b.reg, f); !errors.Is(err, c.want) {
			t.Errorf("%s: got the error %v, want %v", name, err, c.want)
		}
		now, err := b.reg.Cluster(t.Context())
		testutil.Must(t, err)
		testutil.Equal(t, name+": whether the loss is recorded", now.Loss.Epoch > 0, c.want == nil)
		testutil.Equal(t, name+": the elector's term", now.ElectorTerm, changed.ElectorTerm)
	}
}

func TestRecoverWithUnknownOutcome(t *testing.T) {
	b := newBed(t)
	b.store.Inject(fault.Once(fault.Puts(registry.ClusterKey), fault.Fail(objectstore.ErrUnknownOutcome)))
	if _, err := Recover(t.Context(), b.reg, b.inspect(t)); !errors.Is(err, registry.ErrUnknownOutcome) {
		t.Errorf("got the error %v, want ErrUnknownOutcome", err)
	}
}

// A response from a different node is ignored.
func TestAnswerFromWrongNode(t *testing.T) {
	b := newBed(t)
	b.states["n1"] = &peerpb.NodeState{NodeId: "n7", Incarnation: "1"}
	b.states["n3"] = &peerpb.NodeState{NodeId: "n3"}
	f := b.inspect(t)
	if f.Nodes[0].Err == nil || f.Nodes[2].Err == nil || f.Decision.Verdict != findings.Needed {
		t.Errorf("the survey found %+v, want errors for the first and third node, and a needed recovery", f)
	}
	if !slices.Equal(f.Decision.Answering, []registry.NodeRef{ref(2, "1")}) {
		t.Errorf("the decision is %+v, want only n2 as answering", f.Decision)
	}
}

// A damaged registration hides no other node, and is reported.
func TestDamagedRegistration(t *testing.T) {
	b := newBed(t)
	b.bucket.Put(registry.NodeKey("n3"), []byte("{"))
	if f := b.inspect(t); len(f.Problems) != 1 || len(f.Nodes) != 2 {
		t.Errorf("the survey found %+v, want one problem and the two readable nodes", f)
	}
}

// The election after a recovery needs every successor: the first to answer is not enough.
func TestElectionAfterRecoveryAsksEverySuccessor(t *testing.T) {
	for n := 1; n <= 4; n++ {
		var successors []registry.NodeRef
		for i := range n {
			successors = append(successors, ref(i, "1"))
		}
		rule := registry.Durability{}.WithoutDisk(successors)
		for answered := range 1 << n {
			var who []registry.NodeRef
			for i := range n {
				if answered>>i&1 != 0 {
					who = append(who, successors[i])
				}
			}
			if got, want := quorum.EnoughPromises(rule, who), len(who) == n; got != want {
				t.Errorf("%d successors, %v promised: %v", n, who, got)
			}
		}
	}
	if !quorum.EnoughPromises(registry.Durability{}.WithoutDisk(nil), []registry.NodeRef{ref(1, "1")}) {
		t.Error("without successors any node will do")
	}
}

func TestHeld(t *testing.T) {
	f := Survey{End: objectlog.LogEnd{Last: record.Pos{Epoch: 3, Revision: 20}}}
	for _, tail := range []record.Pos{{Epoch: 3, Revision: 19}, {Epoch: 2, Revision: 50}, {}} {
		if f.Decision.BestTail = tail; f.Held() != f.End.Last {
			t.Errorf("%s is beyond the log's %s", tail, f.End.Last)
		}
	}
	if f.Decision.BestTail = (record.Pos{Epoch: 3, Revision: 21}); f.Held().Revision != 21 {
		t.Error("the survivor's tail doesn't count")
	}
}

func ref(i int, incarnation string) registry.NodeRef {
	return registry.NodeRef{NodeID: fmt.Sprintf("n%d", i), Incarnation: incarnation}
}

func TestRecoverFromLostChunks(t *testing.T) {
	b, stopped := newBed(t), record.Pos{Epoch: 4, Revision: 9}
	_, err := b.reg.UpdateCluster(t.Context(), func(c *registry.Cluster) error {
		c.Durability, c.Logged = c.Durability.WithoutDisk(nil), stopped
		return nil
	})
	testutil.Must(t, err)
	b.answer(ref(3, "1"), stopped)
	testutil.Equal(t, "the verdict while a disk has the records", b.inspect(t).Decision.Verdict, findings.Unneeded)
	clear(b.states)
	c, err := Recover(t.Context(), b.reg, b.inspect(t))
	testutil.Must(t, err)
	if c.Epoch != 5 || c.Loss.After != 5 || c.Loss.Until <= stopped.Revision {
		t.Errorf("got epoch %d and %+v, want epoch 5 and a jump from revision 5 beyond %d", c.Epoch, c.Loss, stopped.Revision)
	}
	testutil.Equal(t, "the verdict afterwards", b.inspect(t).Decision.Verdict, findings.Unneeded)
}
