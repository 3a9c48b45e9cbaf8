package primary

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/base/compress"
	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/internal/replication"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/record"
)

func ref(i int) registry.NodeRef {
	return registry.NodeRef{NodeID: fmt.Sprintf("n%d", i), Incarnation: "i"}
}

func refs(n int) (out []registry.NodeRef) {
	for i := range n {
		out = append(out, ref(i))
	}
	return out
}

// fakeFollower accepts any agreement point. Unless it is muted, it acknowledges all records and answers rounds.
type fakeFollower struct {
	grpc.ServerStream
	ref   registry.NodeRef
	epoch record.Epoch
	ctx   context.Context
	leave context.CancelFunc
	say   chan *peerpb.FollowRequest
	ended chan struct{}

	mu       sync.Mutex
	muted    bool
	stream   uint64
	got      record.Revision
	round    uint64
	answered bool

	needs   record.Revision // the oldest revision needed, as given in compaction answers; 0 if none
	reports record.Revision // the oldest revision needed, as given in acks
	deaf    bool            // ignore compaction questions
	said    *peerpb.CompactionAnswer
	asked   []record.Revision // the revisions of the compaction questions received
}

// follow connects a fake replica to the machine's term.
func (m *machine) follow(ref registry.NodeRef) *fakeFollower {
	return m.followFeed(ref, m.term.Feed(), m.term.Epoch())
}

func (m *machine) followFeed(ref registry.NodeRef, feed *replication.Feed, epoch record.Epoch) *fakeFollower {
	p := &fakeFollower{ref: ref, epoch: epoch, say: make(chan *peerpb.FollowRequest, 1000), ended: make(chan struct{})}
	p.ctx, p.leave = context.WithCancel(context.Background())
	p.say <- &peerpb.FollowRequest{Message: &peerpb.FollowRequest_Hello{Hello: &peerpb.Hello{
		Node: &peerpb.NodeRef{NodeId: ref.NodeID, Incarnation: ref.Incarnation}, Epoch: int64(p.epoch), Tail: &peerpb.Pos{},
		Compressed: true,
	}}}
	go func() { // ended by gone, at the latest when the test ends
		defer close(p.ended)
		feed.Serve(ref.NodeID, p)
		p.leave() // as gRPC does when a handler returns
	}()
	beat := time.NewTicker(200 * time.Millisecond)
	go func() {
		defer beat.Stop()
		for {
			select {
			case <-beat.C:
				p.ack()
			case <-p.ended:
				return
			}
		}
	}()
	m.w.t.Cleanup(p.gone)
	return p
}

func (p *fakeFollower) gone()                    { p.leave(); <-p.ended }
func (p *fakeFollower) Context() context.Context { return p.ctx }

func (p *fakeFollower) Recv() (*peerpb.FollowRequest, error) {
	select {
	case msg := <-p.say:
		return msg, nil
	case <-p.ctx.Done():
		return nil, io.EOF
	}
}

func (p *fakeFollower) Send(msg *peerpb.FollowResponse) error {
	p.mu.Lock()
	if a := msg.GetAgreement(); a != nil {
		p.stream, p.answered = a.Stream, true
	}
	if a := msg.GetAppend(); a != nil {
		p.round = a.Round
		p.hear(a.CompactionQuestion)
		for _, b := range a.Records {
			r, err := decodeElement(b)
			if err != nil || r.Sub == 0 && r.Revision != p.got+1 {
				p.mu.Unlock()
				return fmt.Errorf("got %v after %d: %v", r.Pos(), p.got, err)
			}
			p.got = r.Revision
		}
	}
	p.mu.Unlock()
	p.ack()
	return nil
}

