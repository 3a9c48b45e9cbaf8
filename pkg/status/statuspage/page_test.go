package statuspage

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// world is a bucket and its one node, which can be made to hang or fail.
type world struct {
	bed     *buckettest.Fixture
	store   *fault.Store
	trace   fault.Trace
	asked   atomic.Int64
	mu      sync.Mutex
	answer  func(ctx context.Context, n registry.Node) (*peerpb.NodeState, error)
	storage func(ctx context.Context, r *fault.Request) error // called before each request
	known   *peerpb.ClusterState
}

// newWorld must be called inside the synctest bubble that uses the result.
func newWorld(t *testing.T) (*world, *Page) {
	w := &world{bed: buckettest.Long(t)}
	w.answer = active(17)
	w.store = fault.New(w.bed.Store, w.trace.Fault(), func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
		w.mu.Lock()
		f := w.storage
		w.mu.Unlock()
		if f != nil {
			if err := f(ctx, r); err != nil {
				return fault.Response{}, err
			}
		}
		return next(ctx, r)
	})
	p := New(Options{ClusterID: "demo", Store: w.store, Role: "netsy-node", Name: "a", Known: func() *peerpb.ClusterState {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.known
	}, Ask: func(ctx context.Context, n registry.Node) (*peerpb.NodeState, error) {
		w.asked.Add(1)
		w.mu.Lock()
		f := w.answer
		w.mu.Unlock()
		return f(ctx, n)
	}})
	t.Cleanup(p.Close)
	return w, p
}

func (w *world) set(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// requests returns the number of bucket requests since the last call.
func (w *world) requests() int {
	return strings.Count(w.trace.Take(), "\n")
}

// active answers as the Primary of epoch 4.
func active(committed int64) func(context.Context, registry.Node) (*peerpb.NodeState, error) {
	return func(_ context.Context, n registry.Node) (*peerpb.NodeState, error) {
		return &peerpb.NodeState{NodeId: n.NodeID, Incarnation: n.Incarnation, Health: peerpb.Health_HEALTH_HEALTHY, PrimaryState: peerpb.PrimaryState_PRIMARY_STATE_ACTIVE,
			ServedEpoch: 4, Tail: &peerpb.Pos{Epoch: 4, Revision: committed}, CommittedRevision: committed, StartTimeUnixNano: 1}, nil
	}
}

func get(p *Page, method, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	p.Handler(http.NotFoundHandler()).ServeHTTP(w, httptest.NewRequest(method, path, nil))
	return w
}

// A hundred viewers cost the same as one. An open page costs the requests stated in docs/internals/status.md, and a page
// without viewers costs none.
func TestCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newWorld(t)
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() {
				if body := get(p, "GET", "/status?fragment").Body.String(); !strings.Contains(body, "node-1 is Primary; 1 of 1 node is healthy.") {
					t.Error(body)
				}
			})
		}
		wg.Wait()
		if n, first := w.asked.Load(), w.requests(); n != 1 || first > 40 {
			t.Errorf("100 viewers: the node was asked %d times, object storage %d times", n, first)
		}
		w.asked.Store(0)
		for range 10 * 30 { // ten minutes of two viewers
			time.Sleep(time.Second)
			get(p, "GET", "/status")
			time.Sleep(time.Second)
			get(p, "GET", "/status.json")
		}
		if n := w.requests(); n > 10*30 || w.asked.Load() > 301 {
			t.Errorf("ten minutes: the nodes were asked %d times, object storage %d times", w.asked.Load(), n)
		}
		w.asked.Store(0)
		time.Sleep(24 * time.Hour)
		if n := w.requests(); n != 0 || w.asked.Load() != 0 {
			t.Errorf("nobody looks: %d requests, %d questions", n, w.asked.Load())
		}
	})
}

