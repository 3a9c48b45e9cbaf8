//go:build linux

package cluster

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"sync"
	"time"

	"github.com/netsy-io/netsy/test/internal/cloud"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/s3server"
)

// A Fault is a way in which object storage fails.
type Fault string

const (
	NoFault     Fault = "no fault"
	Down        Fault = "down"         // every connection is closed without an answer
	Throttling  Fault = "throttling"   // half of the requests get 503 SlowDown
	LostReplies Fault = "lost replies" // a third of the requests are carried out, but not answered
	NoCreates   Fault = "no creates"   // requests to create an object get 503, and all others work
	OverQuota   Fault = "over quota"   // every PUT gets Ceph's 403 QuotaExceeded
	ReadOnly    Fault = "read-only"    // writes and deletions get 403 AccessDenied
	WrongClock  Fault = "wrong clock"  // the server is an hour behind, and refuses all signatures
	Slow        Fault = "slow"         // each request takes up to a second
	Narrow      Fault = "narrow"       // each upload gets 1 MiB a second
	Hanging     Fault = "hanging"      // requests block until the fault ends; cancelled ones are dropped
	Late        Fault = "late"         // like Hanging, but cancelled requests still take effect
)

// A member's view of an S3 server, unless the cluster is [Local]. Like S3, it offers no HTTP/2.
const (
	cloudLatency     = 30 * time.Millisecond
	cloudCredentials = 15 * time.Second // so that every test sees them expire
)

// bucketProxy injects faults between one client and an S3 server.
type bucketProxy struct {
	url    string
	env    map[string]string // what its client needs besides the URL
	bucket *Bucket
	next   *httputil.ReverseProxy

	mu      sync.Mutex
	fault   Fault
	changed chan struct{} // closed and replaced when fault is set
}

// newBucketProxy returns a proxy that is either plain and near, or as in a cloud.
func newBucketProxy(b *Bucket, inCloud bool) *bucketProxy {
	p := &bucketProxy{bucket: b, fault: NoFault, changed: make(chan struct{})}
	p.next = &httputil.ReverseProxy{
		Transport: b.Server.Transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			// The Host header stays, because it is part of the request's signature.
			r.Out.URL.Scheme, r.Out.URL.Host, r.Out.Host = "http", b.Server.Addr, r.In.Host
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { hangUp(w) },
	}
	if inCloud {
		front := cloud.Serve(b.t, p, cloud.Options{Latency: cloudLatency, CredentialsLast: cloudCredentials})
		b.t.Cleanup(func() { p.set(NoFault) })
		p.url, p.env = front.URL, map[string]string{"AWS_CA_BUNDLE": front.Bundle}
		for _, e := range front.AWSRole(b.t, s3server.AccessKey, s3server.SecretKey) {
			name, value, _ := strings.Cut(e, "=")
			p.env[name] = value
		}
		return p
	}
	server := httptest.NewServer(p)
	p.url = server.URL
	b.t.Cleanup(func() {
		p.set(NoFault)
		server.CloseClientConnections()
		server.Close()
	})
	return p
}

func (p *bucketProxy) set(f Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = f
	close(p.changed)
	p.changed = make(chan struct{})
}

func (p *bucketProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// The server may refuse a request before it has read the body. Reading the body first keeps that answer from
	// being lost here.
	body, err := io.ReadAll(r.Body)
	if err != nil {
		hangUp(w)
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(body))

	p.mu.Lock()
	fault, changed := p.fault, p.changed
	p.mu.Unlock()
	switch {
	case fault == Down:
		hangUp(w)
		return
	case fault == Throttling && rand.IntN(2) == 0, fault == NoCreates && r.Header.Get("If-None-Match") == "*":
		refuse(w, http.StatusServiceUnavailable, "SlowDown", "Please reduce your request rate.")
		return
	case fault == ReadOnly && r.Method != http.MethodGet && r.Method != http.MethodHead:
		refuse(w, http.StatusForbidden, "AccessDenied", "Access Denied")
		return
	case fault == WrongClock:
		w.Header().Set("Date", time.Now().Add(-time.Hour).UTC().Format(http.TimeFormat))
		refuse(w, http.StatusForbidden, "RequestTimeTooSkewed", "")
		return
	case fault == OverQuota && r.Method == http.MethodPut:
		refuse(w, http.StatusForbidden, "QuotaExceeded", "")
		return
	case fault == LostReplies && rand.IntN(3) == 0:
		p.forward(httptest.NewRecorder(), r)
		hangUp(w)
		return
	case fault == Slow:
		proc.Rest(r.Context(), rand.N(time.Second))
	case fault == Narrow:
		if proc.Rest(r.Context(), time.Duration(len(body))*time.Second>>20); r.Context().Err() != nil {
			return
		}
	case fault == Hanging:
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	case fault == Late:
		<-changed // at the latest when the test ends
		r = r.WithContext(context.WithoutCancel(r.Context()))
	}
	p.forward(w, r)
}

func (p *bucketProxy) forward(w http.ResponseWriter, r *http.Request) {
	switch writes := &p.bucket.writes; {
	case r.Method == http.MethodDelete && r.Header.Get("If-Match") != "":
		writes.Lock()
		defer writes.Unlock()
	case r.Method == http.MethodPut, r.Method == http.MethodPost, r.Method == http.MethodDelete:
		writes.RLock()
		defer writes.RUnlock()
	}
	p.next.ServeHTTP(w, r)
}

// refuse answers with an error in S3's format.
func refuse(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, "<Error><Code>"+code+"</Code><Message>"+message+"</Message></Error>")
}

// hangUp closes the connection without an answer.
func hangUp(w http.ResponseWriter) {
	if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
		conn.Close()
	}
}
