package node

import (
	"testing"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestMayLoadAhead(t *testing.T) {
	for _, c := range []struct {
		tail          record.Pos
		clusterRecord int64
		want          bool
	}{
		{record.Pos{}, 0, false}, // the first history may not be in place yet
		{record.Pos{}, 1, true},
		{record.Pos{Epoch: 1, Revision: 1}, 0, false},
		{record.Pos{Epoch: 1, Revision: 1}, 1, false}, // it may have acknowledged that
		{record.Pos{Revision: 1}, 1, false},           // an imported record, without an epoch
	} {
		if got := mayLoadAhead(c.tail, registry.Cluster{ElectorTerm: c.clusterRecord}); got != c.want {
			t.Errorf("tail %v, elector term %d: %v", c.tail, c.clusterRecord, got)
		}
	}
}
