package server

import (
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func TestCheckAnnouncesCertificatesWithoutAUser(t *testing.T) {
	node := func(refused ...string) clusterview.Asked {
		return clusterview.Asked{Answer: &peerpb.NodeState{Clients: &peerpb.Clients{WithoutUser: refused}}}
	}
	refusing := node("kube-apiserver")
	for name, c := range map[string]struct {
		nodes []clusterview.Asked
		want  string
	}{
		"all have users": {[]clusterview.Asked{node(), {}}, ""},
		"one has none":   {[]clusterview.Asked{refusing, refusing}, `warning client certificates: the nodes refuse ["kube-apiserver"]`},
	} {
		var out strings.Builder
		(&checks{out: &out}).userless(c.nodes)
		if got := out.String(); !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
