package identity

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

func newHTTP(t *testing.T) *HTTP {
	t.Helper()
	ca := newTestCA(t, testCluster)
	_, h, err := sourceOf(t, ca, ca.mustIssue(t, RolePeer, "node-1")).SharedPort(Ciphers{}, ClientPort, Policy{"/http/*": {RolePeer}}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// closed returns a channel that is closed when the peer closes the connection.
func closed(c net.Conn) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = c.Read(make([]byte, 1))
	}()
	return done
}

// TestHTTPConnectionsEnd checks that a silent connection is eventually closed and releases its slot.
func TestHTTPConnectionsEnd(t *testing.T) {
	h := newHTTP(t)
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var ends []<-chan struct{}
		for i := range httpConnections + 1 {
			ours, theirs := net.Pipe()
			err := h.give(theirs, tls.ConnectionState{})
			if full := i == httpConnections; errors.Is(err, errHTTPFull) != full {
				t.Fatalf("connection %d: %v", i, err)
			}
			if err == nil {
				ends = append(ends, closed(ours))
			}
		}
		for _, e := range ends {
			<-e
		}
		if d := time.Since(began); d != httpLifetime {
			t.Errorf("they ended after %s, want %s", d, httpLifetime)
		}
		for range ends {
			(<-h.conns).Close() // a second Close must not release another slot
		}
		if n := len(h.slots); n != 0 {
			t.Errorf("%d places are still taken", n)
		}
	})
}

// TestHTTPFullIsNoRefusal checks that hitting the connection limit isn't reported as an identity refusal.
func TestHTTPFullIsNoRefusal(t *testing.T) {
	ca, log, m := newTestCA(t, testCluster), &strings.Builder{}, NewMetrics(nil)
	src := sourceOf(t, ca, ca.mustIssue(t, RolePeer, "node-1"))
	src.log, src.metrics = hclog.New(&hclog.LoggerOptions{Output: log}), m
	_, h, err := src.SharedPort(Ciphers{}, ClientPort, Policy{"/http/*": {RolePeer}}, nil, m)
	if err != nil {
		t.Fatal(err)
	}
	creds := &sharedCredentials{tls: src.serverTLS(ClientPort, []string{"http/1.1"}), http: h, refused: newRefusals(src.log, m)}
	pair := ca.mustIssue(t, RolePeer, "node-2")
	caller, err := tls.X509KeyPair(pair.CertPEM, pair.KeyPEM)
	if err != nil {
		t.Fatal(err)
	}
	handshake := func() error {
		ours, theirs := net.Pipe()
		defer ours.Close()
		defer theirs.Close()
		client := tls.Client(ours, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"http/1.1"}, Certificates: []tls.Certificate{caller}})
		done := make(chan struct{})
		go func() { // exits when the pipe is closed
			defer close(done)
			_ = client.Handshake()
			_, _ = client.Read(make([]byte, 1))
		}()
		_, _, err := creds.ServerHandshake(theirs)
		ours.Close()
		<-done
		return err
	}
	for range httpConnections {
		h.slots <- struct{}{}
	}
	if err := handshake(); !errors.Is(err, errHTTPFull) {
		t.Errorf("without room: %v", err)
	}
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
	if err := handshake(); !errors.Is(err, errHTTPStopped) {
		t.Errorf("after the stop: %v", err)
	}
	if n := valueOf(m.refusals.WithLabelValues("server", "handshake")); n != 0 || log.Len() > 0 {
		t.Errorf("%v refusals are counted, and logged: %s", n, log)
	}
}

// TestHTTPStops checks that Serve waits for the last request and leaks nothing, and that a quick request isn't
// interrupted.
func TestHTTPStops(t *testing.T) {
	testutil.RealTime(t)
	t.Run("soon done", func(t *testing.T) { stopDuring(t, 100*time.Millisecond, time.Minute) })
	t.Run("long", func(t *testing.T) { stopDuring(t, time.Minute, 100*time.Millisecond) })
}

func stopDuring(t *testing.T, takes, drain time.Duration) {
	h, ca := newHTTP(t), newTestCA(t, testCluster)
	h.drain = drain
	ctx, stop := context.WithCancel(t.Context())
	began, served := make(chan struct{}), make(chan error, 1)
	var done, cut atomic.Bool
	go func() {
		served <- h.Serve(ctx, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			close(began)
			select {
			case <-r.Context().Done():
				cut.Store(true)
			case <-time.After(takes):
			}
			time.Sleep(50 * time.Millisecond) // so that a Serve that doesn't wait returns first
			done.Store(true)
		}))
	}()
	ours, theirs := net.Pipe()
	caller := sourceOf(t, ca, ca.mustIssue(t, RolePeer, "node-2")).current().pair.Leaf
	if err := h.give(theirs, tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{caller}}}); err != nil {
		t.Fatal(err)
	}
	if _, err := ours.Write([]byte("GET /x HTTP/1.1\r\nHost: x\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(io.Discard, ours) }()
	<-began
	stop()
	if err := <-served; err != nil || !done.Load() || cut.Load() != (takes > drain) {
		t.Errorf("Serve returned %v, the request is done: %v, cut off: %v", err, done.Load(), cut.Load())
	}
	late, theirs2 := net.Pipe()
	if err := h.give(theirs2, tls.ConnectionState{}); !errors.Is(err, errHTTPStopped) {
		t.Errorf("after the stop: %v", err)
	}
	for _, c := range []net.Conn{ours, late, theirs, theirs2} {
		c.Close()
	}
}

// TestPlainHTTPIsAnswered checks that a client that uses http:// instead of https:// gets an explanation.
func TestPlainHTTPIsAnswered(t *testing.T) {
	testutil.RealTime(t)
	ca := newTestCA(t, testCluster)
	src := sourceOf(t, ca, ca.mustIssue(t, RolePeer, "node-1"))
	h := newHTTP(t)
	shared := &sharedCredentials{TransportCredentials: src.ServerCredentials(ClientPort), http: h, refused: newRefusals(nil, nil), tls: src.serverTLS(ClientPort, alpn)}
	for said, answered := range map[string]bool{"GET /health HTTP/1.1\r\n\r\n": true, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n": true, "SSH-2.0-x\r\n": false} {
		ours, theirs := net.Pipe()
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			if _, _, err := shared.ServerHandshake(theirs); err == nil {
				t.Error("a plain connection was admitted")
			}
			theirs.Close() // as gRPC does
		}()
		if _, err := io.WriteString(ours, said); err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(ours)
		if err != nil || strings.Contains(string(b), "400 Bad Request") != answered || strings.Contains(string(b), "https://") != answered {
			t.Errorf("%q: got %q, %v", said, b, err)
		}
		<-ended
	}
}

// TestCloseEndsAWrite checks that gRPC can close a connection while a write is blocked on a client that isn't reading.
func TestCloseEndsAWrite(t *testing.T) {
	ours, theirs := net.Pipe()
	defer ours.Close()
	c := newHTTP2Conn(theirs, tls.ConnectionState{}, newHTTP(t))
	written := make(chan error, 1)
	go func() {
		_, err := c.Write([]byte("something long"))
		written <- err
	}()
	if _, err := io.ReadFull(ours, make([]byte, 1)); err != nil { // the write has started
		t.Fatal(err)
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-written; err == nil {
		t.Error("the write is done")
	}
}
