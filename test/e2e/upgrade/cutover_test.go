//go:build linux

package upgrade

import (
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	harness "github.com/netsy-io/netsy/test/internal/cluster"
)

// No release begins a cluster in a bucket whose cutover from etcd is pending or aborted. Those that know cutovers
// wait, and the others refuse it.
func TestUnfinishedCutover(t *testing.T) {
	if why := skip(); why != "" {
		t.Skip(why)
	}
	fromEach(t, releases, func(t *testing.T, old version) {
		c := harness.New(t, harness.WithCA(), harness.Nodes(1), harness.NodeArgs("--with-elector"), harness.Unverified())
		node, elector, store := c.Node("node-1"), c.Elector("elector-1"), c.Bucket.Open()
		node.Binary, elector.Binary = old.binary(t, "netsy-node"), old.binary(t, "netsy-elector")
		var found registry.Cutover
		for _, state := range []registry.CutoverState{registry.CutoverPending, registry.CutoverAborted} {
			if err := registry.SwapCutover(t.Context(), store, found, registry.Cutover{State: state, Fence: 1}); err != nil {
				t.Fatal(err)
			}
			for _, m := range []*harness.Member{node, elector} {
				if old == latest || old == tenth || old == ninth || old == eighth {
					m.Start().AwaitOutput(logevent.CutoverAwaited)
					m.Kill()
				} else if m.Run() == 0 || !strings.Contains(m.Out.String(), registry.ClusterKey) {
					t.Errorf("%s: %s doesn't refuse the bucket:\n%s", state, m.ID, m.Out)
				}
			}
			doc, err := registry.Read(t.Context(), store)
			if !doc.BelongsToEtcd() {
				t.Fatalf("%s: the record is gone: %v", state, err)
			}
			found = doc.Cutover
		}
	})
}
