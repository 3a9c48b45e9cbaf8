//go:build linux

package cutover

import (
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/netsy-io/netsy/test/internal/proc"
)

// point is the moment before or after the nth request of a kind, from the record's first write on.
type point struct {
	method, key string
	nth         int32
	after       bool
}

var (
	afterRecord    = point{"PUT", "cluster.json", 1, true}
	beforeFence    = point{"GET", "snapshots", 1, true} // the search for outdated copies
	afterFence     = point{"GET", "cluster.json", 1, false}
	beforeUpload   = point{"PUT", "snapshots", 1, false}
	afterUpload    = point{"PUT", "snapshots", 1, true}
	afterCompare   = point{"GET", "cluster.json", 3, false}
	beforeHandOver = point{"PUT", "cluster.json", 2, false}
	afterHandOver  = point{"PUT", "cluster.json", 2, true}
)

// runTo starts a cutover, and acts as its operator up to a point. The request there waits for a
// call of proceed, which says whether it succeeds.
func (w *world) runTo(at point) (p *proc.Proc, proceed func(bool)) {
	reached, verdict := make(chan struct{}), make(chan bool, 1)
	var recorded atomic.Bool
	var seen atomic.Int32
	w.intercept(func(r *http.Request, after bool) bool {
		creates := r.Header.Get("If-None-Match") != "" // unlike the test of the permission
		recorded.CompareAndSwap(false, creates && strings.HasSuffix(r.URL.Path, "cluster.json"))
		matches := recorded.Load() && r.Method == at.method && strings.Contains(r.URL.String(), at.key) && after == at.after
		if !matches {
			return true
		}
		if n := seen.Add(1); n != at.nth {
			return n < at.nth
		}
		close(reached)
		select {
		case ok := <-verdict:
			return ok
		case <-w.Context().Done():
			return false
		}
	})
	p = w.cutover()
	if at == beforeHandOver || at == afterHandOver {
		p.AwaitOutput(w.Context(), stopNow)
		w.stopEtcd()
	}
	select {
	case <-reached:
	case <-p.Done:
		w.Fatalf("it has ended before %v", at)
	}
	p.Pause() // or it would send the slow request again
	w.intercept(nil)
	return p, func(ok bool) {
		verdict <- ok
		if p.Running() {
			p.Signal(syscall.SIGCONT)
		}
	}
}

// settle aborts, and checks that exactly one store continues, with all writes.
func (w *world) settle() (aborted bool) {
	w.startEtcd()
	if aborted = w.abort().Exit(patience) == 0; aborted {
		w.etcdHasWon()
	} else {
		w.netsyHasWon()
	}
	return aborted
}

func TestKilled(t *testing.T) {
	for name, at := range map[string]point{
		"after the record": afterRecord, "after the fence": afterFence, "before the upload": beforeUpload, "after the upload": afterUpload,
		"after the comparison": afterCompare, "before the hand-over": beforeHandOver, "after the hand-over": afterHandOver,
	} {
		for _, then := range []string{"repeat", "abort", "both"} {
			t.Run(name+"/"+then, func(t *testing.T) {
				t.Parallel()
				w := newWorld(t, "etcd", false).underWriters()
				p, proceed := w.runTo(at)
				p.Kill()
				proceed(false)
				w.startNode()
				w.startEtcd()
				if at != afterRecord {
					w.isFenced()
				}
				handedOver := at == afterHandOver
				if handedOver {
					w.write(w.connect(w.nodeURL))
				}
				switch then {
				case "repeat":
					w.operate(w.cutover())
					handedOver = true
				case "both":
					again, abort := w.cutover(), w.abortAsPrinted(p)
					handedOver = w.operate(again) == 0
					abort.Exit(patience)
				}
				if handedOver { // until then, an abort would still work
					w.write(w.connect(w.nodeURL))
				}
				if w.settle() == handedOver {
					t.Errorf("handed over: %t, want %t", !handedOver, handedOver)
				}
			})
		}
	}
}

// An abort completes while the cutover is about to take a step, which it then takes.
func TestAbortOvertakes(t *testing.T) {
	for name, at := range map[string]point{"the fence": beforeFence, "the upload": beforeUpload, "the hand-over": beforeHandOver} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "etcd", false).underWriters()
			p, proceed := w.runTo(at)
			w.startEtcd()
			w.ends(w.abort(), 0, "aborted")
			w.write(w.etcd)
			proceed(true)
			w.ends(p, 1, "its fence is lifted")
			w.etcdHasWon()
		})
	}
}

// An abort dies between its two steps.
func TestAbortKilled(t *testing.T) {
	w := newWorld(t, "etcd", false).underWriters()
	w.copied().Kill()
	var written atomic.Bool
	w.intercept(func(r *http.Request, after bool) bool {
		written.CompareAndSwap(false, r.Method == "PUT" && after)
		return !written.Load()
	})
	abort := w.abort()
	w.startNode()
	w.node.AwaitOutput(t.Context(), "is aborted")
	abort.Kill()
	w.intercept(nil)
	w.isFenced()
	w.operate(w.cutover())
	w.netsyHasWon()
}

// The leader, through which the command reaches etcd, dies right after the fence.
func TestLeaderDies(t *testing.T) {
	for _, program := range versions {
		t.Run(program, func(t *testing.T) {
			w := newWorld(t, program, false).underWriters()
			for i, m := range w.members {
				status, err := w.etcd.Status(t.Context(), m.url)
				w.must(err)
				if status.Leader == status.Header.MemberId {
					w.members[0], w.members[i] = m, w.members[0]
				}
			}
			w.ok(w.etcd.Grant(t.Context(), 3)) // it expires behind the fence
			p, proceed := w.runTo(afterFence)
			w.members[0].Kill()
			proceed(true)
			w.operate(p)
			w.ends(p, 0, "handed over")
			w.netsyHasWon()
		})
	}
}

func TestBucketFails(t *testing.T) {
	t.Run("uploads", func(t *testing.T) {
		t.Parallel()
		w := newWorld(t, "etcd", false).underWriters()
		w.intercept(func(r *http.Request, _ bool) bool {
			return r.Header.Get("If-None-Match") == "" || !strings.Contains(r.URL.Path, "snapshots")
		})
		w.ends(w.cutover(), 1, "its fence is lifted")
		w.etcdHasWon()
	})
	t.Run("everything", func(t *testing.T) {
		t.Parallel()
		w := newWorld(t, "etcd", false).underWriters()
		p, proceed := w.runTo(beforeUpload)
		w.intercept(func(*http.Request, bool) bool { return false })
		proceed(false)
		w.ends(p, 1, "etcd may still be fenced")
		w.isFenced()
		w.intercept(nil)
		w.ends(w.abortAsPrinted(p), 0, "aborted")
		w.etcdHasWon()
	})
	t.Run("the hand-over's answer", func(t *testing.T) {
		t.Parallel()
		w := newWorld(t, "etcd", false).underWriters()
		p, proceed := w.runTo(afterHandOver)
		proceed(false)
		w.ends(p, 0, "handed over")
		w.netsyHasWon()
	})
}
