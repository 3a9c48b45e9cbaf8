//go:build linux

package process

import (
	"fmt"
	"os"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/cluster"
)

// TestTimerSlack checks every thread of a node, because Go's monitor thread starts before the program's own code. This
// test's process imports package embed, which must leave its host's timers alone.
func TestTimerSlack(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root may read another thread's timer slack")
	}
	slackOf := func(thread string) string {
		slack, err := os.ReadFile("/proc/" + thread + "/timerslack_ns")
		testutil.Must(t, err)
		return string(slack)
	}
	node := cluster.Start(t, cluster.Nodes(1), cluster.InDirectory()).Nodes()[0]
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", node.Proc.Pid()))
	testutil.Must(t, err)
	for _, thread := range threads {
		testutil.Equal(t, "the slack of the node's thread "+thread.Name(), slackOf(thread.Name()), "1000000\n")
	}
	testutil.Equal(t, "the slack of embed's host", slackOf("self"), slackOf(fmt.Sprint(os.Getppid())))
}
