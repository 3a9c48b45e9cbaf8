package identity

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

// sharedLog is a log that a test reads while a server writes it.
type sharedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *sharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *sharedLog) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

// await waits for a line: a client may learn of its refusal before the server has logged it.
func (l *sharedLog) await(t *testing.T, text string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); l.count(text) == 0; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the log never says %q", text)
		}
	}
}

// openListener is a running Listener. It answers each request with the role and the name of its caller.
type openListener struct {
	addr string
	log  sharedLog
}

func callerIn(ctx context.Context) string {
	id, _ := FromContext(ctx)
	return string(id.Role) + ":" + id.Name
}

func listenWith(t *testing.T, l Listener, o *ListenerTLSOptions) *openListener {
	t.Helper()
	testutil.RealTime(t)
	s := &openListener{}
	l.Logger = hclog.New(&hclog.LoggerOptions{Output: &s.log})
	if o != nil {
		var err error
		o.Logger = l.Logger
		if l.TLS, err = OpenListenerTLS(*o); err != nil {
			t.Fatal(err)
		}
	}
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.addr = socket.Addr().String()
	opts, web := l.Server()
	server := grpc.NewServer(append(opts, grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		return status.Error(codes.NotFound, callerIn(stream.Context()))
	}))...)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(socket) })
	serving.Go(func() {
		_ = web.Serve(t.Context(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, callerIn(r.Context())) }))
	})
	t.Cleanup(func() {
		server.Stop()
		serving.Wait()
	})
	return s
}

// ask returns the response or error for each of gRPC, HTTP/1.1 and HTTP/2. A nil config means plain text.
func (s *openListener) ask(t *testing.T, config *tls.Config) []string {
	t.Helper()
	creds, scheme := insecure.NewCredentials(), "http://"
	if config != nil {
		creds, scheme = credentials.NewTLS(config), "https://"
	}
	conn, err := Dial(s.addr, creds)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, err = grpc_health_v1.NewHealthClient(conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
	answers := []string{status.Convert(err).Message()}
	for _, second := range []bool{false, true} {
		transport := &http.Transport{TLSClientConfig: config.Clone(), Protocols: new(http.Protocols), DisableKeepAlives: true}
		transport.Protocols.SetHTTP1(!second)
		transport.Protocols.SetHTTP2(second)
		transport.Protocols.SetUnencryptedHTTP2(second)
		resp, err := (&http.Client{Transport: transport}).Get(scheme + s.addr)
		if err != nil {
			answers = append(answers, "failed: "+err.Error())
			continue
		}
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		transport.CloseIdleConnections()
		answers = append(answers, string(body))
	}
	return answers
}

// expect checks that every protocol identifies the caller as want, or rejects the caller if want is empty.
func (s *openListener) expect(t *testing.T, config *tls.Config, want string) {
	t.Helper()
	for i, got := range s.ask(t, config) {
		if want != "" && got != want || want == "" && strings.HasPrefix(got, string(RoleGuest)) {
			t.Errorf("protocol %d: got %q, want %q", i, got, want)
		}
	}
}

func TestWhoGetsInAndAsWhom(t *testing.T) {
	ca := testutil.ForeignCA(t, "etcd-ca")
	server, joe := ca.Issue(t, "server"), ca.Issue(t, "joe")
	stranger := testutil.ForeignCA(t, "other-ca").Issue(t, "joe")
	expiredCert := ca.Issue(t, "joe", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })
	admin := ca.Issue(t, "alice", uris(t, "netsy://"+testCluster+"/admin/alice"))
	elsewhere := ca.Issue(t, "joe", func(c *x509.Certificate) { c.DNSNames = []string{"example.com"} })
	tls12 := ca.ClientTLS(t, nil)
	tls12.MaxVersion, tls12.CipherSuites = tls.VersionTLS12, []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}
	tls13 := ca.ClientTLS(t, nil)
	tls13.MinVersion = tls.VersionTLS13
	byName := ListenerTLSOptions{CAFile: ca.CertFile, CommonNames: true}
	byHost := ListenerTLSOptions{CAFile: ca.CertFile, AllowedHosts: []string{"a.example.org", "localhost"}}
	suite := func(id uint16) ListenerTLSOptions { return ListenerTLSOptions{Ciphers: Ciphers{Suites: []uint16{id}}} }

	for name, c := range map[string]struct {
		options    ListenerTLSOptions
		client     *tls.Config
		want, logs string
	}{
		"no certificate is asked for":  {client: ca.ClientTLS(t, joe), want: "guest:"},
		"common names don't count":     {options: ListenerTLSOptions{CAFile: ca.CertFile}, client: ca.ClientTLS(t, joe), want: "guest:"},
		"common names count":           {options: byName, client: ca.ClientTLS(t, joe), want: "guest:joe"},
		"a Netsy role doesn't count":   {options: byName, client: ca.ClientTLS(t, admin), want: "guest:alice"},
		"no certificate":               {options: byName, client: ca.ClientTLS(t, nil), logs: "--cert and --key"},
		"another CA":                   {options: byName, client: ca.ClientTLS(t, stranger), logs: "from a CA that this port trusts"},
		"an expired certificate":       {options: byName, client: ca.ClientTLS(t, expiredCert), logs: "expired"},
		"an allowed host":              {options: byHost, client: ca.ClientTLS(t, joe), want: "guest:"},
		"another host":                 {options: byHost, client: ca.ClientTLS(t, elsewhere), logs: "--client-cert-allowed-hostname"},
		"the client lacks the CA":      {client: &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}, logs: "--cacert"},
		"TLS 1.2":                      {options: suite(tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256), client: tls12, want: "guest:"},
		"TLS 1.2 with another suite":   {options: suite(tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384), client: tls12, logs: "no cipher suite"},
		"TLS 1.2 is below the minimum": {options: ListenerTLSOptions{Ciphers: Ciphers{MinVersion: tls.VersionTLS13}}, client: tls12, logs: "versions"},
		"TLS 1.3 is above the maximum": {options: ListenerTLSOptions{MaxVersion: tls.VersionTLS12}, client: tls13, logs: "versions"},
	} {
		t.Run(name, func(t *testing.T) {
			c.options.CertFile, c.options.KeyFile = server.CertFile, server.KeyFile
			s := listenWith(t, Listener{}, &c.options)
			s.expect(t, c.client, c.want)
			s.log.await(t, c.logs)
		})
	}
}

