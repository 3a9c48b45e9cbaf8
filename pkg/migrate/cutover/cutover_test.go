package cutover

import (
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/standby"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
)

func TestCheckRefuses(t *testing.T) {
	for want, spoil := range map[string]func(*member){
		`"m2" has the hash 5`:      func(m *member) { m.hash = 5 },
		`"m2" has version "3.4.3"`: func(m *member) { m.version = "3.4.3" },
	} {
		inWorld(t, 3, false, func(w *world) {
			spoil(w.members[2])
			_, err := w.command().Check(w.Context())
			w.wantText(err, want)
		})
	}
}

func TestLearnersAreRecordedApart(t *testing.T) {
	inWorld(t, 3, false, func(w *world) {
		w.members[2].learner = true
		w.wantError(w.command().cutOver(), nil)
		testutil.Equal(w, "the number of members", len(w.document().Cutover.Members), 2)
		testutil.Equal(w, "the number of learners", len(w.document().Cutover.Learners), 1)
	})
}

func TestHangUp(t *testing.T) {
	for stopped, want := range []string{"etcd", "etcd", "Netsy"} {
		inWorld(t, 3, false, func(w *world) {
			c := w.command()
			c.onCopied = func() {
				for _, m := range w.members[:stopped] {
					m.down.Store(true)
				}
				close(c.gone)
			}
			result := c.startAndWait()
			w.setDown(true)
			<-result
			testutil.Equal(w, "the store", w.serving(), want)
		})
	}
}

func TestLostTunnelNeedsTheOperatorsWord(t *testing.T) {
	for answers, want := range map[bool]string{true: "etcd", false: "Netsy"} {
		inWorld(t, 1, false, func(w *world) {
			w.members[0].host, w.members[0].tunnelled = "localhost", true
			c := w.command()
			c.answers = answers
			result := c.startAndWait()
			w.setDown(false)
			c.cancel()
			<-result
			testutil.Equal(w, "the store", w.serving(), want)
		})
	}
}

// One lost SSH session ends the tunnel, the terminal and the input.
func TestHangUpConfirmsNoStop(t *testing.T) {
	inWorld(t, 1, false, func(w *world) {
		w.members[0].host, w.members[0].tunnelled = "localhost", true
		c := w.command()
		c.answers = true
		c.onCopied = func() {
			w.setDown(true)
			c.answers = false
			close(c.gone)
		}
		result := c.startAndWait()
		w.setDown(false)
		w.wantError(<-result, ErrAborted)
		testutil.Equal(w, "the store", w.serving(), "etcd")
	})
}

// While the hand-over waits for the bucket, the operator returns to etcd by hand.
func TestNoHandOverAfterADisarm(t *testing.T) {
	inWorld(t, 1, false, func(w *world) {
		c := w.command()
		store := c.Store.(*fault.Store)
		c.onCopied = func() {
			w.setDown(true)
			store.Inject(fault.Fail(objectstore.ErrUnavailable))
		}
		result := c.startAndWait()
		w.setDown(false)
		w.mu.Lock()
		clear(w.alarms)
		w.mu.Unlock()
		time.Sleep(3 * time.Second)
		store.Heal()
		w.wantText(<-result, "disarmed")
		testutil.Equal(w, "the store", w.serving(), "etcd")
	})
}

// The fence doesn't stop a change of users, which the copy would lack.
func TestNoHandOverAfterAChangeOfUsers(t *testing.T) {
	inWorld(t, 1, false, func(w *world) {
		c := w.command()
		c.onCopied = func() { w.authRevision.Add(1) }
		result := c.startAndWait()
		w.setDown(true)
		w.wantText(<-result, "users or roles have changed")
		testutil.Equal(w, "the state", w.document().Cutover.State, registry.CutoverAborted)
	})
}

