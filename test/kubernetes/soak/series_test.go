package soak

import (
	"math"
	"slices"
	"testing"
)

type point struct{ seconds, value float64 }

// A series is one measurement over time.
type series []point

func seriesOf(samples []sample, name string) (s series) {
	for _, sample := range samples {
		if value, ok := sample[name]; ok {
			s = append(s, point{sample["seconds"], value})
		}
	}
	return s
}

// rate turns a counter into its increase per second, over spans of at least a minute.
func (s series) rate() (rates series) {
	from := 0
	for i, p := range s {
		if span := p.seconds - s[from].seconds; span >= 60 {
			rates = append(rates, point{p.seconds, (p.value - s[from].value) / span})
			from = i
		}
	}
	return rates
}

// mean returns the mean of the points after from and up to to, or NaN if there are none.
func (s series) mean(from, to float64) float64 {
	var sum, n float64
	for _, p := range s {
		if from < p.seconds && p.seconds <= to {
			sum, n = sum+p.value, n+1
		}
	}
	return sum / n
}

// last returns the latest value, or 0.
func (s series) last() float64 {
	if len(s) == 0 {
		return 0
	}
	return s[len(s)-1].value
}

// tolerance is the change from one third of the soak to the next that still counts as level.
const tolerance = 0.1

// A trend is the means of a series in the middle and the last third of a soak. The first third is for filling caches
// and history. Means are compared, and not peaks, because compaction and clean-up make most series saw-toothed.
type trend struct{ middle, last float64 }

func (s series) trend(end float64) trend {
	return trend{s.mean(end/3, end*2/3), s.mean(end*2/3, end)}
}

// levelsOff reports whether resource usage has stopped growing. A missing or zero series wasn't measured, and fails.
func (t trend) levelsOff() bool { return t.last > 0 && t.last <= t.middle*(1+tolerance) }

// holdsUp reports whether the load was sustained. Usage would also level off in a cluster that did less and less work.
func (t trend) holdsUp() bool { return t.middle > 0 && t.last >= t.middle*(1-tolerance) }

func TestTrend(t *testing.T) {
	const end = 7200
	for _, c := range []struct {
		name               string
		value              func(seconds float64) float64
		until              float64
		levelsOff, holdsUp bool
	}{
		{"constant", func(float64) float64 { return 5 }, end, true, true},
		{"fills, then stays", func(s float64) float64 { return min(s, end/3) }, end, true, true},
		{"saw teeth", func(s float64) float64 { return math.Mod(s, 420) }, end, true, true},
		{"grows by 9%", func(s float64) float64 { return math.Pow(1.09, 3*s/end) }, end, true, true},
		{"grows by 11%", func(s float64) float64 { return math.Pow(1.11, 3*s/end) }, end, false, true},
		{"leak below saw teeth", func(s float64) float64 { return math.Mod(s, 420) + s/50 }, end, false, true},
		{"late leak", func(s float64) float64 { return 100 + max(0, s-6600) }, end, false, true},
		{"shrinks by 9%", func(s float64) float64 { return math.Pow(0.91, 3*s/end) }, end, true, true},
		{"shrinks by 11%", func(s float64) float64 { return math.Pow(0.89, 3*s/end) }, end, true, false},
		{"zero", func(float64) float64 { return 0 }, end, false, false},
		{"ends early", func(float64) float64 { return 5 }, end / 2, false, false},
		{"missing", nil, 0, false, false},
	} {
		var s series
		for at := 15.0; at <= c.until; at += 15 {
			s = append(s, point{at, c.value(at)})
		}
		if got := s.trend(end); got.levelsOff() != c.levelsOff || got.holdsUp() != c.holdsUp {
			t.Errorf("%s: %+v: levels off: %t, holds up: %t", c.name, got, got.levelsOff(), got.holdsUp())
		}
	}
}

func TestRate(t *testing.T) {
	got := series{{0, 100}, {30, 100}, {60, 220}, {160, 520}, {170, 900}}.rate()
	if want := (series{{60, 2}, {160, 3}}); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
