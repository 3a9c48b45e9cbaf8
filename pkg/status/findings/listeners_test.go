package findings

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func TestPlainTextIsNoted(t *testing.T) {
	v := &clusterview.View{Nodes: []clusterview.Node{{NodeID: "a", PlainText: true}, {NodeID: "b"}, {NodeID: "c", PlainText: true}}}
	found := Fresh(v, time.Now()).Diagnose()
	if !slices.ContainsFunc(found, func(f Finding) bool { return f.Level == Note && strings.Contains(f.What, "plain text at a, c:") }) {
		t.Errorf("got %+v", found)
	}
}

func TestCertificatesWithoutAUser(t *testing.T) {
	refusing := func(id string, names ...string) clusterview.Node {
		return clusterview.Node{NodeID: id, State: &clusterview.State{Clients: &clusterview.Clients{WithoutUser: names}}}
	}
	v := &clusterview.View{
		Users: &clusterview.Users{Enabled: true, Quotas: []clusterview.RoleQuota{{Role: "shop"}}},
		Nodes: []clusterview.Node{refusing("a", "kube-apiserver"), refusing("b", "app", "kube-apiserver"), {NodeID: "c"}},
	}
	expect := func(want ...string) {
		t.Helper()
		found := userlessFindings(Fresh(v, time.Now()))
		if !slices.EqualFunc(found, want, func(f Finding, part string) bool { return strings.Contains(f.What, part) }) {
			t.Errorf("got %+v, want %q", found, want)
		}
	}
	expect("refused at a, b: app, kube-apiserver.")
	v.Redact()
	expect("refused at a, b.")
	if role := v.Users.Quotas[0].Role; role != "" {
		t.Errorf("the status page names the role %q", role)
	}
	v.Users.Enabled, v.Nodes = false, v.Nodes[2:]
	expect()
}
