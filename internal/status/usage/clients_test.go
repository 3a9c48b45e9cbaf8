package usage

import (
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func TestWritesOfTheLastMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Clients
		for range 300 {
			c.Wrote(time.Hour, true)
			time.Sleep(time.Second)
		}
		if r := c.Report(); r.Writes != 55 || r.FailedWrites != 55 {
			t.Errorf("after five minutes: %v", r)
		}
		time.Sleep(time.Minute)
		for i := range 1000 {
			c.Wrote(time.Duration(i)*time.Microsecond, false)
		}
		near := func(got int64, want float64) bool { return math.Abs(float64(got)/want-1) < 0.1 }
		if r := c.Report(); r.Writes != 1000 || r.FailedWrites != 0 || !near(r.WriteMedianNanos, 500e3) || !near(r.WriteP99Nanos, 990e3) {
			t.Errorf("after a pause: %v", r)
		}
	})
}
