package identity

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

// A running process notices that its certificate, and later its CA, has expired, and that it was renewed.
func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, ca := time.Now(), newTestCA(t, testCluster)
		pair := ca.mustIssue(t, RolePeer, "node-1")
		files := put(t, t.TempDir(), ca.CertPEM, pair.CertPEM, pair.KeyPEM)
		s := openSource(t, files)
		if e := s.Expiry(); e.Certificate.Sub(start) != 30*time.Minute || e.CA.Sub(start) != time.Hour || s.CheckExpiry() != nil {
			t.Errorf("%+v, %v", e, s.CheckExpiry())
		}
		says := func(want string) {
			t.Helper()
			_, atStart := Open(Options{Files: files})
			for _, err := range []error{s.CheckExpiry(), atStart, s.verifyServer([]*x509.Certificate{pair.Certificate}, ExpectAnyNode(testCluster))} {
				if text := fmt.Sprint(err); !strings.Contains(text, want) || !strings.Contains(text, "own-ca.md#") {
					t.Errorf("want %q: %v", want, err)
				}
			}
		}
		time.Sleep(31 * time.Minute)
		says("the certificate expired at 2000-01-01 00:30:00 UTC")

		pair = ca.forge(t, func(c *x509.Certificate) { c.NotAfter = start.Add(24 * time.Hour) }) // expires after its CA
		put(t, filepath.Dir(files.CA), ca.CertPEM, pair.CertPEM, pair.KeyPEM)
		if err := s.CheckExpiry(); err != nil {
			t.Errorf("renewed: %v", err)
		}
		time.Sleep(30 * time.Minute)
		says("the CA certificate expired at 2000-01-01 01:00:00 UTC")
	})
}

// If the CA file has several CAs, only the certificate's issuer matters.
func TestExpiryIsOfTheIssuer(t *testing.T) {
	ca := newTestCA(t, testCluster)
	next, err := NewCA(testCluster, 1000*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	for _, issuer := range []*CA{ca, next} {
		pair := issuer.mustIssue(t, RolePeer, "node-1")
		s := openSource(t, put(t, t.TempDir(), []byte(string(ca.CertPEM)+string(next.CertPEM)), pair.CertPEM, pair.KeyPEM))
		if got := s.Expiry().CA; !got.Equal(issuer.Certificate.NotAfter) {
			t.Errorf("%v, want %v", got, issuer.Certificate.NotAfter)
		}
	}
}

func TestServerExpiry(t *testing.T) {
	testutil.RealTime(t)
	ca := newTestCA(t, testCluster)
	admin := sourceOf(t, ca, ca.mustIssue(t, RoleAdmin, "alice"))
	for name, c := range map[string]struct {
		pair *KeyPair
		ok   bool
	}{
		"valid":        {ca.mustIssue(t, RolePeer, "node-1"), true},
		"expired":      {ca.forge(t, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }), true},
		"another node": {ca.mustIssue(t, RolePeer, "node-2"), false},
		"another CA":   {newTestCA(t, testCluster).mustIssue(t, RolePeer, "node-1"), false},
	} {
		cert, err := tls.X509KeyPair(c.pair.CertPEM, c.pair.KeyPEM)
		if err != nil {
			t.Fatal(err)
		}
		l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{cert}})
		if err != nil {
			t.Fatal(err)
		}
		served := make(chan struct{})
		go func() {
			defer close(served)
			if conn, err := l.Accept(); err == nil {
				_ = conn.(*tls.Conn).Handshake() // only the client side is under test
				conn.Close()
			}
		}()
		id, e, err := admin.ServerExpiry(t.Context(), l.Addr().String(), ExpectNode(testCluster, "node-1"))
		l.Close()
		<-served
		if (err == nil) != c.ok || c.ok && (id.Name != "node-1" || !e.Certificate.Equal(c.pair.Certificate.NotAfter)) {
			t.Errorf("%s: %v, %+v, %v", name, id, e, err)
		}
	}
}
