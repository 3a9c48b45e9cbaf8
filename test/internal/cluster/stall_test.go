//go:build linux

package cluster

import (
	"testing"
	"time"
)

// skipSpy notes a skip instead of skipping.
type skipSpy struct {
	testing.TB
	skipped bool
}

func (s *skipSpy) Skipf(string, ...any) { s.skipped = true }

func TestOnlyAStallAtTheFailureExcusesIt(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	for _, c := range []struct {
		from, to int64
		excused  bool
	}{{1, 9, false}, {9, 11, true}, {9, 30, true}, {11, 11, true}, {14, 20, true}, {16, 20, false}} {
		w := &stallWatch{lastTick: at(10)}
		for now := at(12); now.Before(at(30)); now = now.Add(stallLimit / 2) {
			w.tick(now)
		}
		excused, spy := w.excuse(Span{at(c.from), at(c.to)}, "a failure"), &skipSpy{}
		w.skipIfExcused(spy)
		if excused != c.excused || spy.skipped != c.excused {
			t.Errorf("a stall from 10 to 12, a failure from %d to %d: excused %v, skipped %v", c.from, c.to, excused, spy.skipped)
		}
	}
}
