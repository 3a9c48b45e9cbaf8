package identity

import (
	"slices"
	"testing"
)

func TestProbe(t *testing.T) {
	ours, theirs := newTestCA(t, "c"), newTestCA(t, "c")
	address := serve(t, sourceOf(t, ours, ours.mustIssue(t, RolePeer, "n1")), PeerPort, Policy{"/a.B/C": {RolePeer}}).addr
	pair := theirs.mustIssue(t, RolePeer, "n2")
	stranger := sourceOf(t, theirs, pair)
	trusting := openSource(t, put(t, t.TempDir(), slices.Concat(ours.CertPEM, theirs.CertPEM), pair.CertPEM, pair.KeyPEM))
	for name, c := range map[string]struct {
		from *Source
		seek Expect
		want Presence
	}{
		"the same CA":                      {sourceOf(t, ours, ours.mustIssue(t, RoleAdmin, "a")), ExpectNode("c", "n1"), Trusted},
		"another CA":                       {stranger, ExpectNode("c", "n1"), Stranger},
		"only the server lacks the CA":     {trusting, ExpectNode("c", "n1"), Stranger},
		"another node has the address now": {stranger, ExpectNode("c", "n3"), Absent},
		"another cluster has it":           {stranger, ExpectNode("d", "n1"), Absent},
	} {
		if got := c.from.Probe(t.Context(), address, c.seek); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}
