package identity

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math"
	"net"
	"net/url"
	"slices"
	"time"
)

// backdate is how far in the past a new certificate's validity starts, so that machines whose clocks are behind accept
// it immediately.
const backdate = 5 * time.Minute

// KeyPair is a certificate with its key, as PEM (PKCS #8 for the key).
type KeyPair struct {
	Certificate *x509.Certificate
	CertPEM     []byte
	KeyPEM      []byte
}

// CA issues certificates for one cluster.
type CA struct {
	ClusterID string // may be empty for an external CA; must be set to issue anything but user certificates
	KeyPair
	key crypto.Signer
}

// NewCA creates a certificate authority with an ECDSA P-256 key. It can sign only leaf certificates.
func NewCA(clusterID string, validity time.Duration) (*CA, error) {
	if err := ValidateName(clusterID); err != nil {
		return nil, fmt.Errorf("identity: cluster id %w", err)
	}
	tmpl, err := template(clusterID+" CA", validity, time.Now())
	if err != nil {
		return nil, err
	}
	tmpl.Subject.OrganizationalUnit = []string{clusterID}
	tmpl.IsCA, tmpl.MaxPathLenZero = true, true
	tmpl.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	pair, key, err := sign(tmpl, nil, nil)
	if err != nil {
		return nil, err
	}
	return &CA{ClusterID: clusterID, KeyPair: *pair, key: key}, nil
}

// ReadCA loads a CA created by NewCA or by another tool, such as kubeadm or cfssl. ClusterID is set from the subject's
// organizational unit, if that is a valid name.
func ReadCA(certFile, keyFile string) (*CA, error) {
	certPEM, err := readFile(certFile)
	if err != nil {
		return nil, fmt.Errorf("identity: CA %s: %w", certFile, err)
	}
	keyPEM, err := readFile(keyFile)
	if err != nil {
		return nil, fmt.Errorf("identity: CA's key %s: %w", keyFile, err)
	}
	certs, err := parseCertificates(certPEM)
	if err != nil {
		return nil, fmt.Errorf("identity: CA %s: %w", certFile, err)
	}
	key, err := parseKey(keyPEM)
	if err != nil {
		return nil, fmt.Errorf("identity: CA's key %s: %w", keyFile, err)
	}
	pair, err := pairOf(certs, key)
	if err != nil {
		return nil, fmt.Errorf("identity: CA's key %s: %w %s", keyFile, err, certFile)
	}
	if err := checkCA(pair.Leaf, time.Now()); err != nil {
		return nil, fmt.Errorf("identity: %s: %w", certFile, err)
	}
	ca := &CA{KeyPair: KeyPair{Certificate: pair.Leaf, CertPEM: certPEM, KeyPEM: keyPEM}, key: key}
	if ou := pair.Leaf.Subject.OrganizationalUnit; len(ou) == 1 && ValidateName(ou[0]) == nil {
		ca.ClusterID = ou[0]
	}
	return ca, nil
}

// checkCA returns an error unless c is a CA that can still issue certificates.
func checkCA(c *x509.Certificate, now time.Time) error {
	switch {
	case !c.IsCA:
		return fmt.Errorf("%s is not a CA certificate", c.Subject)
	case now.After(c.NotAfter):
		return fmt.Errorf("the CA %w at %s UTC: make a new CA, and new certificates from it",
			ErrExpired, c.NotAfter.UTC().Format(time.DateTime))
	}
	return nil
}

// IssueRequest describes a certificate to issue. DNS and IPs are the addresses at which ordinary etcd clients reach a
// node. Netsy's own processes verify only the identity.
type IssueRequest struct {
	Role     Role
	Name     string
	DNS      []string
	IPs      []net.IP
	Validity time.Duration // or AsLongAsCA
}

// AsLongAsCA is the Validity of a certificate that expires together with its CA.
const AsLongAsCA time.Duration = math.MaxInt64

