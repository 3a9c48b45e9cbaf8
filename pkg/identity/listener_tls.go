package identity

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/internal/base/logevent"
)

// ListenerTLSOptions are etcd's settings for TLS towards clients. The certificates need no Netsy identity, and any CA
// may have issued them.
type ListenerTLSOptions struct {
	// CertFile and KeyFile are the server's. Without them the server makes a self-signed certificate for SelfSigned, a
	// list of host names and IP addresses.
	CertFile, KeyFile string
	SelfSigned        []string

	// CAFile, if given, makes every client present a certificate that one of its CAs has issued.
	CAFile string
	// CRLFile, if given, lists the client certificates that are revoked.
	CRLFile string
	// AllowedHosts, if given, admits only client certificates that are valid for one of these host names.
	AllowedHosts []string
	// CommonNames makes the common name of a client's certificate its user name in etcd's Auth.
	CommonNames bool

	Ciphers    Ciphers
	MaxVersion uint16 // 0: the latest

	Logger  hclog.Logger // nil: silent
	Metrics *Metrics     // nil: unregistered
}

// Ciphers restricts the TLS that clients may speak. The zero value allows TLS 1.2 and later, with Go's cipher suites.
type Ciphers struct {
	MinVersion uint16
	Suites     []uint16 // of TLS 1.2; those of TLS 1.3 can't be chosen
}

func (c Ciphers) restrict(config *tls.Config) {
	config.MinVersion, config.CipherSuites = max(config.MinVersion, c.MinVersion, tls.VersionTLS12), c.Suites
}

// ListenerTLS holds the certificate, the CAs and the revocation list of client listeners. Like a Source, it looks at
// its files for each handshake, and keeps the last good content of a file that can't be used.
type ListenerTLS struct {
	o       ListenerTLSOptions
	pair    followed[tls.Certificate]
	cas     followed[*x509.CertPool]
	revoked followed[map[string]bool] // by serial number

	pairEnds, casEnd atomic.Int64 // Unix seconds
}

// OpenListenerTLS loads the files. Anything wrong with one of them is a *FileError.
func OpenListenerTLS(o ListenerTLSOptions) (*ListenerTLS, error) {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	t := &ListenerTLS{o: o}
	var err error
	if o.CertFile == "" {
		t.pair.value, err = selfSignedFor(o.SelfSigned)
	} else {
		err = t.pair.open(&t.o, t.parsePair, file{"NETSY_CERT_FILE", o.CertFile}, file{"NETSY_KEY_FILE", o.KeyFile})
	}
	if err == nil && o.CAFile != "" {
		err = t.cas.open(&t.o, t.parseClientCAs, file{"NETSY_TRUSTED_CA_FILE", o.CAFile})
	}
	if err == nil && o.CRLFile != "" {
		err = t.revoked.open(&t.o, parseRevoked, file{"NETSY_CLIENT_CRL_FILE", o.CRLFile})
	}
	if err != nil {
		return nil, err
	}
	return t, nil
}

// CheckHost returns an error if clients that connect to host will refuse the certificate.
func (t *ListenerTLS) CheckHost(host string) error { return t.pair.current().Leaf.VerifyHostname(host) }

// NotAfter returns when the certificate in use and the last of the clients' CAs expire, in Unix seconds, or 0 where no
// file is named. It never waits for a disk.
func (t *ListenerTLS) NotAfter() (certificate, ca int64) { return t.pairEnds.Load(), t.casEnd.Load() }

// Watch looks at the files at each interval until ctx ends, so that a fault is reported before a client connects.
func (t *ListenerTLS) Watch(ctx context.Context, every time.Duration) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			t.config()
		}
	}
}

