package main

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
)

type figure struct{ what, value string }

func (r phaseResult) figures() []figure {
	task := "-"
	if r.Task > 0 {
		task = seconds(r.Task)
	}
	return []figure{
		{"length", seconds(r.Took)},
		{"the lists or the replacement", task},
		{"load", fmt.Sprintf("%s: %s idle", loadName(r.Idle), percent(r.Idle))},
		{"writes", grouped(r.Writes)},
		{"failed writes and gets", fmt.Sprint(r.Failed, " and ", r.FailedReads)},
		{"median of writes, ms", millis(r.P50)},
		{"p99 of writes, ms", millis(r.P99)},
		{"slowest write, ms", millis(r.Slowest)},
		{"longest time without writes, ms", millis(r.Gap)},
		{"p99 of gets, ms", millis(r.ReadP99)},
		{"p99 of watch lag, ms", millis(r.LagP99)},
		{"longest watch lag, ms", millis(r.LongestLag)},
		{"cancelled watches", strconv.Itoa(r.Cancelled)},
		{"CPU of the members", seconds(r.CPU)},
		{"CPU of the S3 server", seconds(r.S3CPU)},
		{"CPU of the clients", seconds(r.ClientCPU)},
		{"CPU of other processes", seconds(r.OtherCPU)},
		{"MB written to the members' disks", grouped(r.Written / 1e6)},
		{"MB added to the bucket", grouped(r.Bucket / 1e6)},
		{"largest data directory, MB", grouped(r.Disk / 1e6)},
		{"peak anonymous memory of a member", mib(r.Memory.Anon)},
		{"peak resident memory of a member", mib(r.Memory.RSS)},
		{"Netsy's snapshots and sweeps", fmt.Sprint(r.Snapshots, " and ", r.Sweeps)},
		{"result", cmp.Or(r.Error, "ok")},
	}
}

func (r phaseResult) String() string {
	s := r.Store + ", " + r.Phase
	for _, f := range r.figures() {
		s += " | " + f.what + ": " + f.value
	}
	return s
}

// printPhases prints a table for each phase, with a column for each store.
func printPhases(o options, all []phaseResult) {
	for _, p := range phases {
		stores := slices.DeleteFunc(slices.Clone(all), func(r phaseResult) bool { return r.Phase != p.name })
		if len(stores) == 0 {
			continue
		}
		title := fmt.Sprintf("%s pods; %s", grouped(o.pods), p.what)
		names := mapped(stores, func(r phaseResult) string { return r.Store })
		table := newTable(o.out, title, append([]string{p.name}, names...)...)
		for i, f := range stores[0].figures() {
			values := mapped(stores, func(r phaseResult) any { return r.figures()[i].value })
			table.row(append([]any{f.what}, values...)...)
		}
	}
}
