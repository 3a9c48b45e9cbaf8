package watch

import (
	"context"
	"errors"
	"fmt"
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

func TestLargeEventsWaitForMemory(t *testing.T) {
	const streams, value, budget = 20, 200_000, 450_000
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
		first, last := stalled[0], stalled[streams-1]
		if !first.Obstructs() || last.Obstructs() {
			r.t.Error("want only streams that hold a value to obstruct")
		}
		live := resume("live")
		r.write("live", large)
		for name, s := range map[string]*Stream{"live": live, "small": resume("small"), "held": resume("0")} {
			if got := len(r.drain(s)); got != 2 {
				r.t.Errorf("the watch of a %s value got %d responses, want 2", name, got)
			}
		}
		r.drain(last)
		if _, err := recvIdle(last); !errors.Is(err, context.DeadlineExceeded) {
			r.t.Fatalf("got %v, want the watch to keep waiting", err)
		}
		first.Close()
		if got := len(r.drain(last)); got != 1 {
			r.t.Errorf("got %d responses once there was room, want 1", got)
		}
		r.hub.Close(nil)
		if held, values := r.hub.held.Load(), len(r.hub.values.held); held != 0 || values != 0 {
			r.t.Errorf("a closed hub holds %d bytes and %d values, want none", held, values)
		}
	})
}
