package server

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/net/netutil"
)

// healthPort answers probes throughout startup, which lasts as long as object storage is unavailable. Unanswered probes
// would cause a restart loop.
type healthPort struct {
	handler atomic.Pointer[http.Handler]
	end     context.CancelFunc
	ended   chan error // buffered; receives the server's result
}

// openHealth opens the port. Until serve is called, it reports that the process is starting.
func (proc *process) openHealth() (*healthPort, error) {
	p := &healthPort{ended: make(chan error, 1)}
	if proc.BindHealth == "" { // a node started with etcd's flags has no health port
		p.end = sync.OnceFunc(func() { p.ended <- nil })
		return p, nil
	}
	l, err := port{"NETSY_BIND_HEALTH", proc.BindHealth}.openUnless(proc.options.Sockets.Health)
	if err != nil {
		return nil, err
	}
	var ctx context.Context
	ctx, p.end = context.WithCancel(context.Background())
	p.use(proc.startingHealth())
	go func() { p.ended <- serveHTTP(ctx, l, proc.withProfiles(p)) }() // stopped by p.end
	return p, nil
}

func (proc *process) withProfiles(rest http.Handler) http.Handler {
	if proc.options.Profiles == nil {
		return rest
	}
	mux := http.NewServeMux()
	mux.Handle("/debug/pprof/", proc.options.Profiles)
	mux.Handle("/", rest)
	return mux
}

func (p *healthPort) use(h http.Handler) { p.handler.Store(&h) }

func (p *healthPort) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	(*p.handler.Load()).ServeHTTP(w, r)
}

// serve switches the port to h, and blocks until ctx is done.
func (p *healthPort) serve(ctx context.Context, h http.Handler) error {
	p.use(h)
	defer context.AfterFunc(ctx, p.end)()
	return <-p.ended
}

// close shuts the port down after a failed start.
func (p *healthPort) close() error {
	p.end()
	return <-p.ended
}

// codeStarting is the readiness code of every process during startup.
const codeStarting = "starting"

// startingReason returns the reason why a starting process isn't ready.
func (proc *process) startingReason() string {
	if unavailable := proc.reach.Away(); unavailable.Err != nil {
		return unavailable.Describe()
	}
	if reason := proc.status.waitingFor.Load(); reason != nil {
		return *reason
	}
	return "the process is starting"
}

func (proc *process) startingHealth() http.Handler {
	mux := http.NewServeMux()
	answer := func(w http.ResponseWriter, ok bool) {
		writeHealth(w, ok, map[string]any{"ok": ok, "code": codeStarting, "reason": proc.startingReason(), "node_id": proc.NodeID})
	}
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { answer(w, true) })
	mux.HandleFunc("GET /keepz", func(w http.ResponseWriter, _ *http.Request) { answer(w, !proc.status.neverJoined.Load()) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { answer(w, false) })
	mux.Handle("GET /metrics", promhttp.HandlerFor(proc.metrics, promhttp.HandlerOpts{}))
	return mux
}

// upkeepHealth serves the health port of a compactor, copier or follower. A restart fixes none of
// their problems, so they are always live. readiness returns the body of /readyz, without "ok".
func upkeepHealth(metrics *prometheus.Registry, readiness func() map[string]any) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		writeHealth(w, true, map[string]any{"ok": true, "code": "ok", "reason": ""})
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		state := readiness()
		ok := state["code"] == "ok"
		state["ok"] = ok
		writeHealth(w, ok, state)
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	return mux
}

// writeHealth answers a probe with status 200 or 503, and with v as the JSON body.
func writeHealth(w http.ResponseWriter, ok bool, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	if !ok {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(v) // fails only if the client has disconnected
}

// The health port is unauthenticated, so these limits keep its clients from exhausting file descriptors and memory.
const (
	healthConnections   = 512              // twice the status page's viewer limit; probes and scrapers need only a few
	healthHeaderTimeout = 5 * time.Second  // request headers fit in one packet
	healthWriteTimeout  = 30 * time.Second // /metrics is the largest response, and scrapers wait 10 s
	healthIdleTimeout   = 90 * time.Second // longer than a scrape interval
)

// serveHTTP serves h on l, the health port, until ctx ends.
func serveHTTP(ctx context.Context, l net.Listener, h http.Handler) error {
	srv := &http.Server{Handler: h, ReadHeaderTimeout: healthHeaderTimeout, WriteTimeout: healthWriteTimeout, IdleTimeout: healthIdleTimeout}
	defer context.AfterFunc(ctx, func() { srv.Close() })()
	if err := srv.Serve(netutil.LimitListener(l, healthConnections)); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
