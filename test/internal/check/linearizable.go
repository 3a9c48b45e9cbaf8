package check

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// linearizable searches for a linearization of each key's ops. Unlike [verdict.times] and [verdict.reads], it doesn't
// take the order from the log. It uses the log only to resolve writes in doubt.
func (v *verdict) linearizable(ops []Op, log []Event, patience time.Duration) {
	x := indexOf(changes(log))
	byKey := map[string][]porcupine.Operation{}
	for _, o := range x.settle(ops) {
		if o.Kind == Read && (o.End != "" || !o.Linearizable()) {
			continue
		}
		byKey[o.Key] = append(byKey[o.Key], porcupine.Operation{Input: o, Call: int64(o.Call), Return: int64(o.Return)})
	}
	deadline := time.Now().Add(patience)
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		left := max(time.Until(deadline), time.Millisecond)
		switch porcupine.CheckOperationsTimeout(oneKey(byKey[key]), byKey[key], left) {
		case porcupine.Illegal:
			v.add("no order of the %d ops on %s explains what they saw", len(byKey[key]), key)
		case porcupine.Unknown:
			v.add("nothing is decided: %d ops on %s are too many to order within %v", len(byKey[key]), key, patience)
			return
		}
	}
}

// SettledOps returns the answered ops, plus the writes in doubt that are in the object log, marked Done.
func (e Evidence) SettledOps() []Op {
	log := new(verdict).chain(e.Chunks, e.End) // its faults are for Faults to report
	return indexOf(changes(log)).settle(e.Ops)
}

// settle drops unanswered reads, and writes that the log shows had no effect. Writes in doubt that did take effect
// become Done, with an unbounded return time. To keep the search small, it attributes a deletion to the first
// candidate, unless another op is known to have made it. Only an op that could have made several deletions stays in
// doubt.
func (x index) settle(ops []Op) (out []Op) {
	made := map[*change]bool{}
	for _, o := range ops {
		if o.Write() && o.Outcome == Done {
			for _, c := range x.of(o) {
				made[c] = true
			}
		}
	}
	for _, o := range slices.SortedStableFunc(slices.Values(ops), func(a, b Op) int { return cmp.Compare(a.Call, b.Call) }) {
		if o.Answered() {
			out = append(out, o)
			continue
		}
		if !o.Write() || o.Outcome == Refused {
			continue
		}
		found := slices.DeleteFunc(x.of(o), func(c *change) bool { return made[c] })
		if len(found) == 0 {
			continue
		}
		if len(found) == 1 {
			o.Rev, o.Outcome, made[found[0]] = found[0].Rev, Done, true
		}
		o.Return = math.MaxInt64
		out = append(out, o)
	}
	return out
}

// version identifies a key's current value.
type version struct {
	mod   int64
	value string
}

// oneKey models one key with etcd's conditional writes. A write in doubt whose condition is false has no effect, which
// represents a write that failed or is ordered last.
//
// A value is replaced only after all ops that saw it. That follows from the rest, because no value
// returns. But it spares the search from trying every subset of the reads that waited at a paused node.
func oneKey(ops []porcupine.Operation) porcupine.Model {
	type state struct {
		version
		unseen int // ops that saw this value, and are not ordered yet
	}
	seenBy := map[int64]int{}
	for _, op := range ops {
		if o := op.Input.(Op); (o.Kind == Read || o.Outcome == Refused) && o.Shown && len(o.Saw) > 0 {
			seenBy[o.Saw[0].Rev]++
		}
	}
	step := func(s, input, _ any) (bool, any) {
		o, now := input.(Op), s.(state)
		switch {
		case o.Kind == Read, o.Outcome == Refused:
			if o.Shown && len(o.Saw) > 0 {
				now.unseen--
			}
			return shows(o, now.version) && (o.Kind == Read || !o.refutedBy(now.mod)), now
		case !o.refutedBy(now.mod):
			return o.Outcome == Unknown, now
		case o.Kind == Delete:
			return now.unseen == 0, state{}
		}
		return now.unseen == 0, state{version{mod: o.Rev, value: o.Value}, seenBy[o.Rev]}
	}
	return porcupine.Model{Init: func() any { return state{} }, Step: step}
}

// shows reports whether the value that o observed, if any, is the key's current value.
func shows(o Op, now version) bool {
	switch {
	case !o.Shown:
		return true
	case len(o.Saw) == 0:
		return now == version{}
	default:
		return now == version{mod: o.Saw[0].Rev, value: o.Saw[0].Value}
	}
}
