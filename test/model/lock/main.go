// Command lock is a model of the electors' lock in discrete time: who may act as leader, and when the read
// leases that an elector granted must be over. Each rule can be taken out, which shows the shortest schedule that
// goes wrong without it. The rules are those of internal/bucket/leaderlock.
//
// There are two electors. Messages have no place of their own: an answer was given any time before it arrives, a
// question may arrive at any time after it was sent, and a write lands at any time or never. Any process may pause,
// for it does something only if it is chosen to.
package main

import (
	"flag"
	"fmt"
	"os"
)

// Times in ticks. Who leads acts for less than these, and the other waits for at least as long.
const (
	timeout = 3 // of the lock, since a version was sent, or seen
	touch   = 2 // of the standby that the lock names
	lease   = 2 // of the Primary, since it was granted
	never   = 9 // or so long ago that it doesn't matter
)

// Whom a version of the lock names as standby: nobody, or the elector that doesn't lead, under its name or under
// the one that it had before.
const (
	nobody = iota
	other
	former
)

type elector struct {
	leads  bool // its term has not ended, as far as it knows
	inTerm bool // it has begun its term in cluster.json, and was sure of the lock afterwards
	behind bool // the other has named another Primary since its term began

	sent    uint8    // since it sent the newest version of its own that it knows to have landed
	writes  [2]write // sent on top of that one, their fate unknown
	named   [3]bool  // whom the newest version may name
	shown   [3]uint8 // since it gave the newest answer that the standby has shown, under each name
	granted uint8    // since its last read lease
	vacant  uint8    // since when it knows that nobody else acts

	answer       [3]uint8 // since the newest answer was given that it shows when it asks, under each name
	sinceContact uint8    // since it got its last answer
	seen         uint8    // how long it has known the present version of the lock; never: it knows an older one
}

type write struct {
	state   uint8
	sent    uint8
	standby uint8
	vacant  uint8 // of one that takes the lock
}

const (
	none = iota
	flying
	landed // and it is the newest version
	passed // it landed, and there is a newer version
)

type state struct {
	e        [2]elector
	leader   uint8 // in the lock; released: nobody
	standby  uint8 // in the lock
	recorded uint8 // the elector that cluster.json names as the last leader
}

const released = 2

// rules are those that are taken out.
type rules map[string]bool

// world is what a search goes through: two writes of one elector that are unanswered, or one, and leases. Both at once are too many states.
type world struct {
	writes int
	leases bool
}

var worlds = []world{{writes: 2}, {writes: 1, leases: true}}

var breakages = []struct{ name, what string }{
	{"mark", "a question counts from when it arrives, not from the answer that it shows"},
	{"sending", "the standby counts only once the write that names it is known to have landed"},
	{"unknown", "the standby counts no more once a write without it was sent"},
	{"naming", "a standby may be named that hasn't asked lately"},
	{"identity", "two processes stand by under one name"},
	{"again", "a standby that has tried to take the lock asks on under the same name"},
	{"version", "a standby takes the lock though the newest version doesn't name it"},
	{"contactTimeout", "a standby takes the lock as soon as an answer is missing"},
	{"sure", "an elector that began its term doesn't look whether it is still sure of the lock"},
	{"challenge", "a challenger takes the lock without waiting for the holder to hand it over"},
}

// mayAct: the lock was renewed in time, and whoever may be its standby has asked lately.
func (e *elector) mayAct() bool {
	return e.leads && e.sent < timeout && (!e.named[other] || e.shown[other] < touch) && (!e.named[former] || e.shown[former] < touch)
}

type emit func(t state, what, wrong string)

func (r rules) successors(w world, s *state, emit emit) {
	if s.e[0].mayAct() && s.e[1].mayAct() {
		emit(*s, "", "both act")
		return
	}
	emit(tick(*s), "time passes", "")
	if s.leader != released { // any elector's challenge, however late it lands; a holder of an earlier version ignores it
		t := *s
		if t.standby = nobody; r["challenge"] {
			t.leader = released
		}
		t.changed(-1, -1)
		emit(t, "a challenge lands", "")
		for i, e := range s.e {
			if !e.leads {
				t.e[i].seen = e.seen
			}
		}
		emit(t, "a challenge lands, and the waiting electors go on counting from the version before it", "")
	}
	for i := range s.e {
		if s.e[i].leads {
			r.leading(w, s, i, emit)
		} else {
			r.waiting(w, s, i, emit)
		}
		r.fates(s, i, emit)
	}
}