// A hung node or bucket delays viewers only briefly, and the page shows the age of its data.
func TestHangs(t *testing.T) {
	hang := func(ctx context.Context, _ *fault.Request) error {
		<-ctx.Done()
		return objectstore.Errorf(objectstore.ErrUnavailable, "get", "x", "%w", ctx.Err())
	}
	look := func(t *testing.T, p *Page, within time.Duration) string {
		t.Helper()
		begin := time.Now()
		body := get(p, "GET", "/status?fragment").Body.String()
		if d := time.Since(begin); d > within {
			t.Errorf("it took %s", d)
		}
		return body
	}
	says := func(t *testing.T, body string, want ...string) {
		t.Helper()
		for _, x := range want {
			if !strings.Contains(body, x) {
				t.Errorf("it doesn't say %q:\n%s", x, body)
			}
		}
	}
	t.Run("node", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w, p := newWorld(t)
			look(t, p, 0)
			w.set(func() {
				w.answer = func(ctx context.Context, _ registry.Node) (*peerpb.NodeState, error) {
					<-ctx.Done()
					return nil, ctx.Err()
				}
			})
			time.Sleep(3 * time.Second)
			says(t, look(t, p, viewerTimeout), "Unknown", "The Primary, node-1, doesn&#39;t answer this process: no answer in time.", "unreachable")
		})
	})
	t.Run("object storage later", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w, p := newWorld(t)
			begin := time.Now()
			look(t, p, 0)
			w.set(func() { w.storage = hang })
			for range 15 {
				time.Sleep(2 * time.Second)
				look(t, p, viewerTimeout/2)
			}
			body := look(t, p, viewerTimeout/2)
			old := text.Age(time.Since(begin))
			says(t, body, "Object storage doesn&#39;t answer this process; the bucket data shown here is "+old+" old.", "node-1 is Primary; 1 of 1 node is healthy.",
				"cluster.json was read "+old+" ago")
			w.set(func() { w.storage = nil })
			time.Sleep(readEvery)
			if body := look(t, p, viewerTimeout/2); strings.Contains(body, "Object storage") {
				t.Error(body)
			}
		})
	})
	t.Run("object storage is slow", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w, p := newWorld(t)
			w.set(func() {
				w.storage = func(context.Context, *fault.Request) error { time.Sleep(100 * time.Millisecond); return nil }
			})
			says(t, look(t, p, viewerTimeout), "node-1 is Primary; 1 of 1 node is healthy.", "the object log never")
			time.Sleep(2 * time.Second)
			says(t, look(t, p, 0), "the object log 2 s ago")
		})
	})
	t.Run("object storage from the start", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w, p := newWorld(t)
			w.set(func() { w.storage = hang })
			says(t, look(t, p, viewerTimeout), "No node is known here yet")
			time.Sleep(readTimeout)
			body := look(t, p, viewerTimeout)
			says(t, body, "Object storage doesn&#39;t answer this process; the bucket has not been read yet.", "cluster.json was read never")
			if strings.Contains(body, "There is no Primary:") {
				t.Error("it says that there is no Primary, which it can't know")
			}
			// State received from an elector is still shown.
			w.set(func() {
				w.known = &peerpb.ClusterState{ClusterId: "demo", Seq: 9, Epoch: 4, Primary: &peerpb.NodeRef{NodeId: "b", Incarnation: "i"},
					Members: []*peerpb.Member{{NodeId: "b", MemberId: 1, PeerUrls: []string{"https://b:1"}}}}
				w.answer = func(ctx context.Context, n registry.Node) (*peerpb.NodeState, error) {
					n.Incarnation = "i"
					return active(20)(ctx, n)
				}
			})
			time.Sleep(3 * time.Second)
			says(t, look(t, p, viewerTimeout), "b is Primary; 1 of 1 node is healthy.", "according to the elector")
		})
	})
	t.Run("a viewer who leaves", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w, p := newWorld(t)
			w.set(func() { w.storage = hang })
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(10*time.Millisecond, cancel)
			begin := time.Now()
			p.Handler(http.NotFoundHandler()).ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/status", nil))
			if d := time.Since(begin); d > time.Second {
				t.Error("it took", d)
			}
		})
	})
}

