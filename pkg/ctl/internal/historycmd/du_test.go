package historycmd_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
	"github.com/netsy-io/netsy/pkg/kube/kubetest"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

func TestDuShowsASummary(t *testing.T) {
	l := ctltest.NewLiveLab(t, 1, etcdapi.ProfileKubernetes)
	first := l.Write("/registry/secrets/shop/db", kubetest.Object{Kind: "Secret", UID: "u1"}.Protobuf())
	for n := 1; n <= 8; n++ {
		l.Write(fmt.Sprintf("/app-%d/key", n), strings.Repeat("x", 1000*n))
	}
	for _, c := range []struct {
		args        []string
		want, omits []string
	}{
		{nil, []string{"in 9 keys", "/app-8/", "/app-4/", "--details"}, []string{"/app-3/", "/key", "KIND", "NAMESPACE"}},
		{[]string{"--limit", "7"}, []string{"/app-2/"}, []string{"/app-1/", "/key"}},
		{[]string{"--since", first}, []string{"MOST WRITTEN KEYS"}, []string{"LARGEST KEYS"}},
		{[]string{"--details"}, []string{"/app-1/key", "KIND", "NAMESPACE", "LARGEST KEYS"}, []string{"--details"}},
		{[]string{"-o", "json"}, []string{`"/app-1/"`, `"/app-1/key"`, `"shop"`}, []string{"details", "shorten"}},
	} {
		out := l.Run("du", c.args...)
		l.Says(out, c.want...)
		for _, text := range c.omits {
			if strings.Contains(out, text) {
				t.Errorf("du %v prints %q, want it left out:\n%s", c.args, text, out)
			}
		}
	}
}
