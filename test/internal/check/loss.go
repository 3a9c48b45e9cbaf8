package check

import (
	"fmt"
	"slices"
	"time"
)

// Lost checks which of the keys created by ops survived the loss of a disk. They must form a prefix of the writes that
// includes every write acknowledged at least window before the last one. state is the result of reading all keys. Lost
// also returns the number of missing acknowledged writes.
func Lost(ops []Op, state []Event, window time.Duration) (lost int, faults []string) {
	left := map[string]bool{}
	for _, e := range state {
		left[e.Key] = true
	}
	done := slices.DeleteFunc(slices.Clone(ops), func(o Op) bool { return o.Kind != Put || o.Outcome != Done })
	slices.SortFunc(done, func(a, b Op) int { return int(a.Rev - b.Rev) })
	var last time.Duration // a moment before the last acknowledgement
	for _, o := range done {
		last = max(last, o.Call)
	}
	for _, o := range done {
		switch {
		case left[o.Key] && lost > 0:
			faults = append(faults, fmt.Sprintf("%v is there, and an earlier write is lost", o))
		case left[o.Key]:
		case o.Return <= last-window:
			faults = append(faults, fmt.Sprintf("%v is lost, and was acknowledged %v before the last", o, last-o.Return))
			lost++
		default:
			lost++
		}
	}
	return lost, faults
}
