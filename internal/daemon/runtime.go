package daemon

import (
	"net/http"
	"net/http/pprof"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/netsy-io/netsy/internal/base/memory"
	"github.com/netsy-io/netsy/pkg/config"
)

// Everything here changes the whole process, so a program that embeds Netsy must not get it. Even the import of
// net/http/pprof does: it adds routes to http.DefaultServeMux.

// limitHeap makes Go collect garbage before the kernel kills the container. Any GOMEMLIMIT, also "off", takes precedence.
func limitHeap(physical memory.Limit) {
	if limit := physical.ForGo(); limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit)
	}
}

// profiles starts to sample waits, and returns the handler of /debug/pprof/. It returns nil unless the settings ask for
// profiles and have a port for them. The command line is not served, because it may hold secrets.
func profiles(p *config.Process) http.Handler {
	if p.EnablePprof != "true" || p.BindHealth == "" {
		return nil
	}
	runtime.SetMutexProfileFraction(100)
	runtime.SetBlockProfileRate(int(time.Millisecond))
	mux := http.NewServeMux()
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	return mux
}