// decodeElement decodes a record, a compressed record or a large deletion. See Append in peer.proto.
func decodeElement(b []byte) (_ record.Record, err error) {
	if rangedel.Is(b) {
		d, err := rangedel.Open(b)
		if err != nil {
			return record.Record{}, err
		}
		return d.Record(), nil
	}
	if b[0] == 1 {
		if b, err = compress.Decode(nil, b[1:]); err != nil {
			return record.Record{}, err
		}
	}
	return datafile.DecodeRecord(b)
}

func (p *fakeFollower) ack() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.muted || !p.answered {
		return
	}
	p.say <- &peerpb.FollowRequest{Message: &peerpb.FollowRequest_Receipt{Receipt: &peerpb.Receipt{
		Incarnation: p.ref.Incarnation, Epoch: int64(p.epoch), Stream: p.stream, Revision: int64(p.got), Round: p.round, Compaction: p.said, NeededRevision: int64(p.reports),
	}}}
}

// hear answers a compaction question.
func (p *fakeFollower) hear(q *peerpb.CompactionQuestion) {
	if p.deaf || q.GetNumber() <= p.said.GetNumber() {
		return
	}
	p.asked = append(p.asked, record.Revision(q.Revision))
	if q.Force && record.Revision(q.Revision) > p.needs {
		p.needs = 0 // the watch is cancelled
	}
	p.said = &peerpb.CompactionAnswer{Number: q.Number, Agreed: true}
	if p.needs > 0 && p.needs < record.Revision(q.Revision) {
		p.said = &peerpb.CompactionAnswer{Number: q.Number, NeededRevision: int64(p.needs)}
	}
}

func (p *fakeFollower) mute(on bool) {
	p.mu.Lock()
	p.muted = on
	p.mu.Unlock()
	p.ack()
}

// inQuorum returns a machine whose term has two replicas and commits by acks.
func inQuorum(t *testing.T) (w *world, m *machine, a, b *fakeFollower) {
	w = newWorld(t)
	m = w.machine("p")
	m.quorum = -1
	m.mustStart()
	a, b = m.follow(ref(1)), m.follow(ref(2))
	w.awaitMode(registry.ModeQuorum)
	return w, m, a, b
}

func (w *world) mode() registry.Mode {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.durability.Mode
}

// awaitMode advances time until the Primary has recorded mode in cluster.json.
func (w *world) awaitMode(mode registry.Mode) {
	w.t.Helper()
	for range 200 {
		if w.mode() == mode {
			synctest.Wait()
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	w.t.Fatalf("mode is %q, want %q: %+v", w.mode(), mode, w.history)
}

var chunkPuts = fault.If(func(r *fault.Request) bool { return r.Op == "put" && len(r.Key) > 6 && r.Key[:6] == "chunks" }, fault.Fail(objectstore.ErrUnavailable))

func TestAcksCommitWithoutObjectStorage(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w, m, _, b := inQuorum(t)
		m.net.Inject(chunkPuts)
		b.mute(true) // one ack is enough
		before := len(w.logged())
		m.mustCreate("k", "v")
		if n := len(w.logged()); n != before {
			t.Fatalf("%d records in the log, %d before", n, before)
		}
		if v, _, ok, err := m.read(t.Context(), "k"); v != "v" || !ok || err != nil {
			t.Fatal(v, ok, err)
		}
		if ok, err := provedByRound(t, m); !ok { // there is no read lease
			t.Fatal(err)
		}
		m.net.Heal()
	})
}

func TestLateAcksFallBackToTheLog(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w, m, a, b := inQuorum(t)
		m.mustCreate("by receipts", "v")
		a.mute(true)
		b.mute(true)
		rev := m.mustCreate("by the log", "v")
		if last := w.logged(); last[len(last)-1].Revision != rev {
			t.Fatal("acknowledged by nobody")
		}
		w.awaitMode(registry.ModeObjectStorage)
		a.mute(false)
		b.mute(false)
		w.awaitMode(registry.ModeQuorum)
	})
}

