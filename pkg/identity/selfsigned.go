package identity

import (
	"bytes"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Directory takes the place of a CA: it lists the certificates of a cluster's processes.
type Directory interface {
	// Admit checks that the directory lists cert's public key under id, and returns a context that is cancelled when
	// the entry is removed. It may block while the directory is read.
	Admit(id Identity, cert *x509.Certificate) (listed context.Context, err error)
}

// ErrNotListed is wrapped by the error with which a Directory rejects a certificate.
var ErrNotListed = errors.New("the certificate is not in the cluster's bucket")

// SelfSigned returns a Source with a self-signed certificate for id, whose key exists only in memory. It accepts the
// peers listed in dir, and closes their gRPC connections when they are removed. Peers accept it once the caller has
// added its Certificate to their directory. Only o.Logger and o.Metrics are used.
func SelfSigned(id Identity, validity time.Duration, dir Directory, o Options) (*Source, error) {
	if err := id.Validate(); err != nil {
		return nil, err
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	tmpl, err := template(id.Name, validity, time.Now())
	if err != nil {
		return nil, err
	}
	tmpl.Subject.OrganizationalUnit = []string{string(id.Role)}
	tmpl.URIs = []*url.URL{id.URL()}
	tmpl.KeyUsage = x509.KeyUsageDigitalSignature
	tmpl.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}
	pair, key, err := sign(tmpl, nil, nil)
	if err != nil {
		return nil, err
	}
	s := &Source{directory: dir, log: o.Logger, metrics: o.Metrics}
	s.own.set(selfSignedMaterial(id, pair.Certificate, key))
	s.metrics.loaded(s.own.loaded())
	return s, nil
}

func selfSignedMaterial(id Identity, cert *x509.Certificate, key crypto.Signer) *material {
	return &material{
		pair:  tls.Certificate{Certificate: [][]byte{cert.Raw}, Leaf: cert, PrivateKey: key},
		owner: id, trustEnds: cert.NotAfter, expiry: Expiry{Certificate: cert.NotAfter, CA: cert.NotAfter},
	}
}

// IsSelfSigned reports whether the Source trusts a Directory rather than a CA.
func (s *Source) IsSelfSigned() bool { return s.directory != nil }

// Certificate returns the certificate that this process presents.
func (s *Source) Certificate() *x509.Certificate { return s.current().pair.Leaf }

// Renew reissues a self-signed certificate to expire after the given duration from now. The key and open connections
// are unaffected.
func (s *Source) Renew(validity time.Duration) error {
	if !s.IsSelfSigned() {
		return errors.New("identity: only its CA can renew a certificate")
	}
	old := s.own.loaded()
	tmpl, key := *old.pair.Leaf, old.pair.PrivateKey.(crypto.Signer)
	tmpl.SerialNumber, tmpl.NotAfter = nil, time.Now().Add(validity) // x509 makes a new serial number
	der, err := x509.CreateCertificate(rand.Reader, &tmpl, &tmpl, key.Public(), key)
	if err != nil {
		return fmt.Errorf("identity: signing: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return fmt.Errorf("identity: reading back the certificate: %w", err)
	}
	s.own.set(selfSignedMaterial(old.owner, cert, key))
	return nil
}

// admit checks a peer's certificate against the directory. Local checks come first, to avoid needless reads.
func (s *Source) admit(chain []*x509.Certificate) (listed context.Context, err error) {
	if len(chain) == 0 {
		return nil, errNoCertificate
	}
	cert := chain[0]
	if !bytes.Equal(cert.RawIssuer, cert.RawSubject) {
		return nil, fmt.Errorf("this cluster has no CA, and trusts only the certificates in its bucket: %w", x509.UnknownAuthorityError{Cert: cert})
	}
	id, err := FromCertificate(cert)
	if err != nil {
		return nil, err
	}
	if err := (Expect{ClusterID: s.Identity().ClusterID, Roles: Roles()}).Check(id); err != nil {
		return nil, err
	}
	return s.directory.Admit(id, cert)
}

// requireListed configures a server to verify clients against the directory instead of a CA.
func (s *Source) requireListed(c *tls.Config) {
	c.ClientAuth, c.ClientCAs = tls.RequireAnyClientCert, nil
	c.VerifyConnection = func(st tls.ConnectionState) error {
		_, err := s.admit(st.PeerCertificates)
		return err
	}
}

// revocable wraps a connection so that s.bind can close it when the peer is removed from the directory. It returns c
// unchanged if s is nil or uses a CA.
func (s *Source) revocable(c net.Conn) net.Conn {
	if s == nil || !s.IsSelfSigned() {
		return c
	}
	r := &revocableConn{Conn: c}
	r.open, r.closed = context.WithCancel(context.Background())
	return r
}

// bind is called after a successful handshake on a connection returned by s.revocable. It arranges for the connection
// to be closed when the peer is removed from the directory. It also sets state.VerifiedChains, which crypto/tls does
// only when verifying against a CA.
func (s *Source) bind(c net.Conn, state *tls.ConnectionState) error {
	r, ok := c.(*revocableConn)
	if !ok {
		return nil
	}
	listed, err := s.admit(state.PeerCertificates)
	if err != nil {
		return errors.Join(err, r.Close())
	}
	state.VerifiedChains = [][]*x509.Certificate{state.PeerCertificates[:1]}
	stop := context.AfterFunc(listed, func() { r.Close() })
	context.AfterFunc(r.open, func() { stop() })
	return nil
}

type revocableConn struct {
	net.Conn
	open   context.Context // cancelled by Close
	closed context.CancelFunc
}

func (c *revocableConn) Close() error {
	c.closed()
	return c.Conn.Close()
}
