package identity

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

// issuing returns the options of a listener that issues its own certificates with ca.
func issuing(t *testing.T, ca *CA) ListenerTLSOptions {
	t.Helper()
	dir := t.TempDir()
	o := ListenerTLSOptions{CAFile: filepath.Join(dir, "ca.crt"), CAKeyFile: filepath.Join(dir, "ca.key"), CommonNames: true}
	testutil.Must(t, ca.WriteFiles(o.CAFile, o.CAKeyFile, false))
	return o
}

// dialling returns the configuration of ca's client joe, which has dialled host.
func dialling(t *testing.T, ca *CA, host string) *tls.Config {
	t.Helper()
	joe := ca.mustIssue(t, RoleClient, "joe")
	pair, err := tls.X509KeyPair(joe.CertPEM, joe.KeyPEM)
	testutil.Must(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(ca.Certificate)
	return &tls.Config{RootCAs: roots, ServerName: host, Certificates: []tls.Certificate{pair}}
}

// arrivedAt is a connection of which only the server's address is known.
type arrivedAt struct {
	net.Conn
	local net.Addr
}

func (c arrivedAt) LocalAddr() net.Addr { return c.local }

func certificateFor(t *testing.T, l *ListenerTLS, serverName string, local net.Addr) *tls.Certificate {
	t.Helper()
	pair, err := l.config().GetCertificate(&tls.ClientHelloInfo{ServerName: serverName, Conn: arrivedAt{local: local}})
	testutil.Must(t, err)
	return pair
}

func TestIssuedCertificateNamesWhatWasDialled(t *testing.T) {
	ca := newTestCA(t, testCluster)
	o := issuing(t, ca)
	o.Hosts = []string{"advertised.example.com", "192.0.2.9"}
	l, err := OpenListenerTLS(o)
	testutil.Must(t, err)
	tcp := func(ip string) net.Addr { return &net.TCPAddr{IP: net.ParseIP(ip), Port: 2379} }
	for _, c := range []struct {
		dialled, serverName string
		local               net.Addr
		valid               bool
	}{
		{"balancer.example.com", "balancer.example.com", tcp("10.0.0.1"), true},
		{"Node_1", "Node_1", tcp("10.0.0.1"), true},
		{"10.0.0.1", "", tcp("::ffff:10.0.0.1"), true},
		{"2001:db8::1", "", tcp("2001:db8::1"), true},
		{"198.51.100.7", "198.51.100.7", tcp("10.0.0.1"), true}, // some clients send an address as the server name
		{"192.0.2.9", "", tcp("10.0.0.1"), true},
		{"127.0.0.1", "", tcp("172.17.0.2"), true},
		{"localhost", "", &net.UnixAddr{Name: "/run/netsy.sock"}, true},
		{"198.51.100.7", "", tcp("10.0.0.1"), false},
		{"balancer.example.com", "other.example.com", tcp("10.0.0.1"), false},
	} {
		leaf := certificateFor(t, l, c.serverName, c.local).Leaf
		_, err := leaf.Verify(x509.VerifyOptions{Roots: dialling(t, ca, "").RootCAs, DNSName: c.dialled})
		if (err == nil) != c.valid {
			t.Errorf("%+v: verification returned %v", c, err)
		}
		testutil.Equal(t, "the certificate's expiry", leaf.NotAfter, ca.Certificate.NotAfter)
	}
	own, cas := l.NotAfter()
	testutil.Equal(t, "the reported expiries", [2]int64{own, cas}, [2]int64{ca.Certificate.NotAfter.Unix(), ca.Certificate.NotAfter.Unix()})
}

func TestIssuedCertificatesKeepTheirSide(t *testing.T) {
	ca := newTestCA(t, testCluster)
	o := issuing(t, ca)
	s := listenWith(t, Listener{}, &o)
	client := dialling(t, ca, "balancer.example.com")
	s.expect(t, client, "guest:joe")

	l, err := OpenListenerTLS(o)
	testutil.Must(t, err)
	client.Certificates = []tls.Certificate{*certificateFor(t, l, "joe", nil)}
	s.expect(t, client, "")

	joe := ca.mustIssue(t, RoleClient, "localhost").Certificate
	if _, err := joe.Verify(x509.VerifyOptions{Roots: client.RootCAs, DNSName: "localhost"}); err == nil {
		t.Error("a client's certificate passes for a server's")
	}
}

func TestCertificateFileWinsOverTheCAKey(t *testing.T) {
	o := issuing(t, newTestCA(t, testCluster))
	server := testutil.ForeignCA(t, "other").Issue(t, "server")
	o.CertFile, o.KeyFile = server.CertFile, server.KeyFile
	l, err := OpenListenerTLS(o)
	testutil.Must(t, err)
	testutil.Equal(t, "the certificate", certificateFor(t, l, "a.example.com", nil).Leaf.Subject.CommonName, "server")
}

func TestIssuerFollowsARotation(t *testing.T) {
	first, second := newTestCA(t, testCluster), newTestCA(t, "second")
	o := issuing(t, first)
	l, err := OpenListenerTLS(o)
	testutil.Must(t, err)
	for _, step := range []struct {
		what, file string
		content    []byte
		signer     *CA
		refused    bool
	}{
		{"the new key too early", o.CAKeyFile, second.KeyPEM, first, true},
		{"the old key again", o.CAKeyFile, first.KeyPEM, first, false},
		{"both CAs", o.CAFile, slices.Concat(second.CertPEM, first.CertPEM), first, false},
		{"the new key", o.CAKeyFile, second.KeyPEM, second, false},
		{"only the new CA", o.CAFile, second.CertPEM, second, false},
	} {
		testutil.Must(t, os.WriteFile(step.file, step.content, 0o600))
		pair := certificateFor(t, l, "a", nil)
		if err := pair.Leaf.CheckSignatureFrom(step.signer.Certificate); err != nil || len(pair.Certificate) != 1 {
			t.Errorf("with %s: want one certificate from %s, got %d: %v", step.what, step.signer.ClusterID, len(pair.Certificate), err)
		}
		if err := l.RefusedReload(); (err != nil) != step.refused {
			t.Errorf("with %s: the reload returned %v", step.what, err)
		}
	}
}

func TestIntermediateIssuerSendsItsChain(t *testing.T) {
	root := testutil.ForeignCA(t, "root")
	ca := root.Intermediate(t, "clients")
	o := ListenerTLSOptions{CAFile: ca.CertFile, CAKeyFile: ca.KeyFile}
	listenWith(t, Listener{}, &o).expect(t, root.ClientTLS(t, ca.Issue(t, "joe")), "guest:")
}

func TestIssuerIsRefused(t *testing.T) {
	root := testutil.ForeignCA(t, "root")
	filesOf := func(c *testutil.Cert) ListenerTLSOptions {
		return ListenerTLSOptions{CAFile: c.CertFile, CAKeyFile: c.KeyFile}
	}
	changed := func(change func(*x509.Certificate)) ListenerTLSOptions {
		return filesOf(root.Intermediate(t, "ca", change))
	}
	withKey := func(name string) ListenerTLSOptions {
		return ListenerTLSOptions{CAFile: root.CertFile, CAKeyFile: name}
	}
	for _, c := range []struct {
		variable, says string
		o              ListenerTLSOptions
	}{
		{"NETSY_CA_KEY_FILE", "the key of no certificate in", withKey(issuing(t, newTestCA(t, testCluster)).CAKeyFile)},
		{"NETSY_CA_KEY_FILE", "no such file", withKey("/nowhere")},
		{"NETSY_CA_KEY_FILE", "no unencrypted private key", withKey(root.CertFile)},
		{"NETSY_TRUSTED_CA_FILE", "not a CA", filesOf(root.Issue(t, "leaf"))},
		{"NETSY_TRUSTED_CA_FILE", "the CA certificate expired", changed(func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })},
		{"NETSY_TRUSTED_CA_FILE", "--cert-file", changed(func(c *x509.Certificate) { c.PermittedDNSDomains = []string{"example.com"} })},
		{"NETSY_TRUSTED_CA_FILE", "--cert-file", changed(func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth} })},
	} {
		_, err := OpenListenerTLS(c.o)
		if fault, ok := errors.AsType[*FileError](err); !ok || fault.Variable != c.variable || !strings.Contains(err.Error(), c.says) {
			t.Errorf("got %v, want a fault of %s that says %q", err, c.variable, c.says)
		}
	}
}