// An old cluster.json that was put back must not free etcd beside a running cluster.
func TestNoAbortBesideTracesOfACluster(t *testing.T) {
	inWorld(t, 1, false, func(w *world) {
		w.wantError(w.command().cutOver(), nil)
		_, err := w.bucket.Put(w.Context(), registry.MembersKey, []byte("{}"), objectstore.Always())
		testutil.Must(w, err)
		w.setDown(false)
		w.wantError(w.command().abortAll(), ErrDone)
	})
}

func (w *world) standBy(name string) *standby.Reporter {
	report := standby.Report{Role: presence.Node, Name: name, Elects: true, State: standby.Ready}
	r := standby.StartReporter(w.Context(), w.bucket, report, hclog.NewNullLogger())
	w.Cleanup(func() { r.Close(nil) })
	return r
}

// reportAndWait lets nodes report a state for the current attempt, and gives the command time to see it.
func (w *world) reportAndWait(state standby.State, nodes ...*standby.Reporter) {
	for _, n := range nodes {
		n.Update(func(r *standby.Report) { r.State, r.Fence = state, w.document().Cutover.Fence })
	}
	time.Sleep(3 * time.Second)
}

func TestWaitsForNodes(t *testing.T) {
	inWorld(t, 1, true, func(w *world) {
		state := func() registry.CutoverState { return w.document().Cutover.State }
		c := w.command()
		c.Nodes = 2
		c.onCopied = func() {}
		a := w.standBy("a")
		result := c.startAndWait()
		testutil.Equal(w, "with one node, the state", state(), registry.CutoverFollowing)

		b := w.standBy("b")
		time.Sleep(3 * time.Second)
		w.reportAndWait(standby.Ready, a)
		testutil.Equal(w, "before both have seen the attempt, the fence", w.fenced(), false)
		w.reportAndWait(standby.Ready, b)
		testutil.Equal(w, "the fence", w.fenced(), true)

		w.reportAndWait(standby.Failing, a, b)
		w.setDown(true)
		time.Sleep(time.Second)
		testutil.Equal(w, "without a node, the state", state(), registry.CutoverPending)
		w.reportAndWait(standby.Ready, a)
		testutil.Equal(w, "the state", state(), registry.CutoverDone)

		w.reportAndWait(standby.Serving, a)
		testutil.Equal(w, "while one node serves, the number of results", len(result), 0)
		w.reportAndWait(standby.Serving, b)
		w.wantError(<-result, nil)
	})
}

func TestAbortEndsTheWaitForServingNodes(t *testing.T) {
	inWorld(t, 1, true, func(w *world) {
		c, a := w.command(), w.standBy("a")
		c.Nodes = 1
		result := c.startAndWait()
		w.reportAndWait(standby.Ready, a)
		w.setDown(false)
		w.wantError(w.command().abortAll(), nil)
		w.wantError(<-result, registry.ErrRevoked)
	})
}

func TestNodeFails(t *testing.T) {
	t.Run("during the copy", func(t *testing.T) {
		inWorld(t, 1, true, func(w *world) {
			c, a := w.command(), w.standBy("a")
			c.Nodes = 1
			fail := fault.Hook(func(*fault.Request) { w.reportAndWait(standby.Failing, a) })
			c.Store.(*fault.Store).Inject(fault.Once(fault.Puts("probe/handover"), fail))
			result := c.startAndWait()
			w.reportAndWait(standby.Ready, a)
			w.wantError(<-result, ErrAborted)
			testutil.Equal(w, "etcd's quorum", w.hasQuorum(), true)
		})
	})
	t.Run("after the hand-over", func(t *testing.T) {
		inWorld(t, 1, true, func(w *world) {
			c, a := w.command(), w.standBy("a")
			c.Nodes = 1
			result := c.startAndWait()
			w.reportAndWait(standby.Ready, a)
			w.reportAndWait(standby.Failing, a)
			w.wantText(<-result, "0 of 1 nodes serve")
			w.settleByAbort()
		})
	})
}
