package leaderlock

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func TestLockNamesTheHoldersProtocol(t *testing.T) {
	const key, released = "lock", `{"cluster_id":"c","leader_id":"old","seq":1,"write_id":"w"}`
	store := memstore.New(time.Now)
	expect := func(want protocol.Version) Status {
		t.Helper()
		s, err := ReadStatus(t.Context(), store, key, "c")
		if err != nil || s.Protocol != want {
			t.Fatalf("got version %d (%v), want %d", s.Protocol, err, want)
		}
		return s
	}
	if _, err := store.Put(t.Context(), key, []byte(released), objectstore.Always()); err != nil {
		t.Fatal(err)
	}
	old := expect(0)
	l, err := New(Options{Store: store, Key: key, ClusterID: "c", LeaderID: "new"})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := l.swap(t.Context(), old.seen, l.holding()); err != nil {
		t.Fatal(err)
	}
	expect(protocol.Current)
}
