package statuspage

import (
	"strings"
	"testing"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/status/findings"
)

// A bucket that was emptied is the only finding, not "the cluster hasn't begun". One stray disk beside a Primary that
// serves is no trouble of the cluster's.
func TestHistoryFinding(t *testing.T) {
	s := nothing()
	s.View.Mismatch = registry.ClusterGone(registry.ClusterVersion{Epoch: 4})
	if f := s.Diagnose(); len(f) != 1 || f[0].Level != findings.Trouble || !strings.Contains(f[0].What, "emptied") || !strings.Contains(f[0].Command, "cluster recover") {
		t.Errorf("emptied: %+v", f)
	}
	s = well()
	s.View.Mismatch = registry.Mismatchf(registry.MismatchOther, "another id")
	if f := s.Diagnose(); len(f) > 0 {
		t.Errorf("a stray disk: %+v", f)
	}
}
