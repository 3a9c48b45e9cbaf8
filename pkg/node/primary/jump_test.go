package primary

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/record"
)

// A quorum's disks are lost, and the Primary that follows fails in the middle of the jump.
func TestInterruptedJumpIsFinished(t *testing.T) {
	if testing.Short() {
		t.Skip("stores 100,000 records")
	}
	testutil.Bubble(t, func(t *testing.T) {
		const until = registry.MostAheadByQuorum + 500
		w, m, _, _ := inQuorum(t)
		m.mustCreate("/registry/kept", "v")
		time.Sleep(2 * defaultFlushAge)
		w.set(func() { w.reserved = until }) // a shorter jump
		lost := m.mustCreate(compactRevKey, "0")
		m.halt()
		w.set(func() {
			c := registry.Cluster{Epoch: w.epoch, Durability: w.durability}
			c.AcceptLoss(ref(0), nil, 1, time.Now()) // the operator saw the log before its last chunk
			w.epoch, w.durability, w.loss = c.Epoch, c.Durability, c.Loss
		})

		next, chunks := w.machine("q"), 0
		var logs strings.Builder
		next.tune = func(c *Config) { c.SlotTimeout, c.Logger = time.Second, hclog.New(&hclog.LoggerOptions{Output: &logs}) }
		next.net.Inject(fault.If(func(r *fault.Request) bool {
			if r.Op == "put" && strings.HasPrefix(r.Key, "chunks") {
				chunks++
			}
			return chunks > 2
		}, fault.Fail(objectstore.ErrUnavailable)))
		if err := next.start(t.Context()); err == nil || next.st.Tail().Revision <= jumpChunk {
			t.Fatalf("the first start came to %v: %v", next.st.Tail(), err)
		}
		if n := strings.Count(logs.String(), "event=skipping_revisions"); n != 1 {
			t.Errorf("%d reports of progress, want 1:\n%s", n, &logs)
		}
		next.net.Heal()
		next.mustStart()

		if w.loss.After != lost-1 || w.loss.Until != until || w.compaction != until {
			t.Errorf("loss %+v and compaction at %d, want both up to %d", w.loss, w.compaction, until)
		}
		if rev := next.mustCreate("new", "v"); rev != until+2 {
			t.Errorf("the first write has revision %d, want %d, after the announcement", rev, until+2)
		}
		if err := next.st.Events(t.Context(), lost+1, lost+1, []byte("k"), nil, nil); !errors.Is(err, mvcc.ErrCompacted) {
			t.Errorf("history from a lost revision on: %v", err)
		}
		if got := next.announced(); got != until {
			t.Errorf("%s says %d, want %d", compactRevKey, got, until)
		}
		checkConsistent(t, w.logged())
	})
}

// A watch that resumes after any acknowledged revision is below the end of the jump that would follow a loss.
func TestNothingIsAcknowledgedBeyondTheJump(t *testing.T) {
	const logged, far = 5, 10 * registry.MostAheadByQuorum
	three := registry.Durability{Mode: registry.ModeQuorum, Quorum: registry.QuorumMajority, Voters: refs(3)}
	lone := registry.Durability{Mode: registry.ModeQuorum, Voters: refs(1), Local: &registry.Local{Node: ref(0)}}
	for _, c := range []struct {
		rule              registry.Durability
		reserved, jumpEnd record.Revision
	}{
		{three, 0, logged + registry.MostAheadByQuorum},
		{three, 1000, logged + registry.MostAheadByQuorum},
		{three, far / 2, far / 2},
		{lone, 0, logged + registry.MostAhead},
		{lone, far / 2, logged + registry.MostAhead},
	} {
		l := ledger{
			self: ref(0), assigned: far, stored: far, proven: far, logged: logged, reserved: c.reserved,
			acks: map[registry.NodeRef]record.Revision{ref(1): far},
		}
		l.countAcks(c.rule)
		if got, want := l.commit(), c.jumpEnd-2; got != want {
			t.Errorf("mode %s with %d reserved: acknowledged up to %d, want %d", c.rule.Shown(), c.reserved, got, want)
		}
	}
}

// Small writes are uploaded, and if that fails refused, before acknowledgements have to wait.
func TestBacklogCountsRevisions(t *testing.T) {
	for ahead, want := range map[record.Revision]struct{ due, full bool }{
		flushRevisions - 1: {}, flushRevisions: {due: true}, registry.MostAheadByQuorum - queueSize: {due: true, full: true},
	} {
		c := committer{term: &Term{}, ledger: ledger{assigned: ahead, acknowledged: ahead}}
		c.term.cfg.complete()
		now := time.Now()
		c.unlogged = []*batch{{last: 1, taken: now}}
		if due, full := c.flushDue(now), c.ledger.revisionsLeft() <= 0; due != want.due || full != want.full {
			t.Errorf("%d revisions ahead: upload due %t, puts refused %t", ahead, due, full)
		}
	}
}
