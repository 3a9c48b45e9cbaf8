package identity

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/netsy-io/netsy/pkg/base/logevent"
)

// ListenerTLSOptions mirrors etcd's settings for client TLS. The certificates need no Netsy identity, and may come from
// any CA.
type ListenerTLSOptions struct {
	// CertFile and KeyFile hold the server's certificate and key. If they are empty, the server makes its own
	// certificates, which name Hosts. It signs them with CAKeyFile, the key of a CA in CAFile, or else with their own key.
	CertFile, KeyFile string
	CAKeyFile         string
	Hosts             []string

	// CAFile, if given, makes every client present a certificate that one of its CAs has issued.
	CAFile string
	// CRLFile, if given, lists the client certificates that are revoked.
	CRLFile string
	// AllowedHosts, if given, admits only client certificates that are valid for one of these host names.
	AllowedHosts []string
	// CommonNames makes the common name of a client's certificate its user name in etcd's Auth.
	CommonNames bool

	Ciphers    Ciphers
	MaxVersion uint16 // 0 means the latest

	Logger  hclog.Logger // nil disables logging
	Metrics *Metrics     // nil disables metrics
}

// Ciphers restricts the TLS versions and cipher suites that clients may use. The zero value allows TLS 1.2 and later,
// with Go's default suites.
type Ciphers struct {
	MinVersion uint16
	Suites     []uint16 // for TLS 1.2 only; TLS 1.3 suites aren't configurable
}

func (c Ciphers) restrict(config *tls.Config) {
	config.MinVersion, config.CipherSuites = max(config.MinVersion, c.MinVersion, tls.VersionTLS12), c.Suites
}

// ListenerTLS holds the certificate, CAs and revocation list for client listeners. Like a Source, it rereads its files
// on each handshake, and keeps the last good contents of a file that becomes unusable. It reloads the three separately,
// so that an error in one doesn't block updates to the others.
type ListenerTLS struct {
	o       ListenerTLSOptions
	own     reloadable[certificateSource]
	cas     reloadable[*x509.CertPool]
	revoked reloadable[revocations]

	pairEnds, casEnd atomic.Int64 // expiry of the certificate and of the CAs, in Unix seconds
}

// A certificateSource returns the server's certificate for one handshake.
type certificateSource func(*tls.ClientHelloInfo) (*tls.Certificate, error)

func always(pair tls.Certificate) certificateSource {
	return func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &pair, nil }
}

// OpenListenerTLS loads the files. It reports a problem with any of them as a *FileError.
func OpenListenerTLS(o ListenerTLSOptions) (*ListenerTLS, error) {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	t := &ListenerTLS{o: o}
	err := t.openOwn()
	if err == nil && o.CAFile != "" {
		err = openListenerFiles(&t.cas, o.Logger, o.Metrics, t.parseClientCAs, o.caFile())
	}
	if err == nil && o.CRLFile != "" {
		err = openListenerFiles(&t.revoked, o.Logger, o.Metrics, parseRevoked, file{"NETSY_CLIENT_CRL_FILE", o.CRLFile})
	}
	if err != nil {
		return nil, err
	}
	return t, nil
}

func (o ListenerTLSOptions) caFile() file { return file{"NETSY_TRUSTED_CA_FILE", o.CAFile} }

// openOwn opens the source of the server's certificates.
func (t *ListenerTLS) openOwn() error {
	o := t.o
	switch {
	case o.CertFile != "":
		return openListenerFiles(&t.own, o.Logger, o.Metrics, t.parsePair, file{"NETSY_CERT_FILE", o.CertFile}, file{"NETSY_KEY_FILE", o.KeyFile})
	case o.CAKeyFile != "":
		return openListenerFiles(&t.own, o.Logger, o.Metrics, t.parseIssuer, file{"NETSY_CA_KEY_FILE", o.CAKeyFile}, o.caFile())
	}
	pair, err := selfSignedFor(o.Hosts)
	t.own.set(always(pair))
	return err
}

// CheckHost returns an error if clients that connect to host will refuse the certificate of CertFile.
func (t *ListenerTLS) CheckHost(host string) error {
	if t.o.CertFile == "" {
		return nil
	}
	pair, _ := t.own.current()(nil) // a file's certificate depends on no handshake
	return pair.Leaf.VerifyHostname(host)
}

// NotAfter returns the expiry of the current certificate and the latest expiry among the client CAs, in Unix seconds.
// Each is 0 if its file isn't configured. NotAfter does no disk I/O.
func (t *ListenerTLS) NotAfter() (certificate, ca int64) { return t.pairEnds.Load(), t.casEnd.Load() }

// RefusedReload returns why the files were unusable when they were last read, or nil. It does no disk I/O.
func (t *ListenerTLS) RefusedReload() error {
	return cmp.Or(t.own.refusal(), t.cas.refusal(), t.revoked.refusal())
}

// Watch checks the files periodically until ctx is done, so that problems are reported before a client connects.
func (t *ListenerTLS) Watch(ctx context.Context, every time.Duration) {
	reloadEvery(ctx, every, func() { t.config() })
}

// config returns the configuration for a new handshake. Session tickets are disabled, because a resumed session would
// skip verification against the current CAs.
func (t *ListenerTLS) config() *tls.Config {
	c := &tls.Config{
		GetCertificate: t.own.current(), MaxVersion: t.o.MaxVersion,
		NextProtos: sharedProtocols, SessionTicketsDisabled: true,
	}
	t.o.Ciphers.restrict(c)
	if t.o.CAFile != "" {
		revoked := t.revoked.current()
		c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, t.cas.current()
		c.VerifyConnection = func(state tls.ConnectionState) error {
			return checkClient(state.VerifiedChains, revoked, t.o.AllowedHosts)
		}
	}
	return c
}

