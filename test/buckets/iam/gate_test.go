//go:build linux

package iam

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
)

// request is a request that the gate recorded, whether allowed or denied.
type request struct {
	Role, Operation, Key string
	Prefix               string // the key prefix of its cluster
	Needs                []Need
	Denied               *Need // the first that the role's policy doesn't allow
	Status               int   // the server's HTTP status, or 0 if the request wasn't forwarded
	Streamed             bool  // a body that the client didn't hash: it may be sent in parts
}

// cloud abstracts the differences between S3 and GCS.
type cloud interface {
	// classify returns a request's operation and required permissions. ifMissing lists those that a 404 response also
	// requires.
	classify(r *http.Request) (name, key string, needs, ifMissing []Need, err error)
	// refuse writes the provider's response for a missing permission.
	refuse(w http.ResponseWriter, r *http.Request, need Need)
	// answered is called with the status of each forwarded request.
	answered(r *http.Request, status int)
}

// gate is a proxy with one endpoint per role. It enforces the role's grants, and records every request.
type gate struct {
	t         *testing.T
	cloud     cloud
	target    *url.URL
	transport http.RoundTripper

	// writes serializes conditional deletes, which neither server performs atomically (see test/buckets/objectstore).
	writes sync.RWMutex

	mu       sync.Mutex
	requests []request
	strange  []string // requests that could not be classified
	// disturb may answer a request in the server's place.
	disturb func(w http.ResponseWriter, r *http.Request) bool
}

// front starts a role's endpoint, and returns its URL.
func (g *gate) front(role, prefix string, grants []Grant) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { g.serve(w, r, role, prefix, grants) }))
	g.t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return server.URL
}

func (g *gate) serve(w http.ResponseWriter, r *http.Request, role, prefix string, grants []Grant) {
	name, key, needs, ifMissing, err := g.cloud.classify(r)
	rec := request{Role: role, Prefix: prefix, Operation: name, Key: key, Needs: needs, Streamed: r.Header.Get("X-Amz-Content-Sha256") == "UNSIGNED-PAYLOAD"}
	if err != nil {
		g.mu.Lock()
		g.strange = append(g.strange, role+": "+err.Error())
		g.mu.Unlock()
		http.Error(w, err.Error(), http.StatusTeapot)
		return
	}
	denied := func(n Need) bool { return !Allowed(grants, n) }
	if i := slices.IndexFunc(needs, denied); i >= 0 {
		rec.Denied = &needs[i]
		_, _ = io.Copy(io.Discard, r.Body)
		g.cloud.refuse(w, r, needs[i])
		g.record(rec)
		return
	}
	answer := g.forward(w, r, func() (refused bool) {
		rec.Needs = append(rec.Needs, ifMissing...)
		if i := slices.IndexFunc(ifMissing, denied); i >= 0 {
			rec.Denied = &ifMissing[i]
			return true
		}
		return false
	}, func(w http.ResponseWriter) { g.cloud.refuse(w, r, *rec.Denied) })
	rec.Status = answer
	g.cloud.answered(r, answer)
	g.record(rec)
}

func (g *gate) record(r request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.requests = append(g.requests, r)
}

// forward sends r to the server. On a 404 it calls missing, which decides whether refuse writes the response instead.
func (g *gate) forward(w http.ResponseWriter, r *http.Request, missing func() bool, refuse func(http.ResponseWriter)) (status int) {
	if r.Method == http.MethodDelete && (r.Header.Get("If-Match") != "" || r.URL.Query().Has("ifGenerationMatch")) {
		g.writes.Lock()
		defer g.writes.Unlock()
	} else if r.Method != http.MethodGet && r.Method != http.MethodHead {
		g.writes.RLock()
		defer g.writes.RUnlock()
	}
	g.mu.Lock()
	disturb := g.disturb
	g.mu.Unlock()
	if disturb != nil && disturb(w, r) {
		return 0
	}
	body := r.Body
	r.Body = io.NopCloser(body)
	held := &held{ResponseWriter: w, missing: missing, refuse: refuse}
	(&httputil.ReverseProxy{
		Transport: g.transport,
		// The Host header stays: it is part of a request's signature.
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host, r.Out.Host = g.target.Scheme, g.target.Host, r.In.Host
		},
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) { w.WriteHeader(http.StatusBadGateway) },
	}).ServeHTTP(held, r)
	// A server may reject a request without reading its body. Drain the body, or the response could be lost.
	_, _ = io.Copy(io.Discard, body)
	return held.status
}

// held withholds a 404 until the gate knows whether the role may see it.
type held struct {
	http.ResponseWriter
	missing func() bool
	refuse  func(http.ResponseWriter)
	status  int
	refused bool
}

func (h *held) WriteHeader(status int) {
	h.status = status
	if h.refused = status == http.StatusNotFound && h.missing(); h.refused {
		for k := range h.Header() {
			h.Header().Del(k)
		}
		h.refuse(h.ResponseWriter)
		return
	}
	h.ResponseWriter.WriteHeader(status)
}

func (h *held) Write(b []byte) (int, error) {
	if h.refused {
		return len(b), nil
	}
	return h.ResponseWriter.Write(b)
}

// of returns a role's recorded requests.
func (g *gate) of(role string) (out []request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range g.requests {
		if r.Role == role {
			out = append(out, r)
		}
	}
	return out
}

// misbehave lets f intercept requests. nil removes it.
func (g *gate) misbehave(f func(w http.ResponseWriter, r *http.Request) bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.disturb = f
}

// normal rewrites n from prefix to keyPrefix, for which the policies are checked. Some commands use another prefix.
func normal(n Need, prefix string) Need {
	swap := func(s string) string { return strings.ReplaceAll(s, prefix, keyPrefix) }
	c := map[string]string{}
	for k, v := range n.Context {
		c[k] = swap(v)
	}
	return Need{Action: n.Action, Resource: swap(n.Resource), Context: c}
}
