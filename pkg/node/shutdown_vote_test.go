package node

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// The first upload fails, and an elector names a Primary during the second. The simulation tests whole clusters.
func TestLeave(t *testing.T) {
	ctx := t.Context()
	must := func(c registry.Cluster, err error) registry.Cluster {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	store, err := mvcc.Open(ctx, mvcc.Options{Dir: t.TempDir(), ClusterID: "c", NodeID: "a"})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	voters := []registry.NodeRef{{NodeID: "a", Incarnation: "i"}, {NodeID: "b", Incarnation: "i"}, {NodeID: "c", Incarnation: "i"}}
	reg := registry.ForServer(memstore.New(nil), "c", nil)
	must(reg.EnsureCluster(ctx, registry.QuorumMajority))
	elect := func() {
		must(reg.UpdateCluster(ctx, func(c *registry.Cluster) error {
			c.Epoch, c.Primary, c.Durability.Mode, c.Durability.Voters = c.Epoch+1, voters[1], registry.ModeQuorum, voters
			return nil
		}))
	}
	elect()

	errUpload := errors.New("the upload fails")
	v := &leaver{Self: voters[0], Store: store, Registry: reg, Upload: func(_ context.Context, c *registry.Cluster) error {
		if c.Epoch == 2 {
			return errUpload
		}
		elect()
		return nil
	}}
	for i, want := range []struct {
		err             error
		epoch, promised record.Epoch
		promises        int
	}{{errUpload, 2, 2, 2}, {registry.ErrConflict, 4, 3, 2}, {nil, 5, 5, 1}, {nil, 5, 5, 1}} {
		err := v.Leave(ctx, must(reg.Cluster(ctx)))
		c, promised := must(reg.Cluster(ctx)), store.ElectionState().Promised
		if !errors.Is(err, want.err) || c.Epoch != want.epoch || promised != want.promised ||
			quorum.NeededPromises(c.Durability) != want.promises || quorum.Needs(c.Durability, v.Self) != (err != nil) {
			t.Fatalf("attempt %d: %v, epoch %d, promised %d, %+v; want %+v", i+1, err, c.Epoch, promised, c.Durability, want)
		}
	}
}

func TestUploadPatience(t *testing.T) {
	for _, c := range []struct {
		flushMinutes int
		stop, want   time.Duration
	}{
		{0, defaultStopTimeout, 9 * time.Second},
		{1, 10 * time.Minute, 9 * time.Second},
		{60, defaultStopTimeout, 9 * time.Second},
		{0, 5 * time.Second, 4 * time.Second},
	} {
		s := primary.BareSettings()
		s.Replication.ChunkBuffer.ThresholdAgeMinutes = c.flushMinutes
		o := Options{Settings: func() primary.Settings { return s }, Stop: Stop{Timeout: c.stop}}
		if got := o.uploadPatience(); got != c.want {
			t.Errorf("uploads after %d minutes, and a stop of %v: got %v, want %v", c.flushMinutes, c.stop, got, c.want)
		}
	}
}