// config returns the configuration for a handshake that begins now. It has no session tickets, because a resumed
// session would skip the CAs that count now.
func (t *ListenerTLS) config() *tls.Config {
	c := &tls.Config{
		Certificates: []tls.Certificate{t.pair.current()}, MaxVersion: t.o.MaxVersion,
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
func checkClient(chains [][]*x509.Certificate, revoked map[string]bool, allowedHosts []string) error {
	if len(chains) == 0 {
		return errNotVerified
	}
	for _, chain := range chains {
		for _, c := range chain[:max(1, len(chain)-1)] { // a list doesn't revoke the CA that signed it
			if revoked[c.SerialNumber.String()] {
				return fmt.Errorf("the certificate of %q (serial %x) is revoked by --client-crl-file: issue a new one", c.Subject, c.SerialNumber)
			}
		}
	}
	leaf := chains[0][0]
	validFor := func(host string) bool { return leaf.VerifyHostname(host) == nil }
	if len(allowedHosts) > 0 && !slices.ContainsFunc(allowedHosts, validFor) {
		return fmt.Errorf("the certificate of %q has none of the names of --client-cert-allowed-hostname: issue one for %s",
			leaf.Subject, strings.Join(allowedHosts, " or "))
	}
	return nil
}

func (t *ListenerTLS) parsePair(files []file, content [][]byte) (tls.Certificate, error) {
	certFile, keyFile := files[0], files[1]
	certs, err := parseCertificates(certFile.name, content[0])
	if err != nil {
		return tls.Certificate{}, certFile.fault(err)
	}
	key, err := parseKey(keyFile.name, content[1])
	if err != nil {
		return tls.Certificate{}, keyFile.fault(err)
	}
	pair, err := pairOf(certs, key)
	if err != nil {
		return tls.Certificate{}, keyFile.fault(fmt.Errorf("%w than %s", err, certFile.name))
	}
	if end := pair.Leaf.NotAfter; time.Now().After(end) {
		return tls.Certificate{}, certFile.fault(fmt.Errorf("the %s at %s UTC: issue a new one and replace the files",
			expired, end.UTC().Format(time.DateTime)))
	}
	t.o.Metrics.listenerNotAfter.WithLabelValues(certFile.name).Set(float64(pair.Leaf.NotAfter.Unix()))
	t.pairEnds.Store(pair.Leaf.NotAfter.Unix())
	return pair, nil
}

// parseClientCAs accepts every certificate, as etcd does: one that is no CA is trusted as itself.
func (t *ListenerTLS) parseClientCAs(files []file, content [][]byte) (*x509.CertPool, error) {
	certs, err := parseCertificates(files[0].name, content[0])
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

// parseRevoked returns the serial numbers in a revocation list in DER, or in any number of them in PEM. Like etcd, it
// checks neither signature nor age: the operator has named the file, and a list can only keep clients out.
func parseRevoked(files []file, content [][]byte) (map[string]bool, error) {
	list, err := blocks(content[0])
	if err != nil {
		return nil, files[0].fault(err)
	}
	var lists [][]byte
	for _, block := range list {
		lists = append(lists, block.Bytes)
	}
	if len(lists) == 0 {
		lists = content
	}
	revoked := map[string]bool{}
	for _, der := range lists {
		crl, err := x509.ParseRevocationList(der)
		if err != nil {
			return nil, files[0].fault(fmt.Errorf("it is no revocation list of version 2 (PEM or DER): %w", err))
		}
		for _, entry := range crl.RevokedCertificateEntries {
			revoked[entry.SerialNumber.String()] = true
		}
	}
	return revoked, nil
}

// selfSignedValidity outlasts any process. Each start makes a new certificate.
const selfSignedValidity = 10 * 365 * 24 * time.Hour

func selfSignedFor(hosts []string) (tls.Certificate, error) {
	tmpl, err := template("netsy", selfSignedValidity, time.Now())
	if err != nil {
		return tls.Certificate{}, err
	}
	tmpl.KeyUsage, tmpl.ExtKeyUsage = x509.KeyUsageDigitalSignature, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			tmpl.IPAddresses = append(tmpl.IPAddresses, ip)
		} else {
			tmpl.DNSNames = append(tmpl.DNSNames, host)
		}
	}
	pair, key, err := sign(tmpl, nil, nil)
	if err != nil {
		return tls.Certificate{}, err
	}
	return pairOf([]*x509.Certificate{pair.Certificate}, key)
}

// file is a file's name, and the variable of the setting that names it.
type file struct{ variable, name string }

func (f file) fault(err error) error { return &FileError{f.variable, f.name, err} }

// followed is a value that is read from files, and read again when they change. Certificate, CAs and revocation list
// are followed separately, so that a fault in one of them doesn't hold back a change of another.
type followed[T any] struct {
	o     *ListenerTLSOptions
	files []file // none: the value never changes
	parse func([]file, [][]byte) (T, error)

	mu      sync.Mutex
	value   T
	content [][]byte // that value was made of
	fault   string   // why the files can't be used now; empty if they can
}

func (f *followed[T]) open(o *ListenerTLSOptions, parse func([]file, [][]byte) (T, error), files ...file) error {
	f.o, f.parse, f.files = o, parse, files
	_, err := f.load()
	o.Metrics.listenerBroken.WithLabelValues(files[0].name).Set(0)
	return err
}

// current returns the value of the files as they are now, or else the last good one. It logs each fault once.
func (f *followed[T]) current() T {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.files) == 0 {
		return f.value
	}
	name, log := f.files[0].name, f.o.Logger
	changed, err := f.load()
	switch {
	case err != nil && err.Error() != f.fault:
		log.Error("new TLS files can't be used; the last good ones are", "event", logevent.TLSReloadRefused, "error", err)
	case changed:
		log.Info("new TLS files are in use", "event", logevent.TLSReloaded, "file", name)
	case err == nil && f.fault != "":
		log.Info("the TLS files are again those in use", "event", logevent.TLSReloadRecovered)
	}
	f.fault = ""
	broken := 0.0
	if err != nil {
		f.fault, broken = err.Error(), 1
	}
	f.o.Metrics.listenerBroken.WithLabelValues(name).Set(broken)
	return f.value
}

func (f *followed[T]) load() (changed bool, err error) {
	content := make([][]byte, len(f.files))
	for i, file := range f.files {
		if content[i], err = readFile(file.name); err != nil {
			return false, file.fault(err)
		}
	}
	if slices.EqualFunc(content, f.content, bytes.Equal) {
		return false, nil
	}
	value, err := f.parse(f.files, content)
	if err != nil {
		return false, err
	}
	f.value, f.content = value, content
	return true, nil
}
