package identity

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Expiry holds the expiry times of a certificate and its issuers.
type Expiry struct {
	Certificate time.Time
	CA          time.Time // the earliest expiry among the certificate's CA and intermediates
}

// ErrExpired is wrapped by the errors about a certificate, or a CA, that has expired.
var ErrExpired = errors.New("certificate expired")

// Check returns an error if the certificate or its CA has expired by the given time. The error explains how to fix the
// problem.
func (e Expiry) Check(now time.Time) error {
	const layout = time.DateTime + " UTC"
	switch {
	case now.After(e.CA):
		return fmt.Errorf("the CA %w at %s: make a new CA, and new certificates from it (docs/secure/own-ca.md#an-expired-certificate)",
			ErrExpired, e.CA.UTC().Format(layout))
	case now.After(e.Certificate):
		return fmt.Errorf("the %w at %s: issue a new one and replace the files, without a restart (docs/secure/own-ca.md#an-expired-certificate)",
			ErrExpired, e.Certificate.UTC().Format(layout))
	}
	return nil
}

// CheckExpiry returns an error if the process's certificate or its CA has expired. Existing connections keep working in
// that case, but new ones fail.
func (s *Source) CheckExpiry() error {
	if s.own.loaded().expiry.Check(time.Now()) == nil {
		return nil
	}
	return s.Expiry().Check(time.Now()) // the files may have been renewed since Watch last checked
}

// Expiry returns the expiry of the process's own certificate.
func (s *Source) Expiry() Expiry { return s.current().expiry }

// ServerExpiry returns the identity and the expiry of the certificate that the server at address presents, even if it
// has expired. It sends the server no request.
func (s *Source) ServerExpiry(ctx context.Context, address string, want Expect) (id Identity, expiry Expiry, err error) {
	config := s.ClientTLS(want)
	config.VerifyConnection = func(st tls.ConnectionState) (err error) {
		if !s.IsSelfSigned() {
			expiry, err = expiryOf(st.PeerCertificates, s.current().pool, time.Now())
		} else if _, err = s.admit(st.PeerCertificates); err == nil {
			expiry = Expiry{Certificate: st.PeerCertificates[0].NotAfter, CA: st.PeerCertificates[0].NotAfter}
		}
		if err != nil {
			return err
		}
		if id, err = FromCertificate(st.PeerCertificates[0]); err != nil {
			return err
		}
		return want.Check(id)
	}
	conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address)
	if err != nil {
		return Identity{}, Expiry{}, fmt.Errorf("identity: the certificate of %s: %w", address, err)
	}
	_ = conn.Close() // the error is harmless, because no request was sent
	return id, expiry, nil
}

// expiryOf returns the expiry of a chain (leaf first) issued by a CA in pool. If several CAs verify it, for example
// after a CA was renewed with the same key, the one that expires last is used.
func expiryOf(chain []*x509.Certificate, pool *x509.CertPool, now time.Time) (e Expiry, err error) {
	if len(chain) == 0 {
		return e, errNoCertificate
	}
	leaf := chain[0]
	// x509 finds only paths that are valid at a given time, so finding an expired path requires a time in the past.
	for _, at := range []time.Time{now, leaf.NotAfter, leaf.NotBefore} {
		var paths [][]*x509.Certificate
		if paths, err = verifiedPaths(chain, pool, x509.ExtKeyUsageAny, at); err != nil {
			continue
		}
		e.Certificate = leaf.NotAfter
		for _, path := range paths {
			issuers := path[min(1, len(path)-1):] // if the certificate is itself the CA, it is its own issuer
			first := slices.MinFunc(issuers, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
			if first.NotAfter.After(e.CA) {
				e.CA = first.NotAfter
			}
		}
		return e, nil
	}
	return e, err
}

var errNoCertificate = errors.New("no certificate was presented")
