package membership

import (
	"testing"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

func TestJudgeTwin(t *testing.T) {
	for _, c := range []struct {
		copied bool
		at     occupant
		want   verdict
	}{
		{false, this, takeBack}, {false, another, giveWay}, {false, nobody, recheck},
		{true, this, giveWay}, {true, another, giveWay}, {true, nobody, giveWay},
	} {
		if got := classifyDuplicate(c.copied, c.at); got != c.want {
			t.Errorf("copied %v, %s answers: %s, want: %s", c.copied, c.at, got, c.want)
		}
	}
}

// Of two processes with the same id, at most one stays, and never the unreachable one. Both observe the same process at
// the address.
func TestTwinsDontFight(t *testing.T) {
	for _, copied := range []bool{false, true} {
		for at, sees := range map[string][2]occupant{"first": {this, another}, "second": {another, this}, "nobody": {nobody, nobody}} {
			// The first process finds the second registered, perhaps from a copy of its disk. The second finds the
			// first if that has registered again.
			first, second := classifyDuplicate(copied, sees[0]), classifyDuplicate(false, sees[1])
			if first == takeBack && second != giveWay || second == takeBack && first != giveWay {
				t.Errorf("copied %v, the %s answers: the first: %s, the second: %s", copied, at, first, second)
			}
		}
	}
}

func TestClaimOf(t *testing.T) {
	mine := []string{"https://a:1", "https://b:1"}
	node := func(id string, peer ...string) registry.Node {
		return registry.Node{NodeID: id, PeerURLs: peer, ClientURLs: []string{"https://shared:1"}}
	}
	for _, c := range []struct {
		of   registry.Node
		want string
	}{
		{node("n2", "https://c:1"), ""},
		{node("n2", "https://a:2"), ""},
		{node("n2", "https://a:1"), "node: a:1 is registered by n2, which answers there: set NETSY_ADVERTISE_PEER"},
		{node("n2", "https://c:1", "https://b:1"), "node: b:1 is registered by n2, which answers there: set NETSY_ADVERTISE_PEER"},
		{node("n1", "https://a:1"), "node: n1 is already running, and answers at a:1: stop it first, or set another NETSY_NODE_ID and data directory"},
		{node("n1", "https://c:1"), "node: n1 is already running, and answers at c:1: stop it first, or set another NETSY_NODE_ID and data directory"},
	} {
		got := ""
		if claim := claimOf(c.of, "n1", mine); claim != nil {
			got = claim.Error()
		}
		if got != c.want {
			t.Errorf("%v: %q, want %q", c.of.PeerURLs, got, c.want)
		}
	}
}
