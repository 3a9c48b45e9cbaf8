package testutil

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

// This file makes certificates for tests as kubeadm and cfssl do: with RSA keys in PKCS #1, and without any
// Netsy identity.

// Cert is a certificate with its files.
type Cert struct {
	*x509.Certificate
	CertFile, KeyFile string
}

// key is that of all certificates, because making an RSA key takes long.
var key = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 2048) })

// ForeignCA makes a CA with the given common name, as ca.crt and ca.key in a directory of its own.
func ForeignCA(t testing.TB, name string) *Cert {
	t.Helper()
	return sign(t, "ca", authority(name), nil)
}

// Intermediate makes a CA that ca has signed. changes may alter its certificate first.
func (ca *Cert) Intermediate(t testing.TB, name string, changes ...func(*x509.Certificate)) *Cert {
	t.Helper()
	return sign(t, "ca", authority(name), ca, changes...)
}

func authority(name string) *x509.Certificate {
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign | x509.KeyUsageDigitalSignature,
		NotAfter: time.Now().AddDate(10, 0, 0),
	}
}

// Issue makes a certificate with the given common name for clients and for servers on localhost. changes may alter it first.
func (ca *Cert) Issue(t testing.TB, name string, changes ...func(*x509.Certificate)) *Cert {
	t.Helper()
	return sign(t, "leaf", &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().AddDate(1, 0, 0),
		DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}, ca, changes...)
}

// Revoke returns a revocation list in DER.
func (ca *Cert) Revoke(t testing.TB, certs ...*Cert) []byte {
	t.Helper()
	list := &x509.RevocationList{Number: ca.SerialNumber, ThisUpdate: time.Now(), NextUpdate: time.Now().Add(time.Hour)}
	for _, c := range certs {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries,
			x509.RevocationListEntry{SerialNumber: c.SerialNumber, RevocationTime: time.Now()})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, ca.Certificate, privateKey(t))
	must(t, err)
	return der
}

// ClientTLS returns the configuration of a client that trusts ca for localhost, and presents cert unless it is nil.
func (ca *Cert) ClientTLS(t testing.TB, cert *Cert) *tls.Config {
	t.Helper()
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	config.RootCAs.AddCert(ca.Certificate)
	if cert != nil { // it is sent also to a server that asks for another CA's
		pair := &tls.Certificate{Certificate: [][]byte{cert.Raw}, PrivateKey: privateKey(t)}
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair, nil }
	}
	return config
}

func sign(t testing.TB, base string, template *x509.Certificate, ca *Cert, changes ...func(*x509.Certificate)) *Cert {
	t.Helper()
	template.NotBefore = time.Now().Add(-time.Hour)
	for _, change := range changes {
		change(template)
	}
	parent, key := template, privateKey(t)
	if ca != nil {
		parent = ca.Certificate
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), key)
	must(t, err)
	dir := t.TempDir()
	c := &Cert{CertFile: filepath.Join(dir, base+".crt"), KeyFile: filepath.Join(dir, base+".key")}
	c.Certificate, err = x509.ParseCertificate(der)
	must(t, err)
	must(t, os.WriteFile(c.CertFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	must(t, os.WriteFile(c.KeyFile, pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}), 0o600))
	return c
}

func privateKey(t testing.TB) *rsa.PrivateKey {
	t.Helper()
	k, err := key()
	must(t, err)
	return k
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
