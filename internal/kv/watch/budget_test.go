package watch

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
)

func TestStalledStreamsShareABudget(t *testing.T) {
	const streams, writes, value, queue, budget = 100, 200, 200, 64_000, 50_000
	inBubble(t, Options{RingEvents: 1, QueueBytes: queue, BudgetBytes: budget, CatchUpWorkers: 1}, func(r *rig) {
		for range writes {
			r.write("a", strings.Repeat("v", value))
		}
		received := map[*Stream]int{}
		recv := func(s *Stream) {
			resp, err := recvIdle(s)
			if err != nil {
				r.t.Fatal(err)
			}
			received[s] += len(resp.Events)
		}
		held := 0
		for range streams {
			s := r.stream()
			r.create(s, on("a", "", 2))
			for range 3 { // the confirmation, and the two responses that gRPC takes
				recv(s)
				synctest.Wait()
			}
			held += received[s]*value + s.pending
		}
		if most := budget + streams*3*queue/shortQueueDivisor; held > most {
			t.Errorf("stalled streams hold %d bytes, want at most %d", held, most)
		}
		for s := range received {
			for received[s] < writes {
				recv(s)
			}
			r.write("a", "left in the queue")
			s.Close()
		}
		if left := r.hub.held.Load(); left != 0 {
			t.Errorf("closed streams still count for %d bytes", left)
		}
	})
}

func TestLargeEventsWaitForMemory(t *testing.T) {
	const streams, value, budget = 20, 200_000, 590_000 // three values fill the budget, and three are lent
	inBubble(t, Options{RingEvents: 1, BudgetBytes: budget}, func(r *rig) {
		large := strings.Repeat("v", value)
		for i := range streams {
			r.write(fmt.Sprint(i), large)
		}
		r.write("small", "v")
		resume := func(key string) *Stream {
			s := r.stream()
			r.create(s, on(key, "", 2))
			synctest.Wait()
			return s
		}
		var stalled []*Stream
		for i := range streams {
			stalled = append(stalled, resume(fmt.Sprint(i)))
		}
		if held, most := r.hub.held.Load(), int64(2*budget+value); held > most {
			r.t.Errorf("stalled streams hold %d bytes, want at most %d", held, most)
		}
		for i, s := range stalled {
			if got, want := s.Obstructs(), 3 <= i && i < 6; got != want {
				r.t.Errorf("stream %d obstructs: %v, want only those that have borrowed", i, got)
			}
		}

		live, skipped := resume("live"), resume("skipped")
		r.write("live", large)
		r.store.write("skipped", large)
		r.hub.SkipTo(r.store.rev)
		for name, s := range map[string]*Stream{"live": live, "skipped": skipped, "small": resume("small"), "held": resume("0")} {
			if got := len(r.drain(s)); got != 2 {
				r.t.Errorf("the watch of a %s value got %d responses, want 2", name, got)
			}
		}

		stalled[6].Close() // it has nothing to repay
		stalled[3].Close()
		for i := 7; i < streams-1; i++ {
			synctest.Wait()
			if stalled[i+1].pending > 0 || len(r.drain(stalled[i])) != 2 {
				r.t.Fatalf("want stream %d to get its value next", i)
			}
		}
		r.hub.Close(nil)
		if held, values := r.hub.held.Load(), len(r.hub.values.held); held != 0 || values != 0 || lentBy(r.hub) != 0 {
			r.t.Errorf("a closed hub holds %d bytes and %d values, and has lent %d, want none", held, values, lentBy(r.hub))
		}
	})
}

func TestStreamHasOneLimit(t *testing.T) {
	const watches = 100
	inBubble(t, Options{QueueBytes: 10 * tinyEvent, BudgetBytes: 10 * tinyEvent}, func(r *rig) {
		s := r.stream()
		for range watches {
			r.create(s, on("a", "", 0))
		}
		r.write("a", "1")
		if len(r.hub.lagging) > 0 {
			r.t.Error("watches lag, want an empty queue to take the whole revision")
		}
		first := s.pending
		r.write("a", "2")
		synctest.Wait()
		if s.pending != first {
			r.t.Errorf("a full queue grew from %d to %d bytes", first, s.pending)
		}
		if !s.Obstructs() || r.stream().Obstructs() {
			r.t.Error("want only the stream that overdraws the budget to obstruct")
		}
		if got := strings.Count(fmt.Sprint(r.drain(s)), "PUT"); got != 2*watches {
			r.t.Errorf("got %d events, want %d", got, 2*watches)
		}
	})
}