// A slow bucket and a silent node together take longer than a viewer waits.
func TestFirstViewAfterDeath(t *testing.T) {
	for _, seenBefore := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w, p := newWorld(t)
			if seenBefore && !strings.Contains(get(p, "GET", "/status.json").Body.String(), `"verdict": "healthy"`) {
				t.Error("not healthy before the death")
			}
			time.Sleep(time.Hour)
			w.set(func() {
				w.storage = func(ctx context.Context, _ *fault.Request) error { return wait.For(ctx, 100*time.Millisecond) }
				w.answer = func(ctx context.Context, _ registry.Node) (*peerpb.NodeState, error) {
					return nil, wait.For(ctx, time.Hour)
				}
			})
			if body := get(p, "GET", "/status?fragment").Body.String(); !strings.Contains(body, "Unknown</h2>") || strings.Contains(body, "healthy") {
				t.Errorf("seen before: %v\n%s", seenBefore, body)
			}
		})
	}
}

// A change appears immediately if an elector reports it to this process, and otherwise at the next read of
// cluster.json.
func TestChangesAreSeen(t *testing.T) {
	for how, within := range map[string]time.Duration{"told": 0, "read": readEvery} {
		synctest.Test(t, func(t *testing.T) {
			w, p := newWorld(t)
			get(p, "GET", "/status")
			doc := bytes.Replace(w.bed.Get("cluster.json"), []byte(`"seq": 3`), []byte(`"seq": 4`), 1)
			w.bed.Put("cluster.json", bytes.ReplaceAll(doc, []byte("node-1"), []byte("node-2")))
			if how == "told" {
				w.set(func() {
					w.known = &peerpb.ClusterState{Seq: 4, Epoch: 5, Primary: &peerpb.NodeRef{NodeId: "node-2", Incarnation: "i1"}}
				})
			}
			time.Sleep(within)
			if body := get(p, "GET", "/status?fragment").Body.String(); !strings.Contains(body, "node-2 is Primary") {
				t.Errorf("%s: %s", how, body)
			}
		})
	}
}

// The age of the oldest unflushed record comes from the Primary.
func TestUnflushed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newWorld(t)
		if body := get(p, "GET", "/status?fragment").Body.String(); !strings.Contains(body, "only the Primary knows") { // this Primary doesn't report it
			t.Error(body)
		}
		time.Sleep(askEvery)
		w.set(func() {
			w.answer = func(ctx context.Context, n registry.Node) (*peerpb.NodeState, error) {
				s, err := active(90)(ctx, n)
				s.Unflushed = &peerpb.Unflushed{Revisions: 73, Bytes: 1, OldestAgeNanos: int64(4 * time.Minute), TimeLeftNanos: int64(5 * time.Hour)}
				return s, err
			}
		})
		body := get(p, "GET", "/status?fragment").Body.String()
		for _, want := range []string{"73 revisions", "the oldest has waited 4 min", "The oldest record that isn&#39;t in object storage has waited for 4 min.", "puts are refused in about 5 h"} {
			if !strings.Contains(body, want) {
				t.Errorf("it doesn't say %q:\n%s", want, body)
			}
		}
	})
}

func TestElectorThatStopsRenewing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, p := newWorld(t)
		body := ""
		for range 10 {
			body = get(p, "GET", "/status?fragment").Body.String()
			time.Sleep(2 * time.Second)
		}
		if !strings.Contains(body, "the last one, e, has not renewed its leadership for ") {
			t.Error(body)
		}
	})
}

// Somebody who opens the page during an outage must not be told to wait for an election.
func TestFirstLookWithoutPrimaryAndElector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newWorld(t)
		w.answer = func(context.Context, registry.Node) (*peerpb.NodeState, error) { return nil, syscall.ECONNREFUSED }
		w.bed.Put("leader/elector.json", w.bed.Get("leader/elector.json"))
		time.Sleep(time.Minute)
		body := get(p, "GET", "/status?fragment").Body.String()
		if n := strings.Count(body, "No elector leads"); n != 1 {
			t.Errorf("the page says %d times that no elector leads:\n%s", n, body)
		}
	})
}

