package registry

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/internal/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// registrationWith parses a registration at seq 7 that has the given further fields.
func registrationWith(t *testing.T, fields string) Node {
	t.Helper()
	doc := `{"cluster_id":"c","node_id":"n","incarnation":"i","start_counter":1,"version":"v",
		"client_urls":["a"],"peer_urls":["b"],"seq":7,"write_id":"w","start_id":"s"` + fields + `}`
	n, err := parseNode([]byte(doc), objectstore.Info{}, "c", NodeKey("n"))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestProtocolOfARegistration(t *testing.T) {
	const v2, v3 = `,"leases_seq":7,"users_seq":7`, `,"leases_seq":7,"users_seq":7,"reservations_seq":7`
	for fields, want := range map[string]protocol.Version{
		``:                                       1,
		v2:                                       2,
		v3:                                       3,
		v3 + `,"protocol":{"seq":7,"version":4}`: 4,
		v3 + `,"protocol":{"seq":7,"version":9}`: 9,
		// After a downgrade, the older node preserves the fields that it doesn't know.
		v3 + `,"protocol":{"seq":6,"version":4}`:                      3,
		v2 + `,"reservations_seq":6,"protocol":{"seq":6,"version":4}`: 2,
		`,"leases_seq":6,"users_seq":6,"reservations_seq":6`:          1,
	} {
		n := registrationWith(t, fields)
		if n.Protocol != want {
			t.Errorf("%s: got version %d, want %d", fields, n.Protocol, want)
		}
		// An elector rewrites the registration when it deregisters the node.
		again, err := parseNode(n.encode(), objectstore.Info{}, "c", NodeKey("n"))
		if err != nil || again.Protocol != want {
			t.Errorf("%s, rewritten: got version %d (%v), want %d", fields, again.Protocol, err, want)
		}
	}
}

func TestRegistrationKeepsTheReleasedFlags(t *testing.T) {
	n := registrationWith(t, "")
	n.Protocol = protocol.Current
	doc := strings.Join(strings.Fields(string(n.encode())), "")
	for _, flag := range []string{"leases_seq", "users_seq", "reservations_seq"} {
		if want := fmt.Sprintf("%q:8", flag); !strings.Contains(doc, want) {
			t.Errorf("got %s, want %s in it", doc, want)
		}
	}
}

func TestLacking(t *testing.T) {
	nodes := []Node{{NodeID: "old", Protocol: protocol.V2}, {NodeID: "new", Protocol: protocol.Current}}
	for f, want := range map[protocol.Feature][]string{protocol.Users: nil, protocol.Reservations: {"old"}} {
		if got := Lacking(nodes, f); !slices.Equal(got, want) {
			t.Errorf("the nodes that can't %s: got %v, want %v", f, got, want)
		}
	}
}