// checkClient applies the revocation list and the allowed host names to the verified chains of a client's certificate.
func checkClient(chains [][]*x509.Certificate, revoked revocations, allowedHosts []string) error {
	if len(chains) == 0 {
		return errNotVerified
	}
	if err := checkRevoked(chains, revoked.listsSerial); err != nil {
		return err
	}
	leaf := chains[0][0]
	validFor := func(host string) bool { return leaf.VerifyHostname(host) == nil }
	if len(allowedHosts) > 0 && !slices.ContainsFunc(allowedHosts, validFor) {
		return distrustf("the certificate of %q has none of the names of --client-cert-allowed-hostname: issue one for %s",
			leaf.Subject, strings.Join(allowedHosts, " or "))
	}
	return nil
}

func (t *ListenerTLS) parsePair(files []file, content [][]byte) (certificateSource, error) {
	certFile, keyFile := files[0], files[1]
	certs, err := parseCertificates(content[0])
	if err != nil {
		return nil, certFile.fault(err)
	}
	key, err := parseKey(content[1])
	if err != nil {
		return nil, keyFile.fault(err)
	}
	pair, err := pairOf(certs, key)
	if err != nil {
		return nil, keyFile.fault(fmt.Errorf("%w %s", err, certFile.name))
	}
	if end := pair.Leaf.NotAfter; time.Now().After(end) {
		return nil, certFile.fault(fmt.Errorf("the %w at %s UTC: issue a new one and replace the files",
			ErrExpired, end.UTC().Format(time.DateTime)))
	}
	t.noteExpiry(certFile, pair.Leaf)
	return always(pair), nil
}

func (t *ListenerTLS) parseIssuer(files []file, content [][]byte) (certificateSource, error) {
	keyFile, caFile := files[0], files[1]
	key, err := parseKey(content[0])
	if err != nil {
		return nil, keyFile.fault(err)
	}
	certs, err := parseCertificates(content[1])
	if err != nil {
		return nil, caFile.fault(err)
	}
	i, err := newIssuer(certs, key, t.o.Hosts)
	switch {
	case errors.Is(err, errOtherKey):
		return nil, keyFile.fault(fmt.Errorf("it is the key of no certificate in %s: copy both files from the same CA", caFile.name))
	case err != nil:
		return nil, caFile.fault(err)
	}
	t.noteExpiry(caFile, i.ca)
	return i.forClient, nil
}

// noteExpiry publishes when the server's certificate expires, which is when c does.
func (t *ListenerTLS) noteExpiry(f file, c *x509.Certificate) {
	t.o.Metrics.listenerNotAfter.WithLabelValues(f.name).Set(float64(c.NotAfter.Unix()))
	t.pairEnds.Store(c.NotAfter.Unix())
}

// parseClientCAs accepts any certificate, as etcd does. A certificate that isn't a CA is trusted directly.
func (t *ListenerTLS) parseClientCAs(files []file, content [][]byte) (*x509.CertPool, error) {
	certs, err := parseCertificates(content[0])
	if err != nil {
		return nil, files[0].fault(err)
	}
	pool := x509.NewCertPool()
	for _, c := range certs {
		pool.AddCert(c)
	}
	last := slices.MaxFunc(certs, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
	t.casEnd.Store(last.NotAfter.Unix())
	return pool, nil
}

// selfSignedValidity is the validity of a generated server certificate. It is longer than any process runs, and each
// start generates a new certificate.
const selfSignedValidity = 10 * 365 * 24 * time.Hour

func selfSignedFor(hosts []string) (tls.Certificate, error) {
	tmpl, err := template("netsy", selfSignedValidity, time.Now())
	if err != nil {
		return tls.Certificate{}, err
	}
	serveHosts(tmpl, append(slices.Clone(hosts), "localhost"))
	pair, key, err := sign(tmpl, nil, nil)
	if err != nil {
		return tls.Certificate{}, err
	}
	return pairOf([]*x509.Certificate{pair.Certificate}, key)
}

// listenerReloads is the reloadObserver of a file of the client listeners.
type listenerReloads struct {
	name     string
	log      hclog.Logger
	unusable prometheus.Gauge
}

// openListenerFiles opens r, and reports its reloads under the name of its first file.
func openListenerFiles[T any](r *reloadable[T], log hclog.Logger, m *Metrics, parse func([]file, [][]byte) (T, error), files ...file) error {
	name := files[0].name
	observer := listenerReloads{name, log, m.listenerBroken.WithLabelValues(name)}
	observer.unusable.Set(0)
	return r.open(observer, parse, files...)
}

func (l listenerReloads) adopted() {
	l.unusable.Set(0)
	l.log.Info("new TLS files are in use", "event", logevent.TLSReloaded, "file", l.name)
}

func (l listenerReloads) refused(err error) {
	l.unusable.Set(1)
	l.log.Error("new TLS files can't be used; the last good ones are still in use", "event", logevent.TLSReloadRefused, "error", err)
}

func (l listenerReloads) recovered() {
	l.unusable.Set(0)
	l.log.Info("the TLS files on disk match the ones in use again", "event", logevent.TLSReloadRecovered)
}
