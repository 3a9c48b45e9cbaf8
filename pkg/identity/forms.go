package identity

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Certificates and keys come in many formats. Unambiguous formats are accepted. For the others, the error names the
// format and gives a command to convert it.

// blocks returns the PEM blocks in b, or none if b isn't PEM. A damaged block is an error, because pem.Decode would
// skip it and a CA would silently go missing.
func blocks(b []byte) (list []*pem.Block, _ error) {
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
	certs, err := parseCertificates(name, b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return certs, nil
}

// parseCertificates is like ReadCertificates, but takes the file's contents. name is used in errors.
func parseCertificates(name string, b []byte) (certs []*x509.Certificate, _ error) {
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
	if len(list) == 0 && len(b) > 0 {
		if certs, err = x509.ParseCertificates(b); err != nil {
			certs = nil
		}
	}
	if len(certs) > 0 {
		return certs, nil
	}
	return nil, notCertificates(name, b, list)
}

func notCertificates(name string, b []byte, list []*pem.Block) error {
	switch {
	case len(bytes.TrimSpace(b)) == 0:
		return errors.New("the file is empty")
	case isPKCS12(b):
		return fmt.Errorf("this is PKCS#12 (PFX); take the certificates out with: openssl pkcs12 -in %s -nokeys -out %s", name, withEnding(name, ".crt"))
	case isPKCS7(b):
		return fmt.Errorf("this is PKCS#7; take the certificates out with: openssl pkcs7 -inform DER -in %s -print_certs -out %s", name, withEnding(name, ".crt"))
	case len(list) > 0 && list[0].Type == "PKCS7":
		return fmt.Errorf("this is PKCS#7; take the certificates out with: openssl pkcs7 -in %s -print_certs -out %s", name, withEnding(name, ".crt"))
	case len(list) > 0:
		return fmt.Errorf("it holds no certificate, but a %s", strings.ToLower(list[0].Type))
	}
	return errors.New("it holds no certificate (PEM or DER)")
}

// parseKey returns the first private key in b, which may be PEM or DER.
func parseKey(name string, b []byte) (crypto.Signer, error) {
	list, err := blocks(b)
	if err != nil {
		return nil, err
	}
	der := b
	if len(list) > 0 {
		i := slices.IndexFunc(list, func(p *pem.Block) bool { return strings.HasSuffix(p.Type, "PRIVATE KEY") })
		if i < 0 {
			return nil, fmt.Errorf("it holds no private key, but a %s", strings.ToLower(list[0].Type))
		}
		// The Proc-Type header marks the legacy encrypted format, written by OpenSSL before version 3.
		der = list[i].Bytes
		if list[i].Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(list[i].Headers["Proc-Type"], "ENCRYPTED") {
			return nil, fmt.Errorf("the key is encrypted, and a server can't be asked for its password; write it without one: openssl pkey -in %s -out %s",
				name, withEnding(name, ".plain.key"))
		}
	}
	for _, parse := range []func([]byte) (any, error){
		x509.ParsePKCS8PrivateKey,
		func(b []byte) (any, error) { return x509.ParsePKCS1PrivateKey(b) },
		func(b []byte) (any, error) { return x509.ParseECPrivateKey(b) },
	} {
		key, parseErr := parse(der)
		if signer, ok := key.(crypto.Signer); ok && parseErr == nil {
			return signer, nil
		}
		err = errors.Join(err, parseErr)
	}
	switch {
	case len(bytes.TrimSpace(b)) == 0:
		return nil, errors.New("the file is empty")
	case isPKCS12(b):
		return nil, fmt.Errorf("this is PKCS#12 (PFX); take the key out with: openssl pkcs12 -in %s -nocerts -nodes -out %s", name, withEnding(name, ".key"))
	case isEncryptedDER(b):
		return nil, fmt.Errorf("the key is encrypted, and a server can't be asked for its password; write it without one: openssl pkey -inform DER -in %s -out %s",
			name, withEnding(name, ".plain.key"))
	case len(list) == 0:
		return nil, errors.New("it holds no private key (PEM or DER)")
	}
	return nil, fmt.Errorf("the private key can't be read: %w", err)
}

// pairOf combines a key with its certificate chain, which may be in any order.
func pairOf(certs []*x509.Certificate, key crypto.Signer) (tls.Certificate, error) {
	public, _ := key.Public().(interface{ Equal(crypto.PublicKey) bool }) // all public keys in the standard library implement it
	i := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return public != nil && public.Equal(c.PublicKey) })
	if i < 0 {
		return tls.Certificate{}, errors.New("it doesn't match the certificate")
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

// withEnding replaces a file name's extension, to name the output file of a suggested command. The result always
// differs from the input.
func withEnding(name, ending string) string {
	base := name
	for _, old := range []string{".pfx", ".p12", ".p7b", ".p7c", ".pem", ".der", ".cer", ".crt", ".key"} {
		base = strings.TrimSuffix(base, old)
	}
	if base+ending == name {
		return base + ".new" + ending
	}
	return base + ending
}

// The following functions recognise the outer structures defined in RFCs 7292, 5652 and 5208.
func isPKCS12(b []byte) bool {
	var pfx struct {
		Version int
		Safe    asn1.RawValue
		MAC     asn1.RawValue `asn1:"optional"`
	}
	_, err := asn1.Unmarshal(b, &pfx)
	return err == nil && pfx.Version == 3
}

func isPKCS7(b []byte) bool {
	var content struct {
		Type asn1.ObjectIdentifier
		Data asn1.RawValue `asn1:"optional"`
	}
	_, err := asn1.Unmarshal(b, &content)
	return err == nil && content.Type.Equal(asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 2})
}

func isEncryptedDER(b []byte) bool {
	var key struct {
		Algorithm struct {
			ID         asn1.ObjectIdentifier
			Parameters asn1.RawValue `asn1:"optional"`
		}
		Data []byte
	}
	_, err := asn1.Unmarshal(b, &key)
	return err == nil
}