func tick(s state) state {
	older := func(age *uint8, limit uint8) {
		if *age++; *age >= limit {
			*age = never
		}
	}
	for i := range s.e {
		e := &s.e[i]
		if !e.leads && e.seen != never {
			e.seen = min(e.seen+1, timeout)
		}
		if e.sinceContact != never {
			e.sinceContact = min(e.sinceContact+1, touch+lease)
		}
		older(&e.sent, timeout)
		older(&e.vacant, lease)
		older(&e.granted, lease)
		for n := range e.shown {
			older(&e.shown[n], touch)
			older(&e.answer[n], touch)
		}
		for k := range e.writes {
			if w := &e.writes[k]; w.state != none {
				older(&w.sent, timeout)
				older(&w.vacant, lease)
			}
		}
	}
	return s
}

// leading is what elector i may do while it leads.
func (r rules) leading(w world, s *state, i int, emit emit) {
	e, o := &s.e[i], &s.e[1-i]
	if k := e.free(w.writes); k >= 0 && e.seen != never {
		for _, standby := range []uint8{nobody, other} {
			if standby == other && e.shown[other] >= touch && !r["naming"] {
				continue
			}
			t := *s
			te := &t.e[i]
			te.writes[k] = write{state: flying, standby: standby, vacant: never}
			te.named[standby] = te.named[standby] || !r["sending"]
			if standby == nobody && r["unknown"] {
				te.named = [3]bool{}
			}
			emit(t, nm(i)+" renews the lock, with "+[]string{"no standby", "the other as standby"}[standby], "")
		}
	}
	for _, name := range []uint8{other, former} { // a question arrives
		ago := o.answer[name]
		if ago != never && r["mark"] || name == other && r["identity"] {
			ago = 0
		}
		if ago < e.shown[name] {
			t := *s
			t.e[i].shown[name] = ago
			emit(t, fmt.Sprintf("%s is asked by one who shows its answer of %d ago (name %d)", nm(i), ago, name), "")
		}
	}
	t := *s
	t.e[i].end()
	emit(t, nm(i)+" ends its term", "")
	if e.seen != never {
		t.leader, t.standby = released, nobody
		t.changed(-1, -1)
		emit(t, nm(i)+" ends its term and releases the lock", "")
	}
	if !w.leases {
		return
	}
	if !e.inTerm {
		t := *s
		te := &t.e[i]
		t.recorded, te.behind = uint8(i), false
		if te.inTerm = te.mayAct() || r["sure"]; !te.inTerm {
			te.end()
		}
		emit(t, nm(i)+" begins its term", "")
		return
	}
	if e.mayAct() && e.granted != 0 {
		t, wrong := *s, ""
		t.e[i].granted = 0
		if e.behind {
			wrong = "a lease for a Primary that was replaced"
		}
		emit(t, nm(i)+" grants a lease", wrong)
	}
	if s.recorded == uint8(i) && e.vacant >= lease && e.granted >= lease {
		t, wrong := *s, ""
		t.e[1-i].behind = true
		if o.granted < lease {
			wrong = "another Primary while a lease is valid"
		}
		emit(t, nm(i)+" names another Primary", wrong)
	}
}

// waiting is what elector i may do while it competes.
func (r rules) waiting(w world, s *state, i int, emit emit) {
	e := &s.e[i]
	if s.e[1-i].leads {
		for ago := range uint8(touch) {
			if ago < e.answer[other] || e.sinceContact > 0 {
				t := *s
				t.e[i].answer[other], t.e[i].sinceContact = min(ago, e.answer[other]), 0
				emit(t, fmt.Sprintf("%s gets an answer of %d ago", nm(i), ago), "")
			}
		}
	}
	if e.seen == never {
		t := *s
		t.e[i].seen = 0
		emit(t, nm(i)+" reads the lock", "")
		return
	}
	if s.leader == uint8(i) { // a hand-over is a release that only the challenger may use
		t := *s
		t.e[i].end()
		t.leader, t.standby = released, nobody
		t.changed(-1, -1)
		emit(t, nm(i)+" hands the lock over", "")
	}
	k := e.free(w.writes)
	if k < 0 {
		return
	}
	take := func(vacant uint8, why string) {
		t := *s
		if !r["again"] {
			t.rename(i)
		}
		if !w.leases {
			vacant = never
		}
		t.e[i].writes[k] = write{state: flying, standby: nobody, vacant: vacant}
		emit(t, nm(i)+" sends a write that takes the lock: "+why, "")
	}
	contactTimeout := uint8(touch)
	if r["contactTimeout"] {
		contactTimeout = 1
	}
	switch {
	case s.leader == released:
		take(0, "it is free")
	case e.seen >= timeout:
		take(0, "it is stale")
	case s.leader != uint8(i) && (s.standby == other || r["version"]) && e.sinceContact >= contactTimeout && e.sinceContact != never:
		take(e.sinceContact-min(touch, e.sinceContact), "it stands by, and hears nothing")
	}
}

