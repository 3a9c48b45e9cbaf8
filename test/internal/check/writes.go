package check

import "time"

// change is a log event, with the revision that it replaced.
type change struct {
	Event
	prev    int64 // the key's previous mod revision, or 0 if it didn't exist
	claimed bool  // some op made this change, or may have
}

// changes annotates each event with the key's previous mod revision.
func changes(log []Event) []*change {
	mod := map[string]int64{}
	var out []*change
	for _, e := range log {
		out = append(out, &change{Event: e, prev: mod[e.Key]})
		if mod[e.Key] = e.Rev; e.Delete {
			delete(mod, e.Key)
		}
	}
	return out
}

// index finds the changes that an op can have made.
type index map[[3]string][]*change

func indexOf(changes []*change) index {
	x := index{}
	for _, c := range changes {
		k := identity(c.Delete, c.Key, c.Value)
		x[k] = append(x[k], c)
	}
	return x
}

func identity(del bool, key, value string) [3]string {
	if del {
		return [3]string{"delete", key}
	}
	return [3]string{"put", key, value}
}

// of returns the changes that o could have made. They match its key, value and condition, and its revision if it was
// acknowledged.
func (x index) of(o Op) (out []*change) {
	for _, c := range x[identity(o.Kind == Delete, o.Key, o.Value)] {
		if (o.If == Always || o.If == c.prev) && (o.Outcome != Done || o.Rev == c.Rev) {
			out = append(out, c)
		}
	}
	return out
}

// claim marks the changes that ops made or may have made. An op can't have made a change if it started after that
// revision's upper bound in before.
func claim(ops []Op, x index, before []time.Duration) {
	for _, o := range ops {
		if !o.Write() || o.Outcome == Refused {
			continue
		}
		for _, c := range x.of(o) {
			c.claimed = c.claimed || o.Call <= before[c.Rev]
		}
	}
}

// writes checks that the log has each acknowledged write exactly once, at its revision, each write in doubt at most
// once, and no other writes.
func (v *verdict) writes(ops []Op, log []Event, b bounds) {
	all := changes(log)
	x := indexOf(all)
	claim(ops, x, b.before)
	acked := map[int64]Op{}
	values := map[[2]string]Op{}
	for _, o := range ops {
		if !o.Write() {
			continue
		}
		if o.Kind == Put {
			if other, ok := values[[2]string{o.Key, o.Value}]; ok {
				v.add("the clients are at fault: %v writes the same as %v", o, other)
			}
			values[[2]string{o.Key, o.Value}] = o
			v.once(o, x[identity(false, o.Key, o.Value)])
		}
		if o.Outcome == Done && len(x.of(o)) == 0 {
			v.add("%v was acknowledged and is lost", o)
		}
		if o.Outcome == Done {
			if other, ok := acked[o.Rev]; ok && (o.Txn == "" || o.Txn != other.Txn) {
				v.add("revision %d was acknowledged twice: %v, %v", o.Rev, other, o)
			}
			acked[o.Rev] = o
		}
	}
	for _, c := range all {
		if !c.claimed {
			v.add("nobody is known to have made %+v", c.Event)
		}
	}
}

// once checks the changes in which a put's value appears.
func (v *verdict) once(o Op, at []*change) {
	switch {
	case len(at) > 1:
		v.add("%v happened %d times, first at revisions %d and %d", o, len(at), at[0].Rev, at[1].Rev)
	case len(at) == 0:
	case o.Outcome == Refused:
		v.add("%v was refused and was applied anyway, at revision %d", o, at[0].Rev)
	case o.Outcome == Done && at[0].Rev != o.Rev:
		v.add("%v happened at revision %d", o, at[0].Rev)
	case at[0].Lease != o.Lease:
		v.add("%v happened with lease %x instead of %x", o, at[0].Lease, o.Lease)
	case o.If != Always && at[0].prev != o.If:
		v.add("%v happened though the key's mod revision was %d, not %d", o, at[0].prev, o.If)
	}
}
