package identity

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"testing"
)

// TestUsers checks that a certificate identifies a user by its common name only if it claims no Netsy identity and the
// policy allows users.
func TestUsers(t *testing.T) {
	ca := newTestCA(t, testCluster)
	auth, err := NewAuthorizer(testCluster, Policy{"/s/users": {RoleClient, RoleUser}, "/s/clients": {RoleClient}}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	named := func(change func(*x509.Certificate)) *KeyPair {
		return ca.forge(t, func(c *x509.Certificate) {
			c.Subject.CommonName = "joe"
			change(c)
		})
	}
	joe, err := ca.Issue(IssueRequest{Role: RoleUser, Name: "joe", Validity: 1 << 40})
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		pair *KeyPair
		want Identity
		err  error
	}{
		"issued as one":      {joe, Identity{Role: RoleUser, Name: "joe"}, nil},
		"no URI":             {named(uris(t)), Identity{Role: RoleUser, Name: "joe"}, nil},
		"others' URIs":       {named(uris(t, "spiffe://x/y", "https://x")), Identity{Role: RoleUser, Name: "joe"}, nil},
		"a client":           {named(uris(t, "netsy://dev-cluster/client/x")), Identity{testCluster, RoleClient, "x"}, nil},
		"a node":             {named(uris(t, "netsy://dev-cluster/peer/x")), Identity{}, ErrWrongRole},
		"another cluster's":  {named(uris(t, "netsy://prod/client/x")), Identity{}, ErrWrongCluster},
		"a user by its URI":  {named(uris(t, "netsy://dev-cluster/user/joe")), Identity{}, ErrNoIdentity},
		"malformed":          {named(uris(t, "netsy://dev-cluster")), Identity{}, ErrNoIdentity},
		"in capitals":        {named(uris(t, "NETSY://dev-cluster/peer/x")), Identity{}, ErrWrongRole},
		"ours beside others": {named(uris(t, "spiffe://x/y", "netsy://dev-cluster/client/x")), Identity{}, ErrNoIdentity},
	} {
		state := tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{c.pair.Certificate}}}
		got, err := auth.decideTLS(state, "/s/users")
		if !errors.Is(err, c.err) || err == nil && got != c.want {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
		if got, err := auth.decideTLS(state, "/s/clients"); (err == nil) != (c.want.Role == RoleClient) {
			t.Errorf("%s, where there are no users: %+v, %v", name, got, err)
		}
	}
}
