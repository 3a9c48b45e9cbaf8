package primary

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/node/internal/replication"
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
	testutil.Heavy(t)
	for name, follower := range map[string]registry.NodeRef{"a voter follows": ref(1), "only a new node follows": ref(3)} {
		t.Run(name, func(t *testing.T) {
			testutil.Bubble(t, func(t *testing.T) {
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
				m.tune = func(c *Config) {
					c.OfferFeed = func(f *replication.Feed) { m.followFeed(follower, f, c.Epoch) }
				}
				m.mustStart()
				if log := w.logged(); log[len(log)-1].Epoch >= m.term.Epoch() {
					t.Fatalf("the term began with the log at %v", log[len(log)-1].Pos())
				}
				m.mustCreate("meanwhile", "v")
				synctest.Wait()
				want := 0
				for _, r := range m.unlogged() {
					want += r.Size()
				}
				if got := int(m.term.Unflushed().Bytes); got < want || got > want+want/100 {
					t.Errorf("after the first write, the backlog has %d bytes, want %d", got, want)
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
	testutil.Bubble(t, func(t *testing.T) {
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
		err = Upload(t.Context(), cfg, StartState{Deferred: w.deferred}, func(context.Context) error { return ErrDeposed })
		if added := len(w.logged()) - before; !errors.Is(err, ErrDeposed) || added > 0 {
			t.Errorf("%d records were uploaded: %v", added, err)
		}
	})
}

// unlogged returns the local records beyond the object log.
func (m *machine) unlogged() (recs []record.Record) {
	log := m.w.logged()
	err := m.st.Records(m.w.t.Context(), log[len(log)-1].Revision+1, m.st.Tail().Revision, func(r *record.Record) error {
		recs = append(recs, *r)
		return nil
	})
	if err != nil {
		m.w.t.Fatal(err)
	}
	return recs
}

// A node has the revisions 2 to 5 beyond the log, and knows that 2 and 3 are committed. The Primary
// of epoch 2 has deferred its seal, and is gone.
func TestSupersededRecordsAreNotUploaded(t *testing.T) {
	testutil.Heavy(t)
	listed := quorum.DeferredSeal{Epoch: 2, Starts: []registry.EpochStart{{Epoch: 2, Revision: 5}}}
	unlisted := quorum.DeferredSeal{Epoch: 2}
	for name, c := range map[string]struct {
		deferred      quorum.DeferredSeal
		lost, elected bool
		want          record.Revision // the last revision of epoch 1 in the log
	}{
		"a Primary":                       {listed, false, true, 4},
		"a Primary after a loss":          {listed, true, true, 4},
		"a stopping node":                 {listed, false, false, 4},
		"0.5.0, a Primary":                {unlisted, false, true, 5},
		"0.5.0, a Primary after a loss":   {unlisted, true, true, 3},
		"0.5.0, a stopping node refrains": {unlisted, false, false, 1},
	} {
		testutil.Bubble(t, func(t *testing.T) {
			w, m := withUnloggedRecords(t)
			w.set(func() {
				if w.epoch, w.deferred = 2, c.deferred; c.lost {
					w.loss.Epoch = 3
				}
			})
			if cfg := m.term.cfg; c.elected {
				m.mustStart()
			} else if cfg.Epoch = 3; (Upload(t.Context(), cfg, StartState{Deferred: c.deferred}, nil) != nil) != (c.want == 1) {
				t.Errorf("%s: the upload should fail only if it is refused", name)
			}
			log := slices.DeleteFunc(w.logged(), func(r record.Record) bool { return r.Epoch > 1 })
			if got := log[len(log)-1].Revision; got != c.want {
				t.Errorf("%s: the log has epoch 1 up to revision %d, want %d", name, got, c.want)
			}
		})
	}
}

// A node has the revisions 2 to 5 of epoch 1 beyond the log, and knows that 2 and 3 are committed.
func TestUploadRespectsTheFloor(t *testing.T) {
	testutil.Heavy(t)
	accepted := registry.Loss{After: 1, Until: 100}
	for name, c := range map[string]struct {
		start StartState
		want  record.Revision // the end of the log; 1 if the upload is refused
	}{
		"it has the lost records":          {StartState{Logged: record.Pos{Epoch: 1, Revision: 5}}, 5},
		"it lacks one":                     {StartState{Logged: record.Pos{Epoch: 1, Revision: 6}}, 1},
		"it lacks a compacted one":         {StartState{Compaction: 6}, 1},
		"a later Primary wrote them":       {StartState{Logged: record.Pos{Epoch: 2, Revision: 4}}, 1},
		"the loss of one is accepted":      {StartState{Logged: record.Pos{Epoch: 1, Revision: 6}, Loss: accepted}, 5},
		"the loss of that term's accepted": {StartState{Logged: record.Pos{Epoch: 2, Revision: 4}, Loss: accepted}, 3},
	} {
		testutil.Bubble(t, func(t *testing.T) {
			w, m := withUnloggedRecords(t)
			cfg := m.term.cfg
			cfg.Epoch = 3
			err := Upload(t.Context(), cfg, c.start, nil)
			testutil.Equal(t, name+": refused", has[*registry.MismatchError](err), c.want == 1)
			log := w.logged()
			testutil.Equal(t, name+": the end of the log", log[len(log)-1].Revision, c.want)
		})
	}
}

// withUnloggedRecords returns a stopped Primary with two committed and two uncommitted revisions beyond the log.
func withUnloggedRecords(t *testing.T) (*world, *machine) {
	w, m, a, b := inQuorum(t)
	m.net.Inject(chunkPuts)
	m.mustCreate("2", "v")
	m.mustCreate("3", "v")
	a.mute(true)
	b.mute(true)
	for _, key := range []string{"4", "5"} {
		go create(t.Context(), m.term, key, "v")
		synctest.Wait()
	}
	m.term.Stop(ErrStopped)
	m.net.Heal()
	return w, m
}