func TestNothingIsAcknowledgedByNobody(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		_, m, a, b := inQuorum(t)
		a.mute(true)
		b.mute(true)
		m.net.Inject(chunkPuts)
		done := make(chan error, 1)
		go func() {
			_, err := create(t.Context(), m.term, "k", "v")
			done <- err
		}()
		synctest.Sleep(8 * time.Second) // less than the feed's silence timeout
		select {
		case err := <-done:
			t.Fatalf("answered: %v", err)
		default:
		}
		a.mute(false) // no swap to object-storage was sent: acks still count
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		m.net.Heal()
	})
}

// Once the swap to object-storage is sent, acks commit nothing, whatever its outcome.
func TestAcksCountForNothingOnceTheSwapIsSent(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w, m, a, b := inQuorum(t)
		sent, answer := make(chan struct{}), make(chan error)
		w.set(func() {
			w.onSwap = func(d registry.Durability) error {
				if d.Mode != registry.ModeObjectStorage {
					return nil
				}
				sent <- struct{}{}
				return <-answer
			}
		})
		a.mute(true)
		b.mute(true)
		m.mustCreate("by the log", "v")
		<-sent
		m.net.Inject(chunkPuts)
		a.mute(false)
		b.mute(false)
		done := make(chan error, 1)
		go func() {
			_, err := create(t.Context(), m.term, "k", "v")
			done <- err
		}()
		time.Sleep(time.Second)
		answer <- registry.ErrUnknownOutcome // in this case the swap did not take effect
		synctest.Sleep(100 * time.Millisecond)
		select {
		case err := <-done:
			t.Fatalf("answered: %v", err)
		default:
		}
		if _, err := provedByRound(t, m); err == nil {
			t.Fatal("a round proved the term while the mode is unknown")
		}
		m.net.Heal()
		w.set(func() { w.onSwap = nil })
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		w.awaitMode(registry.ModeQuorum)
	})
}

// holdSwaps makes each swap of the rule report on sent, and wait for its result on answer.
func (w *world) holdSwaps() (sent chan struct{}, answer chan error) {
	sent, answer = make(chan struct{}), make(chan error)
	w.set(func() {
		w.onSwap = func(registry.Durability) error {
			sent <- struct{}{}
			return <-answer
		}
	})
	return sent, answer
}

// Nothing is committed by acks before the swap to quorum is known to have
// succeeded.
func TestAcksCountOnlyOnceTheSwapIsKnown(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		m := w.machine("p")
		m.quorum = -1
		sent, answer := w.holdSwaps()
		m.mustStart()
		m.follow(ref(1))
		<-sent
		m.net.Inject(chunkPuts)
		done := make(chan error, 1)
		go func() {
			_, err := create(t.Context(), m.term, "k", "v")
			done <- err
		}()
		for _, result := range []error{registry.ErrUnknownOutcome, objectstore.ErrUnavailable} {
			synctest.Sleep(time.Second)
			select {
			case err := <-done:
				t.Fatalf("answered: %v", err)
			default:
			}
			if ok, _ := provedByRound(t, m); ok {
				t.Fatal("a round proved the term")
			}
			answer <- result
			<-sent // it tries again
		}
		answer <- nil
		w.set(func() { w.onSwap = nil })
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		m.net.Heal()
	})
}

// A round proves nothing if acks stop counting before it is answered.
func TestRoundThatOutlivesTheRuleProvesNothing(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w, m, a, b := inQuorum(t)
		release := make(chan struct{})
		w.set(func() {
			w.onSwap = func(registry.Durability) error { <-release; return nil }
		})
		a.mute(true)
		b.mute(true)
		go create(t.Context(), m.term, "k", "v") // its acks will be late
		time.Sleep(500 * time.Millisecond)
		m.deny(objectstore.ErrUnavailable)
		read := make(chan error, 1)
		go func() {
			_, err := m.term.Snapshot(t.Context())
			read <- err
		}()
		time.Sleep(700 * time.Millisecond) // the swap is sent
		a.mute(false)
		b.mute(false)
		if err := <-read; err == nil {
			t.Fatal("proven")
		}
		m.deny(nil)
		close(release)
	})
}

