package admission

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func TestReplaces(t *testing.T) {
	retired := &bucket.Predecessor{HistoryID: "old", Retired: true}
	for kind := range bucket.CutoverTarget + 1 {
		for _, old := range []*bucket.Predecessor{nil, {HistoryID: "old"}, {Retired: true}, retired} {
			for _, history := range []string{"old", "other"} {
				want := (kind == bucket.Seeded || kind == bucket.Cluster) && old == retired && history == "old"
				if replaces(kind, old, history) != want {
					t.Errorf("a bucket of kind %v after %+v, a disk of the %s history: want %t", kind, old, history, want)
				}
			}
		}
	}
}

// diskOf returns the data directory of a node that has voted in the given history.
func diskOf(t *testing.T, historyID string) string {
	dir := t.TempDir()
	log, err := disklog.Open(t.Context(), disklog.Options{Dir: dir, ClusterID: "c", NodeID: "n"})
	testutil.Must(t, err)
	_, err = log.Promise(t.Context(), 1)
	testutil.Must(t, err)
	lineage, err := json.Marshal(registry.ClusterVersion{ID: historyID})
	testutil.Must(t, errors.Join(err, log.SetLineage(lineage), log.Close()))
	return dir
}

func TestOnlyThePredecessorsDiskIsReplaced(t *testing.T) {
	ctx, store := t.Context(), memstore.New(time.Now)
	verdict := func(dir string) string {
		d, err := Decide(ctx, bucket.Inspect(ctx, store), Process{
			Role: presence.Node, ClusterID: "c", MayBegin: true, Prober: presences{}, DataDir: dir, Node: registry.Node{NodeID: "n"},
		})
		switch {
		case errors.Is(err, ErrRestorePending):
			return "waits"
		case errors.As(err, new(*RefusedError)):
			return "refused"
		case err != nil:
			return err.Error()
		case d.Replaced != nil:
			return "replaced"
		}
		return "admitted"
	}
	disks := []string{diskOf(t, "old"), diskOf(t, "other"), diskOf(t, ""), t.TempDir()}
	expect := func(when string, want ...string) {
		t.Helper()
		var got []string
		for _, dir := range disks {
			got = append(got, verdict(dir))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: the old, another, an unnamed and an empty disk are %v, want %v", when, got, want)
		}
	}
	announce := func(p bucket.Predecessor) { testutil.Must(t, p.Store(ctx, store)) }

	announce(bucket.Predecessor{HistoryID: "old"})
	expect("before the snapshot", "waits", "waits", "waits", "waits")
	damaged := diskOf(t, "old")
	testutil.Must(t, os.WriteFile(filepath.Join(damaged, "netsy.db"), make([]byte, 8192), 0o600))
	testutil.Equal(t, "a damaged disk, before the snapshot", verdict(damaged), "waits")
	_, err := store.Put(ctx, objectlog.SnapshotKey(5), []byte("x"), objectstore.Always())
	testutil.Must(t, err)
	expect("after a restore that has retired nothing", "refused", "refused", "refused", "admitted")
	announce(bucket.Predecessor{Retired: true})
	expect("after a predecessor without an id", "refused", "refused", "refused", "admitted")
	announce(bucket.Predecessor{HistoryID: "old", Retired: true})
	announce(bucket.Predecessor{HistoryID: "old"}) // a delayed request
	expect("after the snapshot", "replaced", "refused", "refused", "admitted")

	c, err := registry.New(store, "c").CreateCluster(ctx, registry.Beginning{Origin: 5, Epoch: 1})
	testutil.Must(t, err)
	testutil.Equal(t, "the old disk, once the cluster has begun", verdict(disks[0]), "replaced")
	testutil.Equal(t, "another disk, once the cluster has begun", verdict(disks[1]), "refused")
	announce(bucket.Predecessor{HistoryID: c.HistoryID, Retired: true})
	testutil.Equal(t, "the cluster's own disk, after a forged predecessor", verdict(diskOf(t, c.HistoryID)), "admitted")
}
