package main

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestOutage(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		lost func(sent time.Duration) bool
		want time.Duration
	}{
		"none":         {func(time.Duration) bool { return false }, probeEvery},
		"at once":      {func(d time.Duration) bool { return d < 2000*ms }, 2000 * ms},
		"begins late":  {func(d time.Duration) bool { return d > 300*ms && d < 3000*ms }, 3000 * ms},
		"keeps coming": {func(d time.Duration) bool { return d%time.Second < 500*ms }, longestOutage},
	} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			got := outage(t.Context(), func(ctx context.Context) error {
				if c.lost(time.Since(begun)) {
					<-ctx.Done()
				}
				return ctx.Err()
			})
			if got != c.want {
				t.Errorf("%s: got %v, want %v", name, got, c.want)
			}
		})
	}
}