// provedByRound attempts a linearizable read while cluster.json is unreadable.
func provedByRound(t *testing.T, m *machine) (bool, error) {
	m.deny(objectstore.ErrUnavailable)
	defer m.deny(nil)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	_, err := m.term.Snapshot(ctx)
	return err == nil, err
}

// A full backlog rejects only puts. Deletes, reads and lease expiry still work.
func TestTooMuchThatIsNotLoggedIsRefused(t *testing.T) {
	testutil.Heavy(t)
	testutil.Bubble(t, func(t *testing.T) {
		w, m, _, _ := inQuorum(t)
		w.set(func() { w.reserveErr = objectstore.ErrUnavailable })
		lease, _, err := m.term.GrantUnstoredLease(t.Context(), 60)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := m.term.Put(t.Context(), &pb.PutRequest{Key: []byte("leased"), Lease: lease}); err != nil {
			t.Fatal(err)
		}
		m.net.Inject(chunkPuts)
		for n := range 3 {
			m.mustCreate(fmt.Sprint("k", n), "v")
		}
		if err = m.putMany(registry.MostAheadByQuorum); !errors.Is(err, ErrNoSpace) || m.term.Unflushed().Revisions < 80_000 {
			t.Fatalf("with %+v: %v", m.term.Unflushed(), err)
		}
		if _, _, ok, err := m.read(t.Context(), "k0"); !ok || err != nil {
			t.Fatal("reads must continue:", err)
		}
		get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("k0")}}}
		if resp, err := m.term.Txn(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{get}}); err != nil || !resp.Succeeded {
			t.Fatal("a transaction that only reads:", err)
		}
		del := &pb.DeleteRangeRequest{Key: []byte("k1")}
		if resp, err := m.term.DeleteRange(t.Context(), del); err != nil || resp.Deleted != 1 {
			t.Fatal("a delete:", resp, err)
		}
		del.Key = []byte("k2")
		inTxn := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: del}}
		if resp, err := m.term.Txn(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{inTxn}}); err != nil || !resp.Succeeded {
			t.Fatal("a delete in a transaction:", err)
		}
		put := createTxn("k3", "v")
		put.Success, put.Failure = put.Failure, put.Success
		for name, op := range map[string]func() error{
			"put":                       func() error { _, err := m.term.Put(t.Context(), &pb.PutRequest{Key: []byte("k3")}); return err },
			"put where a compare fails": func() error { _, err := m.term.Txn(t.Context(), put); return err },
		} {
			if err := op(); !errors.Is(err, ErrNoSpace) {
				t.Errorf("%s: %v", name, err)
			}
		}
		time.Sleep(time.Minute + time.Second)
		if _, _, ok, err := m.read(t.Context(), "leased"); ok || err != nil {
			t.Fatal("the lease has ended, and its key is still there:", err)
		}
		m.net.Heal()
		for errors.Is(err, ErrNoSpace) {
			time.Sleep(100 * time.Millisecond)
			_, err = create(t.Context(), m.term, "after", "v")
		}
		if err != nil {
			t.Fatal(err)
		}
	})
}

func TestVotersChange(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w, m, a, b := inQuorum(t)
		m.mustCreate("k1", "v")
		b.gone()
		if err := m.term.RemoveVoter(within(t), ref(2)); err != nil {
			t.Fatal(err)
		}
		w.awaitMode(registry.ModeQuorum)
		if v := w.durability.Voters; slices.Contains(v, ref(2)) || len(v) != 2 {
			t.Fatal(v)
		}
		m.mustCreate("k2", "v")
		m.follow(ref(3))
		for len(w.rule().Voters) != 3 {
			time.Sleep(50 * time.Millisecond)
		}
		w.awaitMode(registry.ModeQuorum)
		// A wiped disk comes back: another incarnation takes the voter's place.
		a.gone()
		again := m.follow(registry.NodeRef{NodeID: a.ref.NodeID, Incarnation: "new"})
		for !slices.Contains(w.rule().Voters, again.ref) {
			time.Sleep(50 * time.Millisecond)
		}
		if v := w.rule().Voters; slices.Contains(v, a.ref) || len(v) != 3 {
			t.Fatal(v)
		}
		w.awaitMode(registry.ModeQuorum)
		m.mustCreate("k3", "v")
	})
}

