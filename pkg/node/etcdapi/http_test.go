package etcdapi_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"

	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

// httpClient returns an HTTP/1.1 client with the named certificate. It offers the given ALPN protocols or, like
// kubeadm, none.
func (c *cluster) httpClient(t *testing.T, name string, protocols ...string) *http.Client {
	t.Helper()
	cfg := c.tls(t, name)
	cfg.NextProtos = protocols
	return httpClient(t, cfg)
}

func httpClient(t *testing.T, cfg *tls.Config) *http.Client {
	tr := &http.Transport{DialTLSContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		return (&tls.Dialer{Config: cfg}).DialContext(ctx, network, addr)
	}}
	t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr, Timeout: 30 * time.Second}
}

// http2Client offers both HTTP/2 and HTTP/1.1, as curl does.
func (c *cluster) http2Client(t *testing.T, name string) *http.Client {
	t.Helper()
	cfg := c.tls(t, name)
	cfg.NextProtos = nil
	tr := &http.Transport{TLSClientConfig: cfg, ForceAttemptHTTP2: true}
	t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr, Timeout: 30 * time.Second}
}

// ask returns the status and the fields of the answer, if it is JSON.
func (c *cluster) ask(t *testing.T, cl *http.Client, method, path string) (int, map[string]string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, "https://"+c.clientAddr()+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := cl.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	var fields map[string]string
	if method != http.MethodHead && strings.HasPrefix(resp.Header.Get("Content-Type"), "application/json") {
		if err := json.Unmarshal(body, &fields); err != nil {
			t.Fatalf("%s: %v: %s", path, err, body)
		}
	}
	return resp.StatusCode, fields
}

// TestHTTP checks the statements about HTTP on the client port in docs/internals/etcd-api.md.
func TestHTTP(t *testing.T) {
	c := start(t, etcdapi.ProfileKubernetes)
	for protocols, cl := range map[string]*http.Client{
		"no ALPN": c.httpClient(t, "client"), "http/1.1": c.httpClient(t, "client", "http/1.1"), "h2": c.http2Client(t, "client"),
	} {
		code, got := c.ask(t, cl, http.MethodGet, "/version")
		if code != 200 || got["etcdserver"] != "3.6.11" || got["etcdcluster"] != "3.6.0" || got["storage"] != "3.6.0" || len(got) != 3 {
			t.Errorf("%v: /version: %d, %v", protocols, code, got)
		}
		for _, path := range []string{"/health", "/health?serializable=true", "/health?serializable=false"} {
			if code, got := c.ask(t, cl, http.MethodGet, path); code != 200 || got["health"] != "true" || got["reason"] != "" {
				t.Errorf("%v: %s: %d, %v", protocols, path, code, got)
			}
		}
		if code, _ := c.ask(t, cl, http.MethodHead, "/version"); code != 200 {
			t.Errorf("%v: HEAD: %d", protocols, code)
		}
		c.refuses(t, cl)
	}
	t.Run("without TLS", func(t *testing.T) {
		resp, err := http.Get("http://" + c.clientAddr() + "/health")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if body, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != 400 || !strings.Contains(string(body), "this port needs TLS") {
			t.Errorf("%s: %s, %v", resp.Status, body, err)
		}
	})
}

func (c *cluster) refuses(t *testing.T, cl *http.Client) {
	t.Helper()
	for _, refused := range []struct {
		method, path string
		code         int
	}{
		{http.MethodPost, "/version", 405}, {http.MethodDelete, "/health", 405}, {http.MethodGet, "/", 404},
		{http.MethodPost, "/v3/kv/put", 404}, {http.MethodGet, "/metrics", 404}, {http.MethodGet, "/health?serializable=perhaps", 400},
	} {
		if code, _ := c.ask(t, cl, refused.method, refused.path); code != refused.code {
			t.Errorf("%s %s: %d, want %d", refused.method, refused.path, code, refused.code)
		}
	}
}

