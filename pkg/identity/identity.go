// Package identity authenticates and authorizes connections to and within a Netsy cluster.
//
// An identity consists of a cluster, a role and a name, encoded as the only URI SAN of an X.509 certificate:
// netsy://{cluster_id}/{role}/{name}. [Source] loads a process's certificate, key and CA, reloads them when they
// change, and builds [crypto/tls] configurations from them. [Authorizer] authorizes gRPC calls by role. [CA] issues
// certificates for development, tests and clusters without their own PKI.
//
// A server's handshake verifies only that the client's certificate was issued by the cluster's CA and is currently
// valid. The Authorizer then checks each call, so that a client with the wrong certificate gets a descriptive
// PERMISSION_DENIED rather than a TLS alert. A client's handshake verifies both the server's certificate and its
// identity (see [Expect]).
package identity

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

const scheme = "netsy"

// Role is the function of a certificate's holder in the cluster.
type Role string

const (
	RolePeer    Role = "peer"    // a data node; the name is its node_id
	RoleElector Role = "elector" // a process that picks the Primary
	RoleClient  Role = "client"  // an etcd client, such as kube-apiserver
	RoleAdmin   Role = "admin"   // an operator: netsyctl
)

// RoleUser is assigned, if the policy allows it, to a caller whose certificate is from the cluster's CA but has no
// Netsy identity. The name is the certificate's common name, and the handler decides what it means. No certificate can
// claim this role.
const RoleUser Role = "user"

// Roles lists every role that a certificate can have.
func Roles() []Role { return []Role{RolePeer, RoleElector, RoleClient, RoleAdmin} }

// Serves reports whether holders of the role listen on a port, and so need certificates that are valid for both servers
// and clients.
func (r Role) Serves() bool { return r == RolePeer || r == RoleElector }

// ErrNoIdentity means that a certificate has no identity, more than one, or a malformed one.
var ErrNoIdentity = errors.New("certificate carries no Netsy identity")

// Identity identifies a process or a client. It is comparable.
type Identity struct {
	ClusterID string
	Role      Role
	Name      string
}

// String returns the identity in its URI form.
func (id Identity) String() string {
	return scheme + "://" + id.ClusterID + "/" + string(id.Role) + "/" + id.Name
}

// URL returns the identity as the URI SAN of a certificate.
func (id Identity) URL() *url.URL {
	return &url.URL{Scheme: scheme, Host: id.ClusterID, Path: "/" + string(id.Role) + "/" + id.Name}
}

// Validate checks the cluster id, role and name.
func (id Identity) Validate() error {
	if err := ValidateName(id.ClusterID); err != nil {
		return fmt.Errorf("identity: cluster id %w", err)
	}
	if !slices.Contains(Roles(), id.Role) {
		return fmt.Errorf("identity: role must be one of %v (got %q)", Roles(), id.Role)
	}
	if err := ValidateName(id.Name); err != nil {
		return fmt.Errorf("identity: name %w", err)
	}
	return nil
}

// Parse is the inverse of Identity.String. It accepts only that exact form.
func Parse(s string) (Identity, error) {
	rest, ok := strings.CutPrefix(s, scheme+"://")
	parts := strings.Split(rest, "/")
	if !ok || len(parts) != 3 {
		return Identity{}, fmt.Errorf("identity: %q is not of the form netsy://{cluster_id}/{role}/{name}", s)
	}
	id := Identity{ClusterID: parts[0], Role: Role(parts[1]), Name: parts[2]}
	if err := id.Validate(); err != nil {
		return Identity{}, fmt.Errorf("%w in %q", err, s)
	}
	return id, nil
}

// FromCertificate returns the identity in a certificate's only URI SAN. A certificate with several URI SANs is rejected
// even if only one is Netsy's, so that verifiers can never disagree about its identity. Errors wrap ErrNoIdentity.
// FromCertificate doesn't verify the certificate.
func FromCertificate(c *x509.Certificate) (Identity, error) {
	if len(c.URIs) != 1 {
		return Identity{}, fmt.Errorf("%w: it has %d URI SANs, want exactly one, netsy://{cluster_id}/{role}/{name}",
			ErrNoIdentity, len(c.URIs))
	}
	id, err := Parse(c.URIs[0].String())
	if err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrNoIdentity, err)
	}
	return id, nil
}

// claims reports whether a certificate has a netsy:// URI, valid or not.
func claims(c *x509.Certificate) bool {
	return slices.ContainsFunc(c.URIs, func(u *url.URL) bool { return strings.EqualFold(u.Scheme, scheme) })
}