func TestHandOverLeavesEverythingInTheLog(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w, m, _, _ := inQuorum(t)
		rev := m.mustCreate("k", "v")
		if err := m.term.Drain(within(t)); err != nil {
			t.Fatal(err)
		}
		if log := w.logged(); log[len(log)-1].Revision != rev {
			t.Fatalf("the log ends at %d, acknowledged is %d", log[len(log)-1].Revision, rev)
		}
		if d := w.durability; d.Mode != registry.ModeObjectStorage || slices.Contains(d.Voters, m.term.cfg.Self) {
			t.Fatal(d)
		}
		if !errors.Is(m.term.Err(), ErrStopped) {
			t.Fatal(m.term.Err())
		}
	})
}

// Committed records are uploaded once they reach FlushAge.
func TestCommittedRecordsAreFlushedByAge(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w, m, _, _ := inQuorum(t)
		rev := m.mustCreate("k", "v")
		before := len(w.logged())
		time.Sleep(defaultFlushAge - 2*time.Second)
		if n := len(w.logged()); n != before {
			t.Fatal("flushed early")
		}
		time.Sleep(4 * time.Second)
		if log := w.logged(); log[len(log)-1].Revision != rev {
			t.Fatal("not flushed")
		}
		if w.mode() != registry.ModeQuorum {
			t.Fatal(w.mode())
		}
	})
}

func (w *world) rule() registry.Durability {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.durability.Clone()
}

func (w *world) set(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// A term ends and answers every proposal, however many read-only batches wait for a proof of term. Here the preceding
// write releases them all at once.
func TestEndWhileManyWaitForProof(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w, m, a, b := inQuorum(t)
		m.mustCreate("exists", "v")
		a.mute(true)
		b.mute(true)
		w.set(func() { m.silent = true })
		var clients sync.WaitGroup
		write := func(key string, n int) {
			for range n {
				clients.Go(func() {
					if _, err := create(t.Context(), m.term, key, "v"); err != nil && !errors.Is(err, ErrNotPrimary) {
						t.Error(err)
					}
				})
			}
			synctest.Wait()
		}
		for range 7 {
			write("exists", 1)
		}
		write("new", 1)
		for _, n := range []int{1, 4, 32, 38, 76} { // the smallest batches that shouldSubmit accepts
			write("exists", n)
		}
		time.Sleep(2 * defaultQuorumTimeout) // "new" goes to the object log instead
		m.term.Stop(ErrStopped)
		clients.Wait()
	})
}

// After a quorum is lost, the cluster continues from the object log. A returning disk must discard its later records,
// so none of them may have been compacted.
func TestCompactedDiskComesBack(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		w, m, a, b := inQuorum(t)
		m.mustCreate("logged", "v")
		rev := m.mustCreate("compacted", "v")
		if err := m.term.Compact(within(t), rev); err != nil {
			t.Fatal(err)
		}
		m.mustCreate("lost", "v")
		m.halt()
		a.gone()
		b.gone()
		other := w.machine("other")
		other.mustStart()
		other.mustCreate("other", "v")
		m.boot()
		m.mustStart()
		for key, there := range map[string]bool{"compacted": true, "lost": false, "other": true} {
			if _, _, ok, err := m.read(t.Context(), key); ok != there || err != nil {
				t.Errorf("%s: %v, %v", key, ok, err)
			}
		}
	})
}
