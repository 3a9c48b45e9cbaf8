package health

import (
	"testing"
	"time"
)

func TestProbeDue(t *testing.T) {
	for doubts, every := range map[probeReasons]time.Duration{
		{trouble: true}:                  time.Second,
		{trouble: true, noElector: true}: 2 * time.Second,
		{noElector: true}:                10 * time.Second,
		{noPrimary: true, written: true}: 10 * time.Second,
		{written: true}:                  20 * time.Second,
		{}:                               time.Hour,
	} {
		for since := time.Second; since < time.Hour; since += time.Second {
			if got := doubts.probeDue(since); got != (since >= every) {
				t.Fatalf("%+v after %v: got %t, want a probe every %v", doubts, since, got, every)
			}
		}
	}
}
