//go:build linux

package iam

import (
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/test/internal/cluster"
)

// trusting is a cluster without a CA.
type trusting struct {
	*site
	prefix        string
	node, elector *cluster.Member
}

// withoutCA starts a node and an elector that trust each other through the bucket, and has an admin ask them.
func (c *site) withoutCA(prefix string) *trusting {
	c.t.Helper()
	s := &trusting{site: c, prefix: prefix}
	s.elector = s.as("elector", c.Elector("trusting-elector")).Start()
	s.node = s.as("node", c.Node("trusting-node")).Start("--with-elector=false", "--with-compactor=false")
	c.AwaitReady()
	for _, name := range []string{"NETSY_TLS_CA", "NETSY_TLS_CERT", "NETSY_TLS_KEY"} {
		c.CtlEnv[name] = ""
	}
	if out := c.ctl("operator-admin", prefix, "status"); !strings.Contains(out, "1 of 1 answer") {
		c.t.Errorf("an admin's status:\n%s", out)
	}
	return s
}

// as gives a member the credentials of a role, and no certificate.
func (s *trusting) as(role string, m *cluster.Member) *cluster.Member {
	s.site.as(role, s.prefix, m)
	m.Env["NETSY_BUCKET"] = map[any]string{"s3": "s3://", "gcs": "gs://"}[m.Storage["provider"]] + bucketName + "/" + s.prefix
	m.Env["NETSY_LISTEN_CLIENT_URLS"] = "none"
	m.Certs = identity.Files{}
	return m
}

func (s *trusting) stop() {
	s.node.Stop()
	s.elector.Stop()
}

// TestWhoIsKeptOut: without a CA, the policies alone decide who is a peer, an elector or an admin.
func TestWhoIsKeptOut(t *testing.T) {
	t.Parallel()
	g, _ := startS3(t)
	s := newSite(t, s3Storage(t, g)).withoutCA(keyPrefix)
	defer s.stop()
	noneDenied(t, g)

	for _, role := range []string{"operator-readonly", "operator-admin", "compactor", "elector"} {
		m := s.as(role, s.Node("as-"+role))
		if m.Run() == 0 || !strings.Contains(m.Out.String(), "access is denied") {
			t.Errorf("a node with the credentials of %s:\n%s", role, m.Out)
		}
		if role != "compactor" && !strings.Contains(m.Out.String(), "put of netsy/prod/trust/peer/as-"+role) {
			t.Errorf("a node with the credentials of %s isn't told what it lacks:\n%s", role, m.Out)
		}
	}
	for _, role := range []string{"operator-readonly", "compactor", "node"} {
		m := s.as(role, s.Elector("elect-"+role))
		lacks := "put of netsy/prod/trust/elector/elect-" + role
		if role == "compactor" { // an elector first looks for nodes that are too old
			lacks = "get of netsy/prod/nodes/"
		}
		if m.Run() == 0 || !strings.Contains(m.Out.String(), "access is denied: "+lacks) {
			t.Errorf("an elector with the credentials of %s:\n%s", role, m.Out)
		}
		r := s.TryCtl("cluster", "step-down", "--config", s.config(role, keyPrefix))
		if r.Status == 0 || !strings.Contains(r.Stderr, "trust/admin/") {
			t.Errorf("netsyctl with the credentials of %s: exit status %d\n%s", role, r.Status, r.Stderr)
		}
	}
	if out := s.ctl("operator-readonly", keyPrefix, "status"); !strings.Contains(out, "not asked") {
		t.Errorf("a reader's status:\n%s", out)
	}
}