// An elector that renews its lock is shown as active, however rarely or slowly the lock is read.
func TestElectorThatRenews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newWorld(t)
		lock := w.bed.Get("leader/elector.json")
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				w.bed.Put("leader/elector.json", bytes.Replace(lock, []byte(`"seq": 2`), fmt.Appendf(nil, `"seq": %d`, n), 1))
				_ = wait.For(ctx, leaderlock.DefaultRenewEvery)
			}
		})
		defer wg.Wait()
		defer stop()
		look := func(pause time.Duration) {
			t.Helper()
			if body := get(p, "GET", "/status?fragment").Body.String(); strings.Contains(body, "enewed") {
				t.Error(body)
			}
			time.Sleep(pause)
		}
		for _, pause := range []time.Duration{2 * time.Second, 11 * time.Second, time.Hour} {
			for range 20 {
				look(pause)
			}
		}
		// One read finishes just before the next one starts, with no renewal in between.
		time.Sleep(time.Second)
		w.set(func() {
			w.storage = func(_ context.Context, r *fault.Request) error {
				if r.Key == "cluster.json" {
					time.Sleep(9900 * time.Millisecond)
				}
				return nil
			}
		})
		look(9 * time.Second)
		w.set(func() { w.storage = nil })
		for range 10 {
			look(time.Second)
		}
	})
}

// A bucket that denies access gets one request per refresh, because further requests would fail too. Each cause is
// logged once.
func TestRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newWorld(t)
		var log bytes.Buffer
		p.o.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
		refuse := func(what string) {
			w.set(func() {
				w.storage = func(_ context.Context, r *fault.Request) error {
					if strings.HasPrefix(r.Key, what) {
						return objectstore.Errorf(objectstore.ErrPermanent, r.Op, r.Key, "no")
					}
					return nil
				}
			})
		}
		refuse("")
		if body := get(p, "GET", "/status?fragment").Body.String(); !strings.Contains(body, "Object storage refuses this process; the bucket has not been read yet.") {
			t.Error(body)
		}
		if n := w.requests(); n != 1 {
			t.Errorf("it was asked %d times", n)
		}
		// An elector need not have permission to read chunks; see deploy/iam/README.md.
		refuse("chunks/")
		w.requests()
		for range 10 * 30 {
			time.Sleep(2 * time.Second)
			get(p, "GET", "/status")
		}
		if body := get(p, "GET", "/status?fragment").Body.String(); !strings.Contains(body, "Object storage refuses this process; the bucket data shown") || !strings.Contains(body, "node-1 is Primary; 1 of 1") {
			t.Error(body)
		}
		if n := w.requests(); n > 10*30 {
			t.Errorf("ten minutes: object storage was asked %d times", n)
		}
		if n := strings.Count(log.String(), "event=status_page_blind"); n != 2 { // two causes
			t.Errorf("%d entries:\n%s", n, log.String())
		}
	})
}

func TestNotBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newWorld(t)
		w.bed.Remove("cluster.json")
		body := get(p, "GET", "/status?fragment").Body.String()
		if !strings.Contains(body, "The cluster hasn&#39;t begun: there is no <code>cluster.json</code>.") {
			t.Error(body)
		}
		w.bed.Documents("demo", 4, 10)
		time.Sleep(readEvery)
		if body := get(p, "GET", "/status?fragment").Body.String(); strings.Contains(body, "hasn&#39;t begun") {
			t.Error(body)
		}
	})
}

func TestCloseWaits(t *testing.T) {
	for _, hangs := range []string{"the bucket", "a node"} {
		synctest.Test(t, func(t *testing.T) {
			w, p := newWorld(t)
			var log bytes.Buffer
			p.o.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
			ended := false
			hang := func(ctx context.Context) error {
				<-ctx.Done()
				time.Sleep(time.Second)
				ended = true
				return ctx.Err()
			}
			get(p, "GET", "/status")
			time.Sleep(readEvery)
			w.set(func() {
				if hangs == "a node" {
					w.answer = func(ctx context.Context, _ registry.Node) (*peerpb.NodeState, error) { return nil, hang(ctx) }
				} else {
					w.storage = func(ctx context.Context, _ *fault.Request) error { return hang(ctx) }
				}
			})
			go get(p, "GET", "/status")
			synctest.Wait()
			if p.Close(); !ended || log.Len() > 0 {
				t.Errorf("%s: a request ended: %v; log: %s", hangs, ended, log.String())
			}
			if body := get(p, "GET", "/status").Body.String(); !strings.Contains(body, "node-1 is named Primary") { // served from the cache
				t.Error(body)
			}
		})
	}
}

