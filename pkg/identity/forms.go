package identity

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The errors for a file in any format but PEM and DER, or with other contents.
var (
	errNotCertificates = errors.New("it holds no certificate in PEM or DER: " +
		"name the right file, or convert this one with openssl pkcs12 or openssl pkcs7")
	errNotKey = errors.New("it holds no unencrypted private key (RSA, ECDSA or Ed25519) in PEM or DER: " +
		"name the right file, or convert this one with openssl pkey or openssl pkcs12")
)

// blocks returns the PEM blocks in b, or none if b isn't PEM. An empty file is an error. So is a damaged block,
// because pem.Decode would skip it and a CA would silently go missing.
func blocks(b []byte) (list []*pem.Block, _ error) {
	if len(bytes.TrimSpace(b)) == 0 {
		return nil, errors.New("the file is empty")
	}
	for block, rest := pem.Decode(b); block != nil; block, rest = pem.Decode(rest) {
		list = append(list, block)
	}
	if begun := bytes.Count(b, []byte("-----BEGIN ")); begun != len(list) {
		return nil, fmt.Errorf("%d of its %d PEM blocks are damaged or cut off: copy the file again", begun-len(list), begun)
	}
	return list, nil
}

// ReadCertificates returns the certificates in a PEM or DER file, and fails if there are none. Other contents of a PEM
// file, such as text or a key, are ignored.
func ReadCertificates(name string) ([]*x509.Certificate, error) {
	b, err := readFile(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	certs, err := parseCertificates(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return certs, nil
}

// parseCertificates is like ReadCertificates, but takes the file's contents.
func parseCertificates(b []byte) (certs []*x509.Certificate, _ error) {
	list, err := blocks(b)
	if err != nil {
		return nil, err
	}
	for _, block := range list {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", len(certs)+1, err)
		}
		certs = append(certs, c)
	}
	if len(list) == 0 {
		certs, err = x509.ParseCertificates(b)
	}
	if err != nil || len(certs) == 0 {
		return nil, errNotCertificates
	}
	return certs, nil
}

// parseKey returns the first private key in b, which may be PEM or DER.
func parseKey(b []byte) (crypto.Signer, error) {
	list, err := blocks(b)
	if err != nil {
		return nil, err
	}
	der := b
	if i := slices.IndexFunc(list, func(p *pem.Block) bool { return strings.HasSuffix(p.Type, "PRIVATE KEY") }); i >= 0 {
		der = list[i].Bytes
	}
	for _, parse := range []func([]byte) (any, error){
		x509.ParsePKCS8PrivateKey,
		func(b []byte) (any, error) { return x509.ParsePKCS1PrivateKey(b) },
		func(b []byte) (any, error) { return x509.ParseECPrivateKey(b) },
	} {
		key, err := parse(der)
		if signer, ok := key.(crypto.Signer); ok && err == nil {
			return signer, nil
		}
	}
	return nil, errNotKey
}

var errOtherKey = errors.New("it doesn't match the certificate")

// pairOf combines a key with its certificate chain, which may be in any order.
func pairOf(certs []*x509.Certificate, key crypto.Signer) (tls.Certificate, error) {
	public, _ := key.Public().(interface{ Equal(crypto.PublicKey) bool }) // all public keys in the standard library implement it
	i := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return public != nil && public.Equal(c.PublicKey) })
	if i < 0 {
		return tls.Certificate{}, errOtherKey
	}
	pair := tls.Certificate{PrivateKey: key, Leaf: certs[i]}
	for _, c := range inOrder(certs, i) {
		pair.Certificate = append(pair.Certificate, c.Raw)
	}
	return pair, nil
}

// inOrder sorts certs into a chain that starts at certs[i], with each certificate followed by its issuer, as TLS 1.2
// requires. Unrelated certificates come last.
func inOrder(certs []*x509.Certificate, i int) []*x509.Certificate {
	rest, chain := slices.Clone(certs), make([]*x509.Certificate, 0, len(certs))
	for i >= 0 {
		last := rest[i]
		chain, rest = append(chain, last), slices.Delete(rest, i, i+1)
		i = slices.IndexFunc(rest, func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, last.RawIssuer) })
	}
	return append(chain, rest...)
}