// HTTP admits the same roles as gRPC, and a client that asks for HTTP/2 gets gRPC.
func TestHTTPRoles(t *testing.T) {
	c := start(t, etcdapi.ProfileKubernetes)
	for name, want := range map[string]int{"client": 200, "admin": 200, "node-1": 403, "elector": 403} {
		for _, cl := range []*http.Client{c.httpClient(t, name), c.http2Client(t, name)} {
			if code, _ := c.ask(t, cl, http.MethodGet, "/version"); code != want {
				t.Errorf("%s: %d, want %d", name, code, want)
			}
		}
	}
	t.Run("no certificate", func(t *testing.T) {
		cfg := c.tls(t, "client")
		cfg.NextProtos = nil
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &tls.Certificate{}, nil }
		if resp, err := httpClient(t, cfg).Get("https://" + c.clientAddr() + "/version"); err == nil {
			resp.Body.Close()
			t.Errorf("answered: %s", resp.Status)
		}
	})
	t.Run("gRPC offers HTTP/1.1 as well", func(t *testing.T) {
		cfg := c.tls(t, "client")
		cfg.NextProtos = []string{"http/1.1", "h2"}
		_, err := pb.NewMaintenanceClient(dial(t, c.clientAddr(), cfg)).Status(t.Context(), &pb.StatusRequest{})
		wantCode(t, err, codes.OK)
	})
}

// Excess HTTP connections don't affect gRPC, and new ones are accepted once others close.
func TestHTTPConnectionsAreFew(t *testing.T) {
	c := start(t, etcdapi.ProfileKubernetes)
	cfg := c.tls(t, "client")
	cfg.NextProtos = nil
	const crowd, room = 200, 64
	var open []net.Conn
	ended := make(chan struct{}, crowd)
	for range crowd {
		conn, err := tls.Dial("tcp", c.clientAddr(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		open = append(open, conn)
		go func() {
			_, _ = io.Copy(io.Discard, conn)
			ended <- struct{}{}
		}()
	}
	for range crowd - room { // the connections beyond the limit
		<-ended
	}
	_, err := pb.NewMaintenanceClient(c.dial(t, "client")).Status(t.Context(), &pb.StatusRequest{})
	wantCode(t, err, codes.OK)
	for _, conn := range open {
		conn.Close()
	}
	for range room {
		<-ended
	}
	for range 1000 { // the server notices a closed connection only when it reads
		resp, err := c.httpClient(t, "client").Get("https://" + c.clientAddr() + "/version")
		if err == nil {
			resp.Body.Close()
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Error("no room is found again")
}

// With Auth on, a certificate that names no user gives access to /version and /health only.
func TestHTTPBeforeLogin(t *testing.T) {
	c := start(t, etcdapi.ProfileEtcd)
	cfg := c.asUser(t, "some-host")
	cfg.NextProtos = nil
	host := httpClient(t, cfg)
	want := func(want int) {
		t.Helper()
		for _, path := range []string{"/version", "/health"} {
			if code, _ := c.ask(t, host, http.MethodGet, path); code != want {
				t.Errorf("%s: %d, want %d", path, code, want)
			}
		}
	}
	want(http.StatusForbidden) // nobody can log in yet
	admin := c.dial(t, "admin")
	makeRoot(t, admin)
	_, err := pb.NewAuthClient(admin).AuthEnable(t.Context(), &pb.AuthEnableRequest{})
	must(t, err)
	want(http.StatusOK)
	gateway := gatewayClient{t, host, "https://" + c.clientAddr()}
	if code, got := gateway.do("/v3/kv/range", object{"key": b64("health")}); code != http.StatusForbidden {
		t.Errorf("a read: %d, %v", code, got)
	}
}

// A browser may hold a client's certificate, so the client port refuses web pages as the listeners do.
func TestWebPagesAtTheClientPort(t *testing.T) {
	c := start(t, etcdapi.ProfileEtcd)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+c.clientAddr()+"/v3/kv/put", strings.NewReader(`{"key":"YQ=="}`))
	must(t, err)
	req.Header.Set("Origin", "https://page.example")
	resp, err := c.httpClient(t, "client").Do(req)
	must(t, err)
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusForbidden {
		t.Errorf("got %s, want 403", resp.Status)
	}
}
