package identity

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/base/text"
)

// Files names the three PEM or DER files that a process uses for mutual TLS. The certificate file may contain
// intermediates as well as the leaf. The CA file may contain several CAs, for example during a rotation.
type Files struct {
	CA, Cert, Key string
}

// FileError describes a problem with a TLS file.
type FileError struct {
	Variable string // the setting that names the file, such as NETSY_TLS_CA
	File     string
	Err      error
}

func (e *FileError) Error() string { return e.Variable + ": " + e.Message() }
func (e *FileError) Unwrap() error { return e.Err }

// Message is like Error, but omits the name of the setting.
func (e *FileError) Message() string { return e.File + ": " + e.Err.Error() }

func (f Files) ca() file   { return file{"NETSY_TLS_CA", f.CA} }
func (f Files) cert() file { return file{"NETSY_TLS_CERT", f.Cert} }
func (f Files) key() file  { return file{"NETSY_TLS_KEY", f.Key} }

// material holds a consistent, parsed set of the certificate, key and CA files.
type material struct {
	pair      tls.Certificate
	pool      *x509.CertPool
	trustEnds time.Time // the latest expiry among the trusted CA certificates
	expiry    Expiry
	owner     Identity
}

// maxFileSize limits the size of a TLS file. It allows for several hundred CA certificates.
const maxFileSize = 1 << 20

func readFile(name string) ([]byte, error) {
	b, err := fsutil.ReadLimited(name, maxFileSize)
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, path.Err // the caller adds the file name
	}
	if len(b) > maxFileSize {
		return nil, fmt.Errorf("it has more than %d bytes, the limit for a TLS file", maxFileSize)
	}
	return text.Decode(b), err
}

// ReadPair reads a certificate chain and its key from two PEM or DER files.
func ReadPair(certFile, keyFile string) (tls.Certificate, error) {
	certs, err := ReadCertificates(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	b, err := readFile(keyFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s: %w", keyFile, err)
	}
	key, err := parseKey(b)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s: %w", keyFile, err)
	}
	pair, err := pairOf(certs, key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s: %w %s", keyFile, err, certFile)
	}
	return pair, nil
}

// parse validates the files together. The key must match the certificate, and the certificate must currently verify
// against the CA for every use that its role needs.
func (f Files) parse(caBytes, certBytes, keyBytes []byte, now time.Time) (*material, error) {
	m := &material{}
	var err error
	if m.pool, m.trustEnds, err = parsePool(caBytes); err != nil {
		return nil, f.ca().fault(err)
	}
	certs, err := parseCertificates(certBytes)
	if err != nil {
		return nil, f.cert().fault(err)
	}
	key, err := parseKey(keyBytes)
	if err != nil {
		return nil, f.key().fault(err)
	}
	if m.pair, err = pairOf(certs, key); err != nil {
		return nil, f.key().fault(fmt.Errorf("%w %s", err, f.Cert))
	}
	if m.owner, err = FromCertificate(m.pair.Leaf); err != nil {
		return nil, f.cert().fault(err)
	}
	if err := m.verifyOwn(now); err != nil {
		return nil, f.cert().fault(fmt.Errorf("others with the CA file %s would not accept it: %w", f.CA, err))
	}
	return m, nil
}

// verifyOwn verifies the certificate as peers will, and records its expiry.
func (m *material) verifyOwn(now time.Time) error {
	chain, err := parseChain(m.pair.Certificate)
	if err != nil {
		return err
	}
	if err := verifyChain(chain, m.pool, x509.ExtKeyUsageClientAuth, now); err != nil {
		return err
	}
	if m.expiry, err = expiryOf(chain, m.pool, now); err != nil {
		return err
	}
	if !m.owner.Role.Serves() {
		return nil
	}
	return verifyChain(chain, m.pool, x509.ExtKeyUsageServerAuth, now)
}

func parseChain(der [][]byte) ([]*x509.Certificate, error) {
	chain := make([]*x509.Certificate, 0, len(der))
	for _, b := range der {
		c, err := x509.ParseCertificate(b)
		if err != nil {
			return nil, err
		}
		chain = append(chain, c)
	}
	return chain, nil
}

// verifyChain verifies a chain (leaf first) for one use. It doesn't check host names, because callers check the
// identity instead.
func verifyChain(chain []*x509.Certificate, pool *x509.CertPool, use x509.ExtKeyUsage, now time.Time) error {
	if len(chain) == 0 {
		return errNoCertificate
	}
	_, err := verifiedPaths(chain, pool, use, now)
	if err != nil {
		// x509's error doesn't state whether the leaf or its CA has expired, or what to do.
		if e, otherwise := expiryOf(chain, pool, now); otherwise == nil {
			return cmp.Or(e.Check(now), err)
		}
	}
	return err
}

// verifiedPaths returns the certificate chains from the leaf to a CA in the pool that are valid at the given time.
func verifiedPaths(chain []*x509.Certificate, pool *x509.CertPool, use x509.ExtKeyUsage, at time.Time) ([][]*x509.Certificate, error) {
	inter := x509.NewCertPool()
	for _, c := range chain[1:] {
		inter.AddCert(c)
	}
	return chain[0].Verify(x509.VerifyOptions{
		Roots: pool, Intermediates: inter, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{use},
	})
}

// parsePool parses a CA bundle, and also returns its latest expiry. Unlike CertPool.AppendCertsFromPEM, it fails on
// unreadable entries, so that damage is reported immediately instead of as a missing CA later. It rejects certificates
// that aren't CAs, which would otherwise be trusted directly.
func parsePool(b []byte) (_ *x509.CertPool, ends time.Time, _ error) {
	certs, err := parseCertificates(b)
	if err != nil {
		return nil, ends, err
	}
	if bytes.Contains(b, []byte("PRIVATE KEY-----")) {
		return nil, ends, errors.New("it holds a private key, and this file is public: remove the key")
	}
	pool := x509.NewCertPool()
	for i, c := range certs {
		if !c.IsCA || !c.BasicConstraintsValid {
			return nil, ends, fmt.Errorf("certificate %d (%s) is not a CA", i+1, c.Subject)
		}
		pool.AddCert(c)
		if c.NotAfter.After(ends) {
			ends = c.NotAfter
		}
	}
	return pool, ends, nil
}
