package main

import (
	"fmt"
	"slices"
	"time"
)

// printSteady prints the rates and the costs. The first stores are Netsy: with its defaults, with a small cache, and perhaps on two
// machines.
func printSteady(o options, stores []*steadyStore) {
	var names []string
	for _, s := range stores {
		names = append(names, s.Name)
	}
	printRates(o, names, stores)
	printCosts(o, names, stores)
}

func printRates(o options, names []string, stores []*steadyStore) {
	own := max(2, slices.Index(names, twoNodesName)+1)
	columns, peers := append([]string{"a second"}, names...), stores[own:]
	var pairs [][2]*steadyStore
	for i, peer := range peers {
		pairs = append(pairs, [2]*steadyStore{stores[0], peer})
		if i == 0 {
			for _, variant := range stores[1:own] {
				pairs = append(pairs, [2]*steadyStore{variant, peer})
			}
		}
	}
	for _, p := range pairs {
		columns = append(columns, p[0].Name+" × "+p[1].Name)
	}
	title := fmt.Sprintf("%s, %s values of %s bytes, %d compactions of %s updates each; the small cache has %d MiB",
		nodesText(stores[0].Nodes), grouped(o.keys), grouped(o.size), 2*o.rounds, grouped(o.updates), o.cacheMB())
	if slices.ContainsFunc(stores, (*steadyStore).disturbed) {
		title += " (disturbed)"
	}
	table := newTable(o.out, title, columns...)
	row := func(what string, rates func(*steadyStore) []float64) {
		cells := cellsOf(what, stores, func(s *steadyStore) string { return grouped(median(rates(s))) })
		for _, p := range pairs {
			cells = append(cells, ratios(rates(p[0]), rates(p[1])))
		}
		table.row(cells...)
	}
	step := func(what string, rate func(cycle) float64) {
		row(what, func(s *steadyStore) []float64 { return mapped(s.Cycles, rate) })
	}
	step("updates alongside gets, a watch and a compaction", func(c cycle) float64 { return c.Mixed.Rate })
	row("updates, including their compaction", func(s *steadyStore) []float64 {
		compaction := s.perRecord(func(c cost) int64 { return c.Took.Microseconds() }) / 1e6
		return mapped(s.Cycles, func(c cycle) float64 { return 1 / (1/c.Updates.Rate + compaction) })
	})
	step("updates just after a compaction", func(c cycle) float64 { return c.Updates.Rate })
	step("gets", func(c cycle) float64 { return c.Gets.Rate })
	step("keys listed, all in pages of 10,000", func(c cycle) float64 { return c.List.Rate * float64(o.keys) })
	step("creates of one client", func(c cycle) float64 { return c.OneClient.Rate })
}

func printCosts(o options, names []string, stores []*steadyStore) {
	table := newTable(o.out, "The cost per member", append([]string{""}, names...)...)
	row := func(what string, cell func(*steadyStore) string) { table.row(cellsOf(what, stores, cell)...) }
	memory := func(f footprint) string { return fmt.Sprintf("%s (%s)", mib(f.memory.RSS), mib(f.memory.Anon)) }
	disk := func(f footprint) string { return fmt.Sprintf("%.2f", float64(f.disk)/float64(o.keys*o.size)) }
	row("compaction: µs for a record", func(s *steadyStore) string {
		return brief(s.perRecord(func(c cost) int64 { return c.CPU.Microseconds() }))
	})
	row("compaction: KB written for a record", func(s *steadyStore) string {
		return brief(s.perRecord(func(c cost) int64 { return c.Written }) / 1e3)
	})
	row("p99 of updates during a compaction, in ms", func(s *steadyStore) string {
		return millis(median(mapped(s.Cycles, func(c cycle) time.Duration { return c.P99 })))
	})
	row("memory after the fill (anonymous)", func(s *steadyStore) string { return memory(s.filled) })
	row("memory at the end (anonymous)", func(s *steadyStore) string { return memory(s.atEnd) })
	row("disk after the fill, × the values", func(s *steadyStore) string { return disk(s.filled) })
	row("disk at the end, × the values", func(s *steadyStore) string { return disk(s.atEnd) })
}

// cellsOf returns a row with a cell for each store.
func cellsOf(what string, stores []*steadyStore, cell func(*steadyStore) string) []any {
	cells := []any{what}
	for _, s := range stores {
		if len(s.Cycles) == 0 {
			cells = append(cells, "**FAILED**")
		} else {
			cells = append(cells, cell(s))
		}
	}
	return cells
}

// perRecord returns the mean cost of compacting a record. A median would hide work that a store does only now and then.
func (s *steadyStore) perRecord(of func(cost) int64) float64 {
	var sum, records float64
	for _, c := range s.Cycles {
		sum, records = sum+float64(of(c.Compaction)), records+float64(c.Mixed.Ops)
	}
	return sum / records
}

func (s *steadyStore) disturbed() bool {
	return disturbed(&result{Samples: mapped(s.Cycles, func(c cycle) sample { return c.Mixed })})
}