// Issue creates a certificate with a new key. It is valid for client authentication, and also for server authentication
// if the role serves. Issue fails if the certificate would outlive the CA.
func (ca *CA) Issue(r IssueRequest) (*KeyPair, error) {
	id := Identity{ClusterID: ca.ClusterID, Role: r.Role, Name: r.Name}
	if r.Role == RoleUser {
		if err := validateUser(r.Name); err != nil {
			return nil, fmt.Errorf("identity: a user's name %w", err)
		}
	} else if err := id.Validate(); err != nil {
		return nil, err
	}
	tmpl, err := template(r.Name, r.Validity, time.Now())
	if err != nil {
		return nil, err
	}
	tmpl.Subject.OrganizationalUnit = []string{string(r.Role)}
	tmpl.KeyUsage = x509.KeyUsageDigitalSignature
	tmpl.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if r.Role.Serves() {
		tmpl.ExtKeyUsage = append(tmpl.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	if r.Role != RoleUser { // users are identified only by their common name
		tmpl.URIs = []*url.URL{id.URL()}
	}
	tmpl.DNSNames, tmpl.IPAddresses = r.DNS, r.IPs
	if r.Validity == AsLongAsCA {
		tmpl.NotAfter = ca.Certificate.NotAfter
	}
	if tmpl.NotAfter.After(ca.Certificate.NotAfter) {
		return nil, fmt.Errorf("identity: a certificate for %s would outlive its CA, which expires %s; request a shorter validity or make a new CA",
			id, ca.Certificate.NotAfter.Format(time.RFC3339))
	}
	pair, _, err := sign(tmpl, ca.Certificate, ca.key)
	if err != nil {
		return nil, err
	}
	if err := checkIssued(ca.Certificate, pair.Certificate); err != nil {
		return nil, fmt.Errorf("identity: the CA %q may not issue this certificate: %w", ca.Certificate.Subject, err)
	}
	certs, _ := parseCertificates(ca.CertPEM) // ReadCA has already parsed these certificates successfully
	for _, c := range belowRoot(certs, ca.Certificate) {
		pair.CertPEM = append(pair.CertPEM, certificatePEM(c)...)
	}
	return pair, nil
}

// checkIssued verifies a new certificate as peers will, because an external CA may be restricted to certain names or
// uses.
func checkIssued(ca, leaf *x509.Certificate) error {
	pool := x509.NewCertPool()
	pool.AddCert(ca)
	for _, use := range leaf.ExtKeyUsage {
		if _, err := verifiedPaths([]*x509.Certificate{leaf}, pool, use, leaf.NotAfter); err != nil {
			return err
		}
	}
	return nil
}

// belowRoot returns the chain in certs from ca up to, but excluding, its root. Peers that trust only the root need
// this chain with each issued certificate. It is empty for a root CA.
func belowRoot(certs []*x509.Certificate, ca *x509.Certificate) (chain []*x509.Certificate) {
	for _, c := range inOrder(certs, slices.IndexFunc(certs, ca.Equal)) {
		if bytes.Equal(c.RawSubject, c.RawIssuer) {
			break
		}
		chain = append(chain, c)
	}
	return chain
}

// Alone returns the CA's certificate and key without whatever else their files held. A listener that trusted an
// intermediate's whole chain would admit every client of the root.
func (ca *CA) Alone() (*KeyPair, error) { return encode(ca.Certificate.Raw, ca.key) }

func certificatePEM(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
}

func newKey() (crypto.Signer, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("identity: making a key: %w", err)
	}
	return key, nil
}

// template returns the fields common to all of Netsy's certificates.
func template(name string, validity time.Duration, now time.Time) (*x509.Certificate, error) {
	if validity <= 0 {
		return nil, fmt.Errorf("identity: validity must be positive (got %s)", validity)
	}
	return &x509.Certificate{
		Subject:               pkix.Name{Organization: []string{"Netsy"}, CommonName: name},
		NotBefore:             now.Add(-backdate),
		NotAfter:              now.Add(validity),
		BasicConstraintsValid: true,
	}, nil
}

// sign generates a key and creates a certificate for it from tmpl. If parent is nil, the certificate is self-signed.
func sign(tmpl, parent *x509.Certificate, parentKey crypto.Signer) (*KeyPair, crypto.Signer, error) {
	key, err := newKey()
	if err != nil {
		return nil, nil, err
	}
	if parent == nil {
		parent, parentKey = tmpl, key
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, parent, key.Public(), parentKey)
	if err != nil {
		return nil, nil, fmt.Errorf("identity: signing: %w", err)
	}
	pair, err := encode(der, key)
	return pair, key, err
}

func encode(der []byte, key crypto.Signer) (*KeyPair, error) {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("identity: reading back the certificate: %w", err)
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("identity: encoding the key: %w", err)
	}
	return &KeyPair{
		Certificate: cert,
		CertPEM:     certificatePEM(cert),
		KeyPEM:      pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8}),
	}, nil
}
