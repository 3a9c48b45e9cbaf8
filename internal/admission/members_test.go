package admission

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

type presences map[string]identity.Presence

func (p presences) Probe(_ context.Context, address string, _ identity.Expect) identity.Presence {
	return p[address]
}

// A process is refused if and only if a member with a different CA is running, and none with the same CA.
func TestCheckCA(t *testing.T) {
	store := memstore.New(time.Now)
	err := registry.New(store, "c").RegisterNode(t.Context(), registry.Node{
		NodeID: "n", Incarnation: "i", StartCount: 1, ClientURLs: []string{"https://n:1"}, PeerURLs: []string{"https://n:2"},
	})
	lock := `{"cluster_id":"c","leader_id":"e","address":"e:3","seq":1,"write_id":"w"}`
	if _, putErr := store.Put(t.Context(), bucket.ElectorLockKey, []byte(lock), objectstore.Always()); err != nil || putErr != nil {
		t.Fatal(err, putErr)
	}
	all := []identity.Presence{identity.Absent, identity.Trusted, identity.Stranger, identity.Refused}
	for _, node := range all {
		for _, elector := range all {
			want := (node == identity.Stranger || elector == identity.Stranger) && node != identity.Trusted && elector != identity.Trusted
			err := checkCA(t.Context(), store, "c", presences{"n:2": node, "e:3": elector})
			if errors.As(err, new(*CAError)) != want || !want && err != nil {
				t.Errorf("node %d, elector %d: %v", node, elector, err)
			}
		}
	}
}
