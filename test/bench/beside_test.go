package main

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestGaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g gaps
		for _, c := range []struct {
			between []time.Duration
			want    time.Duration
		}{{[]time.Duration{2, 9, 3}, 9}, {[]time.Duration{5, 1}, 5}} {
			time.Sleep(time.Hour) // before it begins
			g.begin()
			for _, d := range c.between {
				time.Sleep(d)
				g.note()
			}
			if g.longest != c.want {
				t.Errorf("the longest of %v is %v", c.between, g.longest)
			}
		}
	})
}