func TestCiphersOnTheClientPort(t *testing.T) {
	testutil.RealTime(t)
	ca := newTestCA(t, testCluster)
	src := sourceOf(t, ca, ca.mustIssue(t, RolePeer, "node-1"))
	tls12 := &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12, Certificates: []tls.Certificate{src.current().pair}}
	for least, admitted := range map[uint16]bool{0: true, tls.VersionTLS13: false} {
		creds, _, err := src.SharedPort(Ciphers{MinVersion: least}, ClientPort, Policy{}, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		socket, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		server := grpc.NewServer(creds)
		var serving sync.WaitGroup
		serving.Go(func() { _ = server.Serve(socket) })
		if err := call(t, socket.Addr().String(), credentials.NewTLS(tls12)); (status.Code(err) == codes.Unimplemented) != admitted {
			t.Errorf("TLS 1.2 where %x is the minimum: %v", least, err)
		}
		server.Stop()
		serving.Wait()
	}
}

func TestPlainAndSelfSignedOnOnePort(t *testing.T) {
	s := listenWith(t, Listener{Plain: true}, &ListenerTLSOptions{Hosts: []string{"localhost", "127.0.0.1"}})
	s.expect(t, nil, "guest:")
	s.expect(t, &tls.Config{InsecureSkipVerify: true}, "guest:")
}

func TestOneProtocolOnly(t *testing.T) {
	got := listenWith(t, Listener{Plain: true, NoGRPC: "go away"}, nil).ask(t, nil)
	if got[0] != "netsy: go away" || got[1] != "guest:" || got[2] != "guest:" {
		t.Errorf("without gRPC: %q", got)
	}
	got = listenWith(t, Listener{Plain: true, NoHTTP: "go away"}, nil).ask(t, nil)
	if got[0] != "guest:" || !strings.Contains(got[1], "go away") || !strings.Contains(got[2], "go away") {
		t.Errorf("without HTTP: %q", got)
	}
}

func TestWrongScheme(t *testing.T) {
	secure := listenWith(t, Listener{}, &ListenerTLSOptions{})
	for i, got := range secure.ask(t, nil) {
		if !strings.Contains(got, "this port needs TLS: use https://") {
			t.Errorf("plain text by protocol %d: %q", i, got)
		}
	}
	secure.log.await(t, "this port needs TLS")

	// A client that knows both kinds of URL must find this one unavailable, so that it uses the others.
	mixed := listenWith(t, Listener{BothSchemes: true}, &ListenerTLSOptions{})
	if err := call(t, mixed.addr, insecure.NewCredentials()); status.Code(err) != codes.Unavailable {
		t.Errorf("with a plain listener: %v", err)
	}
	mixed.log.await(t, "this port needs TLS")

	plain := listenWith(t, Listener{Plain: true}, nil)
	if got := plain.ask(t, &tls.Config{InsecureSkipVerify: true})[1]; !strings.Contains(got, "server gave HTTP response to HTTPS client") {
		t.Errorf("TLS: %q", got)
	}
	plain.log.await(t, "this port doesn't use TLS: use http://")
}

