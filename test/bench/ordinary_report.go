package main

import (
	"fmt"
	"slices"
)

// printOrdinary prints a column for each store, and the ratios of the first store to the others.
func printOrdinary(o options, stores []*ordinaryStore) {
	if len(stores) == 0 {
		return
	}
	title := fmt.Sprintf("%d nodes, %s values of %s bytes, %d operations a second, %d periods of %s; sums over the members",
		ordinaryNodes, grouped(o.keys), grouped(o.size), o.rate, ordinaryPeriods, seconds(o.period))
	if slices.ContainsFunc(stores, (*ordinaryStore).disturbed) {
		title += " (disturbed)"
	}
	columns := []string{""}
	for _, s := range stores {
		columns = append(columns, s.Name)
	}
	for _, s := range stores[1:] {
		columns = append(columns, stores[0].Name+" ÷ "+s.Name)
	}
	table := newTable(o.out, title, columns...)
	row := func(what string, figures func(*ordinaryStore) []float64) {
		cells := []any{what}
		for _, s := range stores {
			cells = append(cells, meanAndRange(figures(s)))
		}
		for _, s := range stores[1:] {
			cells = append(cells, ratio(mean(figures(stores[0])), mean(figures(s))))
		}
		table.row(cells...)
	}
	loaded := func(what string, of func(period) float64) {
		row(what, func(s *ordinaryStore) []float64 { return mapped(s.Periods, of) })
	}
	memory := func(what string, of func(residence) int64) {
		row(what, func(s *ordinaryStore) []float64 { // the earlier periods still show the fill
			return mapped(s.Periods[len(s.Periods)-1].Memory, func(r residence) float64 { return float64(of(r)) / (1 << 20) })
		})
	}
	idle := func(what string, of func(period) float64) {
		row(what, func(s *ordinaryStore) []float64 { return []float64{of(s.Idle)} })
	}
	cpu := func(p period) float64 { return 100 * share(p.CPU, p.Took) }
	loaded("operations a second", func(p period) float64 { return p.Rate })
	loaded("CPU, % of a core", cpu)
	memory("anonymous memory, MiB", func(r residence) int64 { return r.Anon })
	memory("resident memory, MiB", func(r residence) int64 { return r.RSS })
	loaded("median latency, ms", func(p period) float64 { return p.P50.Seconds() * 1e3 })
	loaded("p99 latency, ms", func(p period) float64 { return p.P99.Seconds() * 1e3 })
	loaded("KB written to the disks per operation", func(p period) float64 { return float64(p.Disk) / 1e3 / float64(p.Ops) })
	loaded("KB added to the bucket per operation", func(p period) float64 { return float64(p.Bucket) / 1e3 / float64(p.Ops) })
	idle("idle: CPU, % of a core", cpu)
	idle("idle: KB written a second", func(p period) float64 { return float64(p.Disk) / 1e3 / p.Took.Seconds() })
	fmt.Fprintf(o.out, "\nIn each period, %s completed %v snapshots and %v sweeps.\n", stores[0].Name,
		mapped(stores[0].Periods, func(p period) float64 { return p.Snapshots }), mapped(stores[0].Periods, func(p period) float64 { return p.Sweeps }))
}

func (s *ordinaryStore) disturbed() bool {
	return disturbed(&result{Samples: mapped(s.Periods, func(p period) sample { return p.sample })})
}

func meanAndRange(vs []float64) string {
	low, high := brief(slices.Min(vs)), brief(slices.Max(vs))
	if low == high {
		return low
	}
	return fmt.Sprintf("%s (%s to %s)", brief(mean(vs)), low, high)
}

func ratio(a, b float64) string {
	if b == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f", a/b)
}
