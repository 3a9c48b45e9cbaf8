package identity

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"slices"
	"time"
)

// An issuer makes a listener's certificate for each handshake, with the clients' CA.
//
// A node can't know the names by which clients reach it: a load balancer's, an alias, a forwarded port. So the
// certificate names whatever the client has dialled. The client then learns that the server holds the CA's key, which
// is all that it needs to know, because every node of a cluster serves the same data.
//
// Nothing is cached, because strangers choose the names. The key exists only in memory, and the certificates are for
// servers only: a node's certificate admits no client, and a client's certificate passes for no node.
type issuer struct {
	ca    *x509.Certificate
	caKey crypto.Signer
	chain [][]byte // follows each certificate in a handshake
	key   crypto.Signer
	hosts []string // named in every certificate
}

// loopbackHosts are in every certificate, because a client of a local proxy or of a container's published port dials
// an address that the node never sees.
var loopbackHosts = []string{"localhost", "127.0.0.1", "::1"}

// newIssuer returns an issuer for the CA among certs that caKey belongs to. It fails if clients would refuse what that
// CA signs.
func newIssuer(certs []*x509.Certificate, caKey crypto.Signer, hosts []string) (*issuer, error) {
	// A CA that was renewed with its old key may be in the file twice.
	certs = slices.SortedStableFunc(slices.Values(certs), func(a, b *x509.Certificate) int { return b.NotAfter.Compare(a.NotAfter) })
	pair, err := pairOf(certs, caKey)
	if err != nil {
		return nil, err
	}
	if err := checkCA(pair.Leaf, time.Now()); err != nil {
		return nil, err
	}
	i := &issuer{ca: pair.Leaf, caKey: caKey, hosts: slices.Concat(hosts, loopbackHosts)}
	for _, c := range belowRoot(certs, i.ca) {
		i.chain = append(i.chain, c.Raw)
	}
	if i.key, err = newKey(); err != nil {
		return nil, err
	}
	sample, err := i.issue()
	if err != nil {
		return nil, err
	}
	if err := checkIssued(i.ca, sample.Leaf); err != nil {
		return nil, fmt.Errorf("the CA %q may not issue a node's certificate, so give the node one with --cert-file: %w", i.ca.Subject, err)
	}
	return i, nil
}

// CheckIssuesForListeners returns an error if a node would refuse this CA's key.
func (ca *CA) CheckIssuesForListeners() error {
	_, err := newIssuer([]*x509.Certificate{ca.Certificate}, ca.key, nil)
	return err
}

// forClient returns a certificate for the host that a client has dialled. A client that dials an address sends no
// server name, and that address is the connection's own, unless something forwards the connection.
func (i *issuer) forClient(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	var dialled []string
	if hello.ServerName != "" {
		dialled = append(dialled, hello.ServerName)
	}
	if local, ok := hello.Conn.LocalAddr().(*net.TCPAddr); ok {
		dialled = append(dialled, local.IP.String())
	}
	return i.issue(dialled...)
}

// issue returns a certificate that is valid as long as the CA.
func (i *issuer) issue(dialled ...string) (*tls.Certificate, error) {
	tmpl := &x509.Certificate{
		Subject:   pkix.Name{Organization: []string{"Netsy"}, CommonName: "Netsy node"},
		NotBefore: i.ca.NotBefore, NotAfter: i.ca.NotAfter, BasicConstraintsValid: true,
	}
	serveHosts(tmpl, slices.Concat(dialled, i.hosts))
	der, err := x509.CreateCertificate(rand.Reader, tmpl, i.ca, i.key.Public(), i.caKey)
	if err != nil {
		return nil, fmt.Errorf("identity: signing a certificate for %q: %w", tmpl.DNSNames, err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("identity: reading back the certificate for %q: %w", tmpl.DNSNames, err)
	}
	return &tls.Certificate{Certificate: slices.Concat([][]byte{der}, i.chain), PrivateKey: i.key, Leaf: leaf}, nil
}

// serveHosts makes tmpl the certificate of a server with the given host names and IP addresses.
func serveHosts(tmpl *x509.Certificate, hosts []string) {
	tmpl.KeyUsage, tmpl.ExtKeyUsage = x509.KeyUsageDigitalSignature, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	for _, host := range slices.Compact(slices.Sorted(slices.Values(hosts))) {
		if ip := net.ParseIP(host); ip != nil {
			tmpl.IPAddresses = append(tmpl.IPAddresses, ip)
		} else {
			tmpl.DNSNames = append(tmpl.DNSNames, host)
		}
	}
}
