package clusterview

import (
	"fmt"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
)

// The log grows while a command waits for a silent node.
func TestLagIgnoresTheLaterLog(t *testing.T) {
	v := &View{ObjectLog: &LogEnd{Revision: 2000}, Nodes: []Node{
		{Primary: true, State: &State{Revision: 10, Committed: 10}}, {State: &State{Revision: 8, Committed: 7}}, {Error: NoAnswer},
	}}
	v.computeDerived()
	testutil.Equal(t, "the Primary's lag", v.Nodes[0].State.Lag, 0)
	testutil.Equal(t, "the replica's lag", v.Nodes[1].State.Lag, 2)
}

func TestVersionsOfSeparateRoles(t *testing.T) {
	v := &View{}
	v.addRoles(&settings.Document{Processes: []settings.Process{
		{Role: presence.Compactor, Name: "c", Version: "v1", Seen: time.Now()}, {Role: presence.Elector, Name: "e", Seen: time.Now()},
	}}, nil)
	testutil.Equal(t, "the versions", fmt.Sprint(v.Versions()), "[compactor c: v1 elector e: version unknown, 0.10.0 or older]")
}
