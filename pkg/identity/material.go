package identity

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/netsy-io/netsy/internal/base/text"
)

// Files names the three files a process proves its identity with, PEM or DER. The
// certificate file may hold intermediates beside the leaf; the CA file may hold
// several CAs, as it does while one replaces another.
type Files struct {
	CA, Cert, Key string
}

// FileError is what is wrong with one of the files.
type FileError struct {
	Variable string // the setting that names it: NETSY_TLS_CA, NETSY_TLS_CERT or NETSY_TLS_KEY
	File     string
	Err      error
}

func (e *FileError) Error() string { return e.Variable + ": " + e.Message() }
func (e *FileError) Unwrap() error { return e.Err }

// Message is the error for those who have named the setting already.
func (e *FileError) Message() string { return e.File + ": " + e.Err.Error() }

func (f Files) caError(err error) error   { return &FileError{"NETSY_TLS_CA", f.CA, err} }
func (f Files) certError(err error) error { return &FileError{"NETSY_TLS_CERT", f.Cert, err} }
func (f Files) keyError(err error) error  { return &FileError{"NETSY_TLS_KEY", f.Key, err} }

// material is one consistent state of the three files.
type material struct {
	raw       rawFiles
	pair      tls.Certificate
	pool      *x509.CertPool
	trustEnds time.Time // when the last certificate of pool expires
	expiry    Expiry
	owner     Identity
}

type rawFiles struct{ ca, cert, key []byte }

func (r rawFiles) equal(o rawFiles) bool {
	return bytes.Equal(r.ca, o.ca) && bytes.Equal(r.cert, o.cert) && bytes.Equal(r.key, o.key)
}

// maxFileSize bounds what is read of a file: some hundred CA certificates.
const maxFileSize = 1 << 20

func (f Files) read() (r rawFiles, err error) {
	if r.ca, err = readFile(f.CA); err != nil {
		return r, f.caError(err)
	}
	if r.cert, err = readFile(f.Cert); err != nil {
		return r, f.certError(err)
	}
	if r.key, err = readFile(f.Key); err != nil {
		return r, f.keyError(err)
	}
	return r, nil
}

func readFile(name string) ([]byte, error) {
	b, err := os.ReadFile(name)
	var path *fs.PathError
	if errors.As(err, &path) {
		return nil, path.Err // who reports it names the file
	}
	if len(b) > maxFileSize {
		return nil, fmt.Errorf("it has %d bytes, more than the %d a certificate file may have", len(b), maxFileSize)
	}
	return text.Decode(b), err
}

// ReadPair returns the certificate of a file, with its chain, and its key of another: PEM or DER.
func ReadPair(certFile, keyFile string) (tls.Certificate, error) {
	certs, err := ReadCertificates(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	b, err := readFile(keyFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s: %w", keyFile, err)
	}
	key, err := parseKey(keyFile, b)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s: %w", keyFile, err)
	}
	pair, err := pairOf(certs, key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s: %w than %s", keyFile, err, certFile)
	}
	return pair, nil
}

// parse checks the files against each other: the key must fit the certificate,
// and the certificate must be valid now, by the CA, for all that its role does.
func (f Files) parse(raw rawFiles, now time.Time) (*material, error) {
	m := &material{raw: raw}
	var err error
	if m.pool, m.trustEnds, err = parsePool(f.CA, raw.ca); err != nil {
		return nil, f.caError(err)
	}
	certs, err := parseCertificates(f.Cert, raw.cert)
	if err != nil {
		return nil, f.certError(err)
	}
	key, err := parseKey(f.Key, raw.key)
	if err != nil {
		return nil, f.keyError(err)
	}
	if m.pair, err = pairOf(certs, key); err != nil {
		return nil, f.keyError(fmt.Errorf("%w than %s", err, f.Cert))
	}
	if m.owner, err = FromCertificate(m.pair.Leaf); err != nil {
		return nil, f.certError(err)
	}
	if err := m.verifyOwn(now); err != nil {
		return nil, f.certError(fmt.Errorf("others with the CA file %s would not accept it: %w", f.CA, err))
	}
	return m, nil
}

// verifyOwn checks the certificate as others will, and notes its expiry.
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

// verifyChain verifies a leaf (first, intermediates after it) for one use. Host
// names play no part: the identity takes their place.
func verifyChain(chain []*x509.Certificate, pool *x509.CertPool, use x509.ExtKeyUsage, now time.Time) error {
	if len(chain) == 0 {
		return errNoCertificate
	}
	_, err := verifiedPaths(chain, pool, use, now)
	if err != nil {
		// x509's own text doesn't say whether the leaf or its CA has expired, nor what to do.
		if e, otherwise := expiryOf(chain, pool, now); otherwise == nil {
			return cmp.Or(e.Check(now), err)
		}
	}
	return err
}

// verifiedPaths returns the paths from a leaf to a CA of pool that are valid at the given time.
func verifiedPaths(chain []*x509.Certificate, pool *x509.CertPool, use x509.ExtKeyUsage, at time.Time) ([][]*x509.Certificate, error) {
	inter := x509.NewCertPool()
	for _, c := range chain[1:] {
		inter.AddCert(c)
	}
	return chain[0].Verify(x509.VerifyOptions{
		Roots: pool, Intermediates: inter, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{use},
	})
}

// parsePool is strict where CertPool.AppendCertsFromPEM skips what it can't
// read, so that a damaged bundle is reported rather than found to lack a CA later.
// A certificate that is no CA would be trusted as itself, and is refused. ends is when the last one expires.
func parsePool(name string, b []byte) (_ *x509.CertPool, ends time.Time, _ error) {
	certs, err := parseCertificates(name, b)
	if err != nil {
		return nil, ends, err
	}
	if bytes.Contains(b, []byte("PRIVATE KEY-----")) {
		return nil, ends, errors.New("it holds a private key, and everybody gets this file: remove the key")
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
