package watch

import (
	"strings"
	"testing"
	"testing/synctest"
)

func TestStalledStreamsShareABudget(t *testing.T) {
	const streams, writes, value, queue, budget = 100, 200, 200, 16_000, 50_000
	inBubble(t, Options{RingEvents: 1, QueueBytes: queue, BudgetBytes: budget, CatchUpWorkers: 1}, func(r *rig) {
		for range writes {
			r.write("a", strings.Repeat("v", value))
		}
		received := map[*Stream]int{}
		recv := func(s *Stream) {
			resp, err := s.Recv(r.t.Context())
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
		if most := budget + streams*3*queue/overBudgetDivisor; held > most {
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
