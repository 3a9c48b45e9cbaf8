package identity

import (
	"crypto/x509"
	"fmt"
	"slices"
)

// revocations maps the serial number of each revoked certificate to the names of the CAs that have revoked it.
type revocations map[string][]string

// listsSerial is etcd's rule, which client listeners follow: it ignores who has issued the list.
func (r revocations) listsSerial(c *x509.Certificate) bool {
	return len(r[c.SerialNumber.String()]) > 0
}

// lists is the rule of the cluster's own ports. The list may be that of the listeners' CA, and a node must not be cut
// off because its certificate from another CA has the same serial number.
func (r revocations) lists(c *x509.Certificate) bool {
	return slices.Contains(r[c.SerialNumber.String()], c.Issuer.String())
}

// checkRevoked returns an error if a certificate in one of the chains is revoked.
func checkRevoked(chains [][]*x509.Certificate, revoked func(*x509.Certificate) bool) error {
	for _, chain := range chains {
		for _, c := range chain[:max(1, len(chain)-1)] { // skip the root, because a CRL can't revoke the CA that signed it
			if revoked(c) {
				return distrustf("the certificate of %q (serial %x) is revoked by --client-crl-file: issue a new one", c.Subject, c.SerialNumber)
			}
		}
	}
	return nil
}

// UseRevocationList makes the Source's servers refuse the certificates in a revocation list, which is reread on each
// handshake. Call it before they serve. It does nothing if the name is empty, or if the Source has no CA. An error is a
// *FileError.
func (s *Source) UseRevocationList(name string) error {
	if name == "" || s.IsSelfSigned() {
		return nil
	}
	return openListenerFiles(&s.revoked, s.log, s.metrics, parseRevoked, file{"NETSY_CLIENT_CRL_FILE", name})
}

// parseRevoked returns the entries of one DER revocation list, or from any number of PEM lists. Like etcd, it
// checks neither signature nor age, because the operator configured the file and a list can only deny access.
func parseRevoked(files []file, content [][]byte) (revocations, error) {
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
	revoked := revocations{}
	for _, der := range lists {
		crl, err := x509.ParseRevocationList(der)
		if err != nil {
			return nil, files[0].fault(fmt.Errorf("it is not a version 2 revocation list (PEM or DER): %w", err))
		}
		for _, entry := range crl.RevokedCertificateEntries {
			serial := entry.SerialNumber.String()
			revoked[serial] = append(revoked[serial], crl.Issuer.String())
		}
	}
	return revoked, nil
}