func TestHTTP(t *testing.T) {
	w, p := newWorld(t)
	for _, path := range []string{"/", "/status", "/status?fragment", "/status.json"} {
		for _, method := range []string{"POST", "PUT", "DELETE", "PATCH", "OPTIONS"} {
			if r := get(p, method, path); r.Code != http.StatusMethodNotAllowed || r.Header().Get("Allow") != "GET, HEAD" {
				t.Errorf("%s %s: %d", method, path, r.Code)
			}
		}
		for _, method := range []string{"GET", "HEAD"} {
			r := get(p, method, path)
			want := 200
			if path == "/" {
				want = 302
			}
			if r.Code != want {
				t.Errorf("%s %s: %d", method, path, r.Code)
			}
			for k, v := range map[string]string{"X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer", "X-Frame-Options": "DENY", "Cache-Control": "no-store"} {
				if r.Header().Get(k) != v {
					t.Errorf("%s %s: %s is %q", method, path, k, r.Header().Get(k))
				}
			}
			if csp := r.Header().Get("Content-Security-Policy"); !strings.HasPrefix(csp, "default-src 'none';") || strings.Contains(csp, "unsafe") || !strings.Contains(csp, "frame-ancestors 'none'") {
				t.Errorf("%s %s: %s", method, path, csp)
			}
		}
	}
	if l := get(p, "GET", "/").Header().Get("Location"); l != "status" {
		t.Error(l)
	}
	for _, path := range []string{"/metrics", "/readyz", "/statusx", "/status/x"} {
		if c := get(p, "GET", path).Code; c != 404 { // from the fallback handler
			t.Errorf("%s: %d", path, c)
		}
	}
	if w.asked.Load() != 1 {
		t.Errorf("asked %d times", w.asked.Load())
	}
}

// Over a real connection, HEAD returns no body and excess requests are told to retry.
func TestFlood(t *testing.T) {
	testutil.RealTime(t)
	w, p := newWorld(t)
	gate, in := make(chan struct{}), make(chan struct{}, 1)
	w.set(func() {
		w.answer = func(ctx context.Context, n registry.Node) (*peerpb.NodeState, error) {
			in <- struct{}{}
			<-gate
			return active(17)(ctx, n)
		}
	})
	srv := httptest.NewServer(p.Handler(http.NotFoundHandler()))
	defer srv.Close()
	ask := func() int {
		r, err := srv.Client().Head(srv.URL + "/status")
		if err != nil {
			t.Error(err)
			return 0
		}
		defer r.Body.Close()
		if b, err := io.ReadAll(r.Body); err != nil || len(b) > 0 {
			t.Errorf("%d bytes, %v", len(b), err)
		}
		return r.StatusCode
	}
	var wg sync.WaitGroup
	for range maxViewers {
		p.viewers <- struct{}{} // simulate other viewers
	}
	if c := ask(); c != http.StatusServiceUnavailable {
		t.Error(c)
	}
	<-p.viewers
	wg.Go(func() {
		if c := ask(); c != 200 {
			t.Error(c)
		}
	})
	<-in
	if c := ask(); c != http.StatusServiceUnavailable {
		t.Error(c)
	}
	close(gate)
	wg.Wait()
	for range maxViewers - 1 {
		<-p.viewers
	}
	if c := ask(); c != 200 {
		t.Error(c)
	}
}

// Exercises concurrent reads, viewers and state changes for the race detector.
func TestRaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newWorld(t)
		var wg sync.WaitGroup
		for i := range 8 {
			wg.Go(func() {
				for j := range 30 {
					time.Sleep(time.Duration(i+1) * 700 * time.Millisecond)
					if j%5 == i%5 {
						w.set(func() {
							w.known = &peerpb.ClusterState{Seq: int64(j), Epoch: 4, Members: []*peerpb.Member{{NodeId: fmt.Sprint("m", j), PeerUrls: []string{"https://x:1"}}}}
						})
					}
					get(p, "GET", []string{"/status", "/status.json"}[j%2])
				}
			})
		}
		wg.Wait()
	})
}