// TestManyHTTPConnections checks that, unlike the client port, a listener has no low limit on connections that haven't
// sent a complete request.
func TestManyHTTPConnections(t *testing.T) {
	s := listenWith(t, Listener{Plain: true}, nil)
	var conns []net.Conn
	for range 2 * httpConnections {
		conn, err := net.Dial("tcp", s.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprint(conn, "GET / HTTP/1.0\r\n")
		conns = append(conns, conn)
	}
	for i, conn := range conns {
		fmt.Fprint(conn, "\r\n")
		if answer, err := io.ReadAll(conn); !strings.HasSuffix(string(answer), "guest:") {
			t.Fatalf("connection %d: %q, %v", i, answer, err)
		}
	}
}

func TestListenerFollowsItsFiles(t *testing.T) {
	write := func(name string, content []byte) {
		t.Helper()
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	asPEM := func(kind string, der []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}) }
	ca, next := testutil.ForeignCA(t, "first"), testutil.ForeignCA(t, "second")
	server, joe, ann, bob := ca.Issue(t, "server"), ca.Issue(t, "joe"), ca.Issue(t, "ann"), next.Issue(t, "bob")
	crl := filepath.Join(t.TempDir(), "crl")
	write(crl, ca.Revoke(t))
	s := listenWith(t, Listener{}, &ListenerTLSOptions{
		CertFile: server.CertFile, KeyFile: server.KeyFile, CAFile: ca.CertFile, CRLFile: crl, CommonNames: true,
	})
	s.expect(t, ca.ClientTLS(t, joe), "guest:joe")

	// An unusable certificate is ignored, and doesn't prevent the revocation list from being reloaded.
	write(server.CertFile, []byte("half"))
	write(crl, asPEM("X509 CRL", ca.Revoke(t, joe)))
	s.expect(t, ca.ClientTLS(t, ann), "guest:ann")
	s.expect(t, ca.ClientTLS(t, joe), "")
	s.log.await(t, "is revoked by --client-crl-file")
	if n := s.log.count("tls_reload_refused"); n != 1 {
		t.Errorf("the fault was logged %d times", n)
	}
	write(crl, []byte("half"))
	s.expect(t, ca.ClientTLS(t, joe), "")

	write(server.CertFile, asPEM("CERTIFICATE", next.Issue(t, "server").Raw))
	write(ca.CertFile, asPEM("CERTIFICATE", next.Raw))
	s.expect(t, next.ClientTLS(t, bob), "guest:bob")
	s.expect(t, next.ClientTLS(t, ann), "")
}

func TestListenerFilesAreRefused(t *testing.T) {
	ca := testutil.ForeignCA(t, "etcd-ca")
	good := ca.Issue(t, "server")
	old := ca.Issue(t, "server", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })
	for variable, o := range map[string]ListenerTLSOptions{
		"NETSY_CERT_FILE":       {CertFile: old.CertFile, KeyFile: old.KeyFile},
		"NETSY_KEY_FILE":        {CertFile: good.CertFile, KeyFile: good.CertFile},
		"NETSY_TRUSTED_CA_FILE": {CAFile: good.KeyFile},
		"NETSY_CLIENT_CRL_FILE": {CAFile: ca.CertFile, CRLFile: ca.CertFile},
	} {
		_, err := OpenListenerTLS(o)
		if file := new(FileError); !errors.As(err, &file) || file.Variable != variable {
			t.Errorf("%s: %v", variable, err)
		}
	}
}

func TestLoadBalancersChecksAreNoRefusals(t *testing.T) {
	ca := testutil.ForeignCA(t, "etcd-ca")
	server := ca.Issue(t, "server")
	for _, version := range []uint16{tls.VersionTLS10, tls.VersionTLS12, tls.VersionTLS13} {
		s := listenWith(t, Listener{}, &ListenerTLSOptions{CertFile: server.CertFile, KeyFile: server.KeyFile, CAFile: ca.CertFile})
		for want, protocols := range map[string][]string{"load balancer's check": nil, "refused because": {"h2"}} {
			config := ca.ClientTLS(t, nil)
			config.MinVersion, config.MaxVersion = version, version
			config.NextProtos = protocols
			if conn, err := tls.Dial("tcp", s.addr, config); err == nil {
				defer conn.Close()
			}
			s.log.await(t, want)
		}
		if got := s.log.count("refused because"); got != 1 {
			t.Errorf("%s: %d refusals, want only the client's", tls.VersionName(version), got)
		}
	}
}

func TestGRPCAfterHTTPNamesTheCause(t *testing.T) {
	s := listenWith(t, Listener{Plain: true}, nil)
	proxy := &http.Transport{Protocols: new(http.Protocols)}
	proxy.Protocols.SetUnencryptedHTTP2(true)
	defer proxy.CloseIdleConnections()
	var message string
	for _, kind := range []string{"application/json", "application/grpc"} {
		resp, err := (&http.Client{Transport: proxy}).Post("http://"+s.addr+"/a/b", kind, nil)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		message = resp.Header.Get("Grpc-Message")
	}
	if !strings.Contains(message, "separate backends") {
		t.Errorf("got %q, want the proxy's setting", message)
	}
}
