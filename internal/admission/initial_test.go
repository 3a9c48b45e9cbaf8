package admission

import (
	"testing"

	"github.com/netsy-io/netsy/internal/bucket/registry"
)

func TestInitialRules(t *testing.T) {
	plain := registry.Node{PeerURLs: []string{"https://a:1"}}
	member := registry.Node{PeerURLs: []string{"https://b:1"}, Member: &registry.Member{Name: "b", TokenHash: "one"}}
	a, b, c := Peer{"a", "a:1"}, Peer{"b", "alias:1"}, Peer{"c", "c:1"}
	for known, nodes := range [][]registry.Node{nil, {plain}, {member}, {plain, member}} { // the index is a bit set of the nodes
		for answer, live := range [][]Peer{nil, {a}, {b}, {a, b}, {c}, {a, c}, {b, c}, {a, b, c}} {
			if got := elsewhere(nodes, live); got != (answer != 0 && answer&known == 0) {
				t.Errorf("nodes %02b, peers %v: elsewhere is %v", known, live, got)
			}
		}
		for _, hash := range []string{"", "one", "two"} {
			if got := otherToken(nodes, hash); got != (known&2 != 0 && hash == "two") {
				t.Errorf("nodes %02b, token %q: otherToken is %v", known, hash, got)
			}
		}
	}
}
