package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"
)

// A load is named by the share of the machine's cores that it leaves idle. Latencies with busy cores mostly measure
// the wait for a processor, so they must not be quoted as what a user will normally see.
const (
	ordinaryIdle = 1.0 / 3 // at least
	overloadIdle = 1.0 / 5 // less than
)

func loadName(idle float64) string {
	switch {
	case idle >= ordinaryIdle:
		return "ordinary"
	case idle >= overloadIdle:
		return "heavy"
	default:
		return "overload"
	}
}

// rateResult holds the rounds of one store at one rate of writes.
type rateResult struct {
	Store  string        `json:"target"`
	Rate   int           `json:"rate"`
	Rounds []phaseResult `json:"rounds"`
}

func (r rateResult) idle() float64 {
	return median(mapped(r.Rounds, func(p phaseResult) float64 { return p.Idle }))
}

func (r rateResult) p99s() []time.Duration {
	return mapped(r.Rounds, func(p phaseResult) time.Duration { return p.P99 })
}

// measureRates repeats the phase "busy" at rising rates, to show at which rate the stores' latencies part.
func measureRates(ctx context.Context, b *builds, o options, r *results) error {
	for _, store := range slices.Repeat(o.installations(etcdName), max(o.turns, 1)) {
		r.attempt(ctx, o, "rates: "+store.name, func() error {
			return withFilledStore(ctx, b, o, store, func(ctx context.Context, k *kubernetesRun) error { return k.raiseRate(ctx, o, r) })
		})
	}
	printRisingRates(o, r.Rates)
	if o.svg == "" || len(r.Rates) == 0 {
		return nil
	}
	return os.WriteFile(o.svg, plotRates(r.Rates), 0o644)
}

// raiseRate finishes all rounds of a rate before the next. Each round compacts earlier writes, so a low rate that
// followed a high one would pay for the high one's compaction.
func (k *kubernetesRun) raiseRate(ctx context.Context, o options, r *results) error {
	for _, rate := range slices.Sorted(slices.Values(o.rates)) {
		o.rate = rate
		result := rateResult{Store: k.t.name, Rate: rate}
		for range o.rounds {
			round, err := k.measure(ctx, o, busyPhase)
			if err != nil {
				return fmt.Errorf("at %d writes a second: %w", rate, err)
			}
			logf("%d writes a second: %s", rate, round)
			result.Rounds = append(result.Rounds, round)
		}
		r.addRate(result)
	}
	return nil
}

// addRate adds the rounds of one turn to those of the same store and rate.
func (r *results) addRate(turn rateResult) {
	i := slices.IndexFunc(r.Rates, func(earlier rateResult) bool { return earlier.Store == turn.Store && earlier.Rate == turn.Rate })
	if i < 0 {
		r.Rates = append(r.Rates, turn)
		return
	}
	r.Rates[i].Rounds = append(r.Rates[i].Rounds, turn.Rounds...)
}

// printRisingRates prints a row for each rate and store. CPU and bytes are those of all rounds together, because a median
// would leave out the snapshots. The other figures are medians of the rounds.
func printRisingRates(o options, all []rateResult) {
	title := fmt.Sprintf("%s pods; %d × %d × %v at each rate, each with a compaction", grouped(o.pods), max(o.turns, 1), o.rounds, o.period)
	table := newTable(o.out, title, "writes a second", "store", "load", "idle", "other processes", "median of writes, ms", "p99 of writes, ms",
		"p99 of watch lag, ms", "cores of the members", "MB written a minute", "peak anonymous memory", "snapshots", "failed writes")
	byRate := slices.SortedStableFunc(slices.Values(all), func(a, b rateResult) int { return a.Rate - b.Rate })
	for _, r := range byRate {
		p50 := median(mapped(r.Rounds, func(p phaseResult) time.Duration { return p.P50 }))
		lag := median(mapped(r.Rounds, func(p phaseResult) time.Duration { return p.LagP99 }))
		others := median(mapped(r.Rounds, func(p phaseResult) float64 { return p.shareOfCores(p.OtherCPU) }))
		var sum phaseResult
		for _, p := range r.Rounds {
			sum.Took += p.Took
			sum.CPU += p.CPU
			sum.Written += p.Written
			sum.Snapshots += p.Snapshots
			sum.Failed += p.Failed
			sum.Memory.Anon = max(sum.Memory.Anon, p.Memory.Anon)
		}
		table.row(grouped(r.Rate), r.Store, loadName(r.idle()), percent(r.idle()), percent(others), millis(p50), spreadOf(r.p99s(), millis), millis(lag),
			fmt.Sprintf("%.2f", share(sum.CPU, sum.Took)), grouped(float64(sum.Written)/1e6/sum.Took.Minutes()), mib(sum.Memory.Anon), sum.Snapshots, sum.Failed)
	}
}
