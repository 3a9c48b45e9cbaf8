package admission

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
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

// A member of etcd that restarts after the hand-over is fenced, so waiting for it would leave no store that takes writes.
func TestNodeDoesNotWaitForAFencedMember(t *testing.T) {
	testutil.RealTime(t)
	member := httptest.NewServer(http.NotFoundHandler())
	defer member.Close()
	ctx, store := t.Context(), memstore.New(time.Now)
	p := Process{Role: presence.Node, ClusterID: "c", Initial: Initial{Peers: []Peer{{"other", member.Listener.Addr().String()}}}}
	if err := checkInitial(ctx, bucket.Inspect(ctx, store), p); !errors.Is(err, ErrPeersElsewhere) {
		t.Fatalf("without a cutover: got %v, want ErrPeersElsewhere", err)
	}
	pending := registry.Cutover{State: registry.CutoverPending, Fence: 1, EtcdID: 1}
	testutil.Must(t, registry.SwapCutover(ctx, store, registry.Cutover{}, pending))
	pending, err := registry.ReadCutover(ctx, store)
	testutil.Must(t, err)
	done := pending
	done.State, done.Origin = registry.CutoverDone, 2
	testutil.Must(t, registry.SwapCutover(ctx, store, pending, done))
	testutil.Must(t, checkInitial(ctx, bucket.Inspect(ctx, store), p))
}

func TestExistingElectorStaysWhenClusterDocumentIsLost(t *testing.T) {
	ctx, store := t.Context(), memstore.New(time.Now)
	_, err := store.Put(ctx, objectlog.ChunkKey(1), []byte("a chunk"), objectstore.Always())
	testutil.Must(t, err)
	p := Process{Role: presence.Elector, ClusterID: "c", Initial: Initial{State: StateExisting}}
	testutil.Must(t, checkInitial(ctx, bucket.Inspect(ctx, store), p))
}
