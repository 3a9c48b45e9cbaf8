package primary

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/cluster/replication"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestMayDeferSeal(t *testing.T) {
	const seal = 200_000
	logged := record.Pos{Epoch: 3, Revision: 50}
	obstacles := []func(*StartState){
		func(s *StartState) { s.Durability.Mode = registry.ModeObjectStorage },
		func(s *StartState) { s.Durability.Voters = s.Durability.Voters[:1] },
		func(s *StartState) { s.Durability.Local = &registry.Local{Node: ref(1)} },
		func(s *StartState) { s.Loss.Epoch++ },
		func(s *StartState) { s.Loss.Until++ },
		func(s *StartState) { s.Compaction++ },
		func(s *StartState) { s.Reserved-- },
	}
	for set := range 1 << len(obstacles) {
		s := StartState{ // every value is at its limit
			Durability: registry.Durability{Mode: registry.ModeQuorum, Quorum: -1, Voters: []registry.NodeRef{ref(1), ref(2)}},
			Loss:       registry.Loss{Epoch: 3, Until: 50}, Compaction: 50, Reserved: seal + jumpMargin,
		}
		for i, apply := range obstacles {
			if set>>i&1 != 0 {
				apply(&s)
			}
		}
		if got := mayDeferSeal(s, logged, seal); got != (set == 0) {
			t.Errorf("%+v: %v", s, got)
		}
	}
}

// A Primary starts with a backlog of ten chunks, each of which takes a second to upload.
func TestStartWithALongBacklog(t *testing.T) {
	for name, tc := range map[string]struct {
		follower    registry.NodeRef
		oldNodes    error
		servesEarly bool
	}{
		"a voter follows":            {follower: ref(1), servesEarly: true},
		"only a new node follows":    {follower: ref(3)},
		"a node of an older version": {follower: ref(1), oldNodes: &OldNodesError{}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, m, _ := inOutage(t)
				for i := range 40 {
					m.mustCreate(fmt.Sprint("big", i), strings.Repeat("v", 1<<20))
				}
				m.halt()
				m.boot()
				m.net.Heal()
				m.net.Inject(func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
					if len(r.Body) > 0 {
						time.Sleep(time.Second)
					}
					return next(ctx, r)
				})
				w.set(func() { w.reserveErr = tc.oldNodes })
				m.tune = func(c *Config) {
					c.OfferFeed = func(f *replication.Feed) { m.followFeed(tc.follower, f, c.Epoch) }
				}
				m.mustStart()
				if log := w.logged(); (log[len(log)-1].Epoch < m.term.Epoch()) != tc.servesEarly {
					t.Fatalf("the term began with the log at %v", log[len(log)-1].Pos())
				}
				m.mustCreate("meanwhile", "v")
				if got := m.term.Unflushed().Bytes >> 20; tc.servesEarly && (got < 30 || got > 36) {
					t.Errorf("after the first write, the backlog has %d MiB", got)
				}
				time.Sleep(time.Minute)
				m.agree()
				checkConsistent(t, w.logged())
				if got := m.term.Unflushed(); got != (Unflushed{}) {
					t.Errorf("the backlog remains: %+v", got)
				}
			})
		})
	}
}

// A snapshot at the end of the log hides the epoch of the last writer, so an upload must check cluster.json.
func TestUploadAfterASnapshotChecksTheEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, m, _ := inOutage(t)
		m.mustCreate("not uploaded", "v")
		m.term.Stop(ErrStopped)
		m.net.Heal()
		cfg := m.term.cfg
		draft, _, err := cfg.Snapshots.Merge(t.Context(), cfg.Log, snapshot.MergeOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer draft.Close()
		if _, err := cfg.Snapshots.Publish(t.Context(), draft, nil); err != nil {
			t.Fatal(err)
		}
		cfg.Epoch++
		before := len(w.logged())
		err = Upload(t.Context(), cfg, func(context.Context) error { return ErrDeposed })
		if added := len(w.logged()) - before; !errors.Is(err, ErrDeposed) || added > 0 {
			t.Errorf("%d records were uploaded: %v", added, err)
		}
	})
}
