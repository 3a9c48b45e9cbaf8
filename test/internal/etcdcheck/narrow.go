package etcdcheck

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/netsy-io/netsy/test/internal/check"
)

// endOfTime is the Return of an op that may take effect at any later moment.
const endOfTime = math.MaxInt64

// narrow shortens each op to one nanosecond between its call and its return, in the order of the revisions wherever
// the times allow that. Dozens of calls overlap after an outage, and a search among their orders takes exponential time.
//
// Narrowing can't hide a fault, because an order that fits the shorter intervals also fits the real ones.
// Only a serializable read may leave its interval: it promises nothing about time.
func narrow(ops []check.Op) []check.Op {
	ops = slices.Clone(ops)
	for i, o := range ops {
		if o.Serializable {
			ops[i].Call, ops[i].Return = 0, endOfTime
		}
	}
	slices.SortStableFunc(ops, func(a, b check.Op) int {
		return cmp.Or(cmp.Compare(place(a), place(b)), cmp.Compare(a.Call, b.Call))
	})
	var taken time.Duration
	for i := range ops {
		o := &ops[i]
		o.Call = min(max(o.Call, taken+1), o.Return-1)
		o.Return = o.Call + 1
		taken = max(taken, o.Return)
	}
	return ops
}

// place puts the write that made a revision before the ops that saw this revision.
func place(o check.Op) int64 {
	if madeRevision(o) {
		return 2 * o.Rev
	}
	return 2*o.Rev + 1
}

func madeRevision(o check.Op) bool { return o.Write() && o.Outcome == check.Done }
