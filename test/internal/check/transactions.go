package check

import (
	"cmp"
	"errors"
	"math"
	"slices"
)

// transaction is a group of writes from one request. They share their outcome, revision and times.
type transaction struct {
	parts []Op
	rev   int64 // 0 if it had no effect or its revision is unknown
}

// transactions checks atomicity: either all parts took effect in order, alone in one revision, or none did. It returns
// ops with range deletions expanded into single-key deletions, and with unknown outcomes resolved from the log where
// possible.
func (v *verdict) transactions(ops []Op, log []Event) (single []Op) {
	var all []*transaction
	named := map[string]*transaction{}
	for _, o := range ops {
		if o.Txn == "" {
			single = append(single, o)
			continue
		}
		t := named[o.Txn]
		if t == nil {
			t = &transaction{}
			named[o.Txn], all = t, append(all, t)
		}
		t.parts = append(t.parts, o)
	}
	v.locate(all, log)
	slices.SortStableFunc(all, func(a, b *transaction) int { return cmp.Compare(a.met(), b.met()) })
	state, n := newState(), 0
	for _, t := range all {
		for ; n < len(log) && log[n].Rev <= t.met(); n++ {
			state.set(log[n])
		}
		switch {
		case t.parts[0].Outcome == Refused:
			single = append(single, v.refused(t, state)...)
		case t.rev == 0 && slices.ContainsFunc(t.parts, Op.puts): // the log has none of it
			single = append(single, slices.DeleteFunc(t.parts, func(o Op) bool { return !o.puts() })...)
		case t.rev == 0:
			single = append(single, t.parts...)
		default:
			single = append(single, v.whole(t, state, log[n:])...)
		}
	}
	return single
}

// met returns the revision against which the transaction was evaluated.
func (t *transaction) met() int64 {
	if t.parts[0].Outcome == Refused {
		return t.rev
	}
	return t.rev - 1
}

func (o Op) puts() bool { return o.Kind == Put }

// locate finds each transaction's revision. It identifies those in doubt by the values that they put.
func (v *verdict) locate(all []*transaction, log []Event) {
	at := map[[2]string]int64{}
	for _, e := range log {
		if !e.Delete {
			at[[2]string{e.Key, e.Value}] = e.Rev
		}
	}
	for _, t := range all {
		if t.parts[0].Answered() {
			t.rev = t.parts[0].Rev
			continue
		}
		for _, o := range t.parts {
			if o.puts() && t.parts[0].Outcome != Refused {
				t.rev = max(t.rev, at[[2]string{o.Key, o.Value}])
			}
		}
	}
}

// whole checks a committed transaction, given the previous state and the events from its revision onwards.
func (v *verdict) whole(t *transaction, before *state, log []Event) (single []Op) {
	var want []Event
	for _, o := range t.parts {
		o.Outcome, o.Rev = Done, t.rev
		if o.Err != nil { // in doubt until now
			o.Err, o.Return = nil, math.MaxInt64
		}
		if o.puts() {
			want, single = append(want, before.put(o)), append(single, o)
			continue
		}
		for _, old := range before.between(o.Key, o.End) {
			if slices.ContainsFunc(want, func(e Event) bool { return e.Delete && e.Key == old.Key }) {
				continue // ranges may overlap
			}
			want = append(want, Event{Rev: t.rev, Delete: true, Key: old.Key})
			o.Key, o.End, o.If = old.Key, "", Always
			single = append(single, o)
		}
	}
	got := log[:atRevision(log, t.rev)]
	if !slices.Equal(got, want) {
		v.add("a transaction was torn apart: %v is a part of %+v, but revision %d has %+v", t.parts[0], want, t.rev, got)
	}
	return single
}

// put returns the event that o would produce in state s.
func (s *state) put(o Op) Event {
	e := Event{Rev: o.Rev, Key: o.Key, Value: o.Value, Lease: o.Lease, Create: o.Rev, Version: 1}
	if old, ok := s.keys.Get(o.Key); ok {
		e.Create, e.Version = old.Create, old.Version+1
	}
	return e
}

// errOther marks a part of a refused transaction whose own condition may have held.
var errOther = errors.New("refused together with others")

// refused checks a refused transaction against the state in which it was evaluated.
func (v *verdict) refused(t *transaction, met *state) (single []Op) {
	first := t.parts[0]
	if first.Answered() && !slices.ContainsFunc(t.parts, func(o Op) bool { return o.If != Always && o.If != met.mod(o.Key) }) {
		v.add("%v was told that a condition of its transaction did not hold, but all did", first)
	}
	for _, o := range t.parts {
		if o.puts() { // it must not have happened
			o.Err = cmp.Or(o.Err, errOther)
			single = append(single, o)
		}
	}
	return single
}
