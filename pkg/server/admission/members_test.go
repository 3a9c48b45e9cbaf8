package admission

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

type presences map[string]identity.Presence

func (p presences) Probe(_ context.Context, address string, _ identity.Expect) identity.Presence {
	return p[address]
}

// strangers have another CA, and answer after the delay that is given for their address.
type strangers map[string]time.Duration

func (s strangers) Probe(_ context.Context, address string, _ identity.Expect) identity.Presence {
	time.Sleep(s[address])
	return identity.Stranger
}

// nodeAndElector returns a bucket of the cluster c, with a node at n:2 and an elector at e:3.
func nodeAndElector(t *testing.T) objectstore.Store {
	store := memstore.New(time.Now)
	err := registry.New(store, "c").RegisterNode(t.Context(), registry.Node{
		NodeID: "n", Incarnation: "i", StartCount: 1, ClientURLs: []string{"https://n:1"}, PeerURLs: []string{"https://n:2"},
	})
	lock := `{"cluster_id":"c","leader_id":"e","address":"e:3","seq":1,"write_id":"w"}`
	if _, putErr := store.Put(t.Context(), bucket.ElectorLockKey, []byte(lock), objectstore.Always()); err != nil || putErr != nil {
		t.Fatal(err, putErr)
	}
	return store
}

func membersOf(t *testing.T, store objectstore.Store) []member {
	members, err := listMembers(t.Context(), store, "c")
	testutil.Must(t, err)
	return members
}

// A process is refused if and only if a member with a different CA is running, and none with the same CA.
func TestCheckCA(t *testing.T) {
	store := nodeAndElector(t)
	all := []identity.Presence{identity.Absent, identity.Trusted, identity.Stranger, identity.Refused}
	for _, node := range all {
		for _, elector := range all {
			want := (node == identity.Stranger || elector == identity.Stranger) && node != identity.Trusted && elector != identity.Trusted
			err := checkCA(t.Context(), membersOf(t, store), presences{"n:2": node, "e:3": elector})
			if errors.As(err, new(*CAError)) != want || !want && err != nil {
				t.Errorf("node %d, elector %d: %v", node, elector, err)
			}
		}
	}
}

// Only another node that is too old, and that answers, keeps a process from starting.
func TestCheckVersions(t *testing.T) {
	for _, version := range []protocol.Version{0, protocol.Oldest - 1, protocol.Oldest, protocol.Current, protocol.Current + 1} {
		store := memstore.New(time.Now)
		testutil.Must(t, registry.New(store, "c").RegisterNode(t.Context(), registry.Node{
			NodeID: "n", Incarnation: "i", StartCount: 1, ClientURLs: []string{"https://n:1"}, PeerURLs: []string{"https://n:2"},
			Protocol: version,
		}))
		_, err := store.Put(t.Context(), registry.NodeKey("damaged"), []byte("{"), objectstore.Always())
		testutil.Must(t, err)
		for _, presence := range []identity.Presence{identity.Absent, identity.Trusted, identity.Stranger, identity.Refused} {
			for _, self := range []string{"n", "other"} {
				var want error
				if version < protocol.Oldest && presence != identity.Absent && self != "n" {
					want = ErrOldNode
				}
				p := Process{ClusterID: "c", Prober: presences{"n:2": presence}, Node: registry.Node{NodeID: self}}
				if err := checkVersions(t.Context(), membersOf(t, store), p); !errors.Is(err, want) {
					t.Errorf("node %s, beside version %d with presence %d: got %v, want %v", self, version, presence, err, want)
				}
			}
		}
	}
}

// An old elector keeps a process from starting as an old node does, but neither does so beside an upgraded node.
func TestOldProcessBesideOthers(t *testing.T) {
	for _, version := range []protocol.Version{protocol.Oldest - 1, protocol.Oldest} {
		store := nodeAndElector(t) // both are old
		testutil.Must(t, registry.New(store, "c").RegisterNode(t.Context(), registry.Node{
			NodeID: "u", Incarnation: "i", StartCount: 1, ClientURLs: []string{"https://u:1"}, PeerURLs: []string{"https://u:2"},
			Protocol: version,
		}))
		for _, old := range []string{"n:2", "e:3"} {
			for _, other := range []identity.Presence{identity.Absent, identity.Trusted} {
				want := ErrOldNode
				if version == protocol.Oldest && other == identity.Trusted {
					want = nil
				}
				p := Process{ClusterID: "c", Prober: presences{old: identity.Trusted, "u:2": other}}
				if err := checkVersions(t.Context(), membersOf(t, store), p); !errors.Is(err, want) {
					t.Errorf("%s answers, beside version %d with presence %d: got %v, want %v", old, version, other, err, want)
				}
			}
		}
	}
}

func TestHandedOverLockIsNoOldElector(t *testing.T) {
	members := []member{{role: roleNode, id: "n", address: "n:2", protocol: protocol.Oldest}, {role: "the elector", id: "e", address: "e:3"}}
	testutil.Must(t, checkVersions(t.Context(), members, Process{ClusterID: "c", Prober: presences{"e:3": identity.Trusted}}))
}

func TestCAErrorIgnoresTheOrderOfAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, last := range []string{"n:2", "e:3"} {
			err := checkCA(t.Context(), membersOf(t, nodeAndElector(t)), strangers{last: time.Second})
			if got, ok := errors.AsType[*CAError](err); !ok || *got != (CAError{Member: "node n", Address: "n:2"}) {
				t.Errorf("%s answers last: %v", last, err)
			}
		}
	})
}
