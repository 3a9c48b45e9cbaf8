package watch

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/netsy-io/netsy/internal/base/testutil"
	"github.com/netsy-io/netsy/pkg/record"
)

// stepsOf returns the revisions at which one worker reads, for the watches that create makes while it is busy.
func stepsOf(r *rig, create func()) []record.Revision {
	busy := make(chan struct{})
	r.store.gate = func() { <-busy }
	r.resume(on("busy", "", 2))
	create()
	close(busy)
	synctest.Wait()
	return r.store.calls[1:]
}

func TestStreamsShareOneRound(t *testing.T) {
	const watches = 40
	inBubble(t, Options{RingEvents: 1, CatchUpWorkers: 1}, func(r *rig) {
		r.write("busy", "v")
		for i := range watches + 1 {
			r.write(numbered(i), "v")
		}
		steps := stepsOf(r, func() {
			streams := []*Stream{r.stream(), r.stream()}
			for i := range watches {
				r.create(streams[i/25], on(numbered(i), "", int64(3+i)))
			}
		})
		testutil.Equal(r.t, "the number of steps", len(steps), watches)
		testutil.Equal(r.t, "the step after the first stream's first", steps[1], 3+25)
		if !slices.IsSorted(steps[2:]) {
			r.t.Errorf("the steps began at %v, want the order of the history", steps)
		}
	})
}

func TestLiveEventsGoBeforeReplays(t *testing.T) {
	inBubble(t, Options{RingEvents: 1, CatchUpWorkers: 1}, func(r *rig) {
		r.write("busy", "v", "old", "v")
		r.resume(on("live", "", 0))
		steps := stepsOf(r, func() {
			r.resume(on("old", "", 2))
			r.store.write("live", "v")
			r.hub.SkipTo(3)
		})
		if want := []record.Revision{3, 2}; !slices.Equal(steps, want) {
			r.t.Errorf("the steps began at %v, want %v", steps, want)
		}
	})
}

func TestStreamsTakeTurnsForLiveEvents(t *testing.T) {
	inBubble(t, Options{RingEvents: 1, CatchUpWorkers: 1}, func(r *rig) {
		r.write("busy", "v", "old", "v")
		many := r.stream()
		for range 100 {
			r.create(many, on("many", "", 0))
		}
		r.resume(on("one", "", 0))
		steps := stepsOf(r, func() {
			for _, key := range []string{"many", "one"} {
				r.store.write(key, "v")
				r.hub.SkipBetween(r.store.rev, []byte(key), []byte(key))
			}
		})
		testutil.Equal(r.t, "the number of steps before the single watch's", slices.Index(steps, 4), 1)
	})
}

func TestFullStreamSendsFewWatchesIntoTheRound(t *testing.T) {
	inBubble(t, Options{RingEvents: 1, CatchUpWorkers: 1, QueueBytes: tinyEvent}, func(r *rig) {
		r.write("a", "v", "busy", "v")
		s := r.stream()
		stepsOf(r, func() {
			for range 100 {
				r.create(s, on("a", "", 2))
			}
		})
		busy := make(chan struct{})
		defer close(busy)
		r.store.gate = func() { <-busy }
		r.drain(s)
		synctest.Wait()
		testutil.Equal(r.t, "the number of watches in the round", s.replays.turns, 1)
	})
}