// fates is what may become of the writes of elector i.
func (r rules) fates(s *state, i int, emit emit) {
	for k, w := range s.e[i].writes {
		t := *s
		te := &t.e[i]
		switch w.state {
		case flying:
			t.leader, t.standby = uint8(i), w.standby
			t.changed(i, k)
			emit(t, nm(i)+"'s write lands", "")
		case landed, passed:
			if !te.leads {
				te.end()
				te.leads, te.vacant = true, w.vacant
				te.answer, te.sinceContact = [3]uint8{never, never, never}, never
			}
			te.sent, te.writes, te.named = w.sent, [2]write{}, [3]bool{}
			te.named[w.standby] = true
			if te.seen = never; w.state == landed {
				te.seen = 0
			}
			emit(t, nm(i)+" learns that its write has landed", "")
		}
	}
}

// changed: the lock has a new version, by write k of elector i. What is conditional on the last one can't land.
func (s *state) changed(i, k int) {
	for j := range s.e {
		s.e[j].seen = never
		for l := range s.e[j].writes {
			switch w := &s.e[j].writes[l]; {
			case j == i && l == k:
				w.state = landed
			case w.state == flying:
				*w = write{}
			case w.state == landed:
				w.state = passed
			}
		}
	}
}

// rename: elector i stands by under a new name from here on. Questions under the old one may still arrive. Of
// several old names those count that the lock may name, and of these the one that asked longest ago.
func (s *state) rename(i int) {
	e, o := &s.e[i], &s.e[1-i]
	switch {
	case o.named[former] && o.named[other]:
		e.answer[former], o.shown[former] = max(e.answer[former], e.answer[other]), max(o.shown[former], o.shown[other])
	case !o.named[former]:
		e.answer[former], o.shown[former] = e.answer[other], o.shown[other]
	}
	e.answer[other], o.shown[other] = never, never
	o.named[former], o.named[other] = o.named[former] || o.named[other], false
	if s.leader == uint8(1-i) && s.standby == other {
		s.standby = former
	}
	for k := range o.writes {
		if w := &o.writes[k]; w.standby == other {
			w.standby = former
		}
	}
}

func (e *elector) end() {
	e.leads, e.inTerm, e.behind, e.named, e.writes = false, false, false, [3]bool{}, [2]write{}
	e.sent, e.vacant, e.shown = never, never, [3]uint8{never, never, never}
}

// free returns a place for a write, -1 if most are under way.
func (e *elector) free(most int) int {
	for k := range most {
		if e.writes[k].state == none {
			return k
		}
	}
	return -1
}

func nm(i int) string { return string(rune('A' + i)) }

// initial: A leads and has begun its term, B has just come.
func initial() (s state) {
	for i := range s.e {
		e := &s.e[i]
		e.end()
		e.sinceContact, e.seen, e.granted, e.answer = never, never, never, e.shown
	}
	a := &s.e[0]
	a.leads, a.inTerm, a.sent, a.seen = true, true, 0, 0
	return s
}

type step struct {
	from state
	what string
}

// run searches breadth first, and returns the shortest schedule that goes wrong, or nil if none does.
func run(w world, r rules) (trace []string, states int) {
	init := initial()
	came := map[state]step{init: {}}
	for front := []state{init}; len(front) > 0 && trace == nil; {
		var next []state
		for _, s := range front {
			r.successors(w, &s, func(t state, what, wrong string) {
				if trace != nil {
					return
				}
				if wrong != "" {
					trace = []string{wrong, what}
					for at := s; at != init; at = came[at].from {
						trace = append(trace, came[at].what)
					}
				} else if _, ok := came[t]; !ok {
					came[t] = step{s, what}
					next = append(next, t)
				}
			})
		}
		front = next
	}
	return trace, len(came)
}

func main() {
	verbose := flag.Bool("v", false, "print the schedules")
	only := flag.String("only", "", "the rule to take out, or none")
	flag.Parse()
	bad := false
	show := func(what string, r rules) {
		var trace []string
		var states int
		for _, w := range worlds {
			t, n := run(w, r)
			if states += n; trace == nil || t != nil && len(t) < len(trace) {
				trace = t
			}
		}
		if trace == nil {
			fmt.Printf("%-85s no violation in %d states, which are all\n", what, states)
		} else {
			fmt.Printf("%-85s %s, %d steps\n", what, trace[0], len(trace)-1)
		}
		if *verbose || trace != nil && len(r) == 0 {
			for k := len(trace) - 1; k > 0; k-- {
				fmt.Println("   ", trace[k])
			}
		}
		bad = bad || (trace == nil) != (len(r) == 0)
	}
	for _, b := range breakages {
		if *only == "" || *only == b.name {
			show(b.what, rules{b.name: true})
		}
	}
	if *only == "" || *only == "none" {
		show("all rules", nil)
	}
	if bad {
		os.Exit(1)
	}
}
