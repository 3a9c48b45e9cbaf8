package simulation

import (
	"context"
	"testing"
	"time"
)

// TestHedgedPuts has every write commit in a distant bucket that is often slow. So Primaries hedge many PUTs, and the
// cancelled ones land up to a minute later, when compactors have freed their slots.
func TestHedgedPuts(t *testing.T) {
	if testing.Short() {
		t.Skip("takes a while")
	}
	var abandoned int64
	for seed := range uint64(4) {
		s := newSwarm(seed, 20*time.Second)
		s.Nodes, s.Spare, s.Quorum, s.Window, s.CommitInterval, s.Think = 1+int(seed%2), 0, 0, 0, 0, 20*time.Millisecond
		s.Store = delays{Usual: 60 * time.Millisecond, Most: time.Second, Odd: 0.05}
		s.Snapshots = compaction{Compactors: 2, Every: time.Second, Records: 1, Retention: time.Millisecond, Keep: 2}
		simulate(t, s, func(w *world, ctx context.Context) {
			w.storm(ctx)
			abandoned += w.bucket.abandoned.Load()
		})
	}
	t.Logf("%d PUTs were abandoned", abandoned)
	if abandoned == 0 {
		t.Error("no PUT was hedged")
	}
}
