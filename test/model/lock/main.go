// Command lock models the electors' lock (pkg/bucket/leaderlock) in discrete time. It checks which elector may act
// as leader, and when its read leases must have expired. Each rule can be disabled to show the shortest schedule that
// fails without it.
//
// The deputy may take the lock at any time. The old holder may then act for a moment longer, which
// the new one allows for.
//
// A lone holder may make the lock quiet, and then renews it by reading. A holder may release the lock as drained, and its
// successor then waits for no lease. An elector of 0.11.0 refuses a quiet lock and ignores drained, so it is one that
// never takes those steps.
//
// There are two electors. Messages are implicit: requests and responses may be delayed arbitrarily, and a write may
// take effect at any time or never. Any process may pause, because it acts only when the search selects it.
package main

import (
	"flag"
	"fmt"
	"os"
)

// Durations in ticks. The leader acts for less than these, and the other elector waits at least as long.
const (
	timeout = 3 // the lock's timeout, from when a version was sent or seen
	touch   = 2 // timeout of the deputy that the lock names
	lease   = 2 // duration of the Primary's read lease
	never   = 9 // or so long ago that it doesn't matter
)

// The deputy that a version of the lock names: none, or the other elector under its current or former name.
const (
	nobody = iota
	other
	former
)

type elector struct {
	leads  bool // its term has not ended, as far as it knows
	inTerm bool // it has begun its term in cluster.json, and was sure of the lock afterwards
	behind bool // the other has named another Primary since its term began
	first  bool // its term is the cluster's first, so it waits for no earlier leader's leases
	reads  bool // the answer to a read of its quiet lock is on its way; only for the breakage "answer"

	sent    uint8    // age of its newest write that is known to have succeeded
	writes  [2]write // later writes with unknown outcomes
	named   [3]bool  // deputies that the newest version may name
	shown   [3]uint8 // by name: age of the newest response that the deputy has echoed
	granted uint8    // age of its last read lease
	vacant  uint8    // touch, plus how long no other elector has been acting; less while one may still act

	answer       [3]uint8 // by name: age of the newest response, which it echoes in its requests
	sinceContact uint8    // time since it last received a response
	early        uint8    // sinceContact as of its last attempt to take the lock, while that is below touch
	seen         uint8    // how long it has known the lock's current version, or never if it knows only an older one
}

type write struct {
	state  uint8
	sent   uint8
	deputy uint8
	quiet  bool
	vacant uint8 // set on a write that takes the lock
}

const (
	none = iota
	flying
	landed // and it is the newest version
	passed // it landed, and there is a newer version
)

type state struct {
	e        [2]elector
	leader   uint8 // the lock's holder, or released
	deputy   uint8 // in the lock
	recorded uint8 // the elector that cluster.json names as the last leader, or neverLed
	mark     uint8 // of the lock's current version
}

const (
	ordinary = iota
	quiet
	knocked
	drained
)

const released, neverLed = 2, 2

// rules is the set of disabled rules.
type rules map[string]bool

// world bounds a search to either two unanswered writes per elector, or one write plus leases. Both together have too
// many states.
type world struct {
	writes int
	leases bool
}

var worlds = []world{{writes: 2}, {writes: 1, leases: true}}

var breakages = []struct{ name, what string }{
	{"mark", "a question counts from when it arrives, not from the answer that it shows"},
	{"sending", "the deputy counts only once the write that names it is known to have landed"},
	{"unknown", "the deputy counts no more once a write without it was sent"},
	{"naming", "a deputy may be named that hasn't asked lately"},
	{"identity", "two processes stand by under one name"},
	{"again", "a deputy that has tried to take the lock asks on under the same name"},
	{"version", "a deputy takes the lock though the newest version doesn't name it"},
	{"early", "a deputy that takes the lock early assumes that the holder has stopped"},
	{"passon", "a deputy that has taken the lock early gives it up before it is vacant"},
	{"unbegun", "a holder accepts a waiter's request before it has begun its term"},
	{"sure", "an elector that began its term doesn't look whether it is still sure of the lock"},
	{"first", "a later leader waits for no earlier leases either"},
	{"challenge", "a challenger takes the lock without waiting for the holder to hand it over"},
	{"knock", "a waiter takes a quiet lock without knocking, as 0.11.0 would"},
	{"recount", "a waiter counts the timeout from before the knock"},
	{"loud", "a holder renews a lock that isn't quiet by reading it"},
	{"answer", "a read of a quiet lock counts from its answer"},
	{"adopt", "a holder that reads a knock counts that as a renewal"},
	{"hushed", "a quiet lock may be challenged"},
	{"drained", "every released lock counts as drained"},
	{"inherited", "a holder calls the lock drained when only its own leases have expired"},
}

// mayAct reports whether e renewed the lock in time, and has recently heard from every possible deputy.
func (e *elector) mayAct() bool {
	return e.leads && e.sent < timeout && (!e.named[other] || e.shown[other] < touch) && (!e.named[former] || e.shown[former] < touch)
}

func (e *elector) earlierLeasesOver() bool { return e.first || e.vacant >= touch+lease }

type emit func(t state, what, wrong string)

func (r rules) successors(w world, s *state, emit emit) {
	if a, b := &s.e[0], &s.e[1]; a.mayAct() && b.mayAct() && min(a.vacant, b.vacant) >= touch {
		emit(*s, "", "both act")
		return
	}
	emit(tick(w, *s), "time passes", "")
	if s.mark == quiet { // any elector's knock, however late it lands
		t := *s
		t.changed(-1, -1)
		t.mark = knocked
		if r["recount"] {
			t.keepCounting(s)
		}
		emit(t, "a knock lands", "")
	}
	if s.leader != released && (s.mark != quiet || r["hushed"]) { // any elector's challenge; a holder of an earlier version ignores it
		t := *s
		if t.deputy = nobody; r["challenge"] {
			t.leader = released
		}
		t.changed(-1, -1)
		emit(t, "a challenge lands", "")
		t.keepCounting(s)
		emit(t, "a challenge lands, and the waiting electors keep counting from the version before it", "")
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

// keepCounting lets the waiting electors count the timeout from the version that they knew in before.
func (s *state) keepCounting(before *state) {
	for i, e := range before.e {
		if !e.leads {
			s.e[i].seen = e.seen
		}
	}
}

func tick(w world, s state) state {
	longVacant := uint8(touch)
	if w.leases {
		longVacant += lease
	}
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
		older(&e.early, touch)
		older(&e.vacant, longVacant)
		older(&e.granted, lease)
		for n := range e.shown {
			older(&e.shown[n], touch)
			older(&e.answer[n], touch)
		}
		for k := range e.writes {
			if w := &e.writes[k]; w.state != none {
				older(&w.sent, timeout)
				older(&w.vacant, longVacant)
			}
		}
	}
	return s
}

// leading emits the transitions of elector i as the leader.
func (r rules) leading(w world, s *state, i int, emit emit) {
	e, o := &s.e[i], &s.e[1-i]
	if k := e.free(w.writes); k >= 0 && e.seen != never {
		for _, deputy := range []uint8{nobody, other} {
			if deputy == other && e.shown[other] >= touch && !r["naming"] {
				continue
			}
			t := *s
			te := &t.e[i]
			te.writes[k] = write{state: flying, deputy: deputy, vacant: never}
			te.named[deputy] = te.named[deputy] || !r["sending"]
			if deputy == nobody && r["unknown"] {
				te.named = [3]bool{}
			}
			emit(t, nm(i)+" renews the lock, with "+[]string{"no deputy", "the other as deputy"}[deputy], "")
			if deputy == nobody {
				te.writes[k].quiet = true
				emit(t, nm(i)+" renews the lock as a quiet one", "")
			}
		}
	}
	r.reading(s, i, emit)
	for _, name := range []uint8{other, former} { // a request arrives
		ago := o.answer[name]
		if ago != never && r["mark"] || name == other && r["identity"] {
			ago = 0
		}
		if ago < e.shown[name] && (e.inTerm || !w.leases || r["unbegun"]) {
			t := *s
			t.e[i].shown[name] = ago
			emit(t, fmt.Sprintf("%s is asked by one who shows its answer of %d ago (name %d)", nm(i), ago, name), "")
		}
	}
	t := *s
	t.e[i].end()
	emit(t, nm(i)+" ends its term", "")
	if e.seen != never && (e.early == never || r["passon"]) {
		t.leader, t.deputy = released, nobody
		t.changed(-1, -1)
		emit(t, nm(i)+" ends its term and releases the lock", "")
		if t.mark = drained; w.leases && e.inTerm {
			if (e.earlierLeasesOver() || r["inherited"]) && e.granted >= lease {
				emit(t, nm(i)+" releases the lock as drained, because all leases have expired", "")
			}
			t.e[0].granted, t.e[1].granted = never, never
			emit(t, "the Primary steps down, and "+nm(i)+" releases the lock as drained", "")
		}
	}
	if !w.leases {
		return
	}
	if !e.inTerm {
		t := *s
		te := &t.e[i]
		t.recorded, te.behind = uint8(i), false
		te.first = s.recorded == neverLed || r["first"]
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
	if s.recorded == uint8(i) && e.earlierLeasesOver() && e.granted >= lease {
		t, wrong := *s, ""
		t.e[1-i].behind = true
		if o.granted < lease {
			wrong = "another Primary while a lease is valid"
		}
		emit(t, nm(i)+" names another Primary", wrong)
	}
}

// reading emits what the holder i can learn from a read of the lock. A read counts from when it was sent, so the one that
// helps the holder most takes no time.
func (r rules) reading(s *state, i int, emit emit) {
	e, t := &s.e[i], *s
	te := &t.e[i]
	switch {
	case e.reads:
		te.reads, te.sent = false, 0
		emit(t, nm(i)+" gets the answer to its read", "")
	case e.seen != never && e.writes == [2]write{} && (s.mark == quiet || r["loud"]):
		te.reads, te.sent = r["answer"], 0
		emit(t, nm(i)+" reads the lock, which is unchanged", "")
	case e.seen == never && s.leader == uint8(i) && s.mark == knocked:
		if te.seen, te.writes = 0, [2]write{}; r["adopt"] {
			te.sent = 0
		}
		emit(t, nm(i)+" reads the knock", "")
	}
}

// waiting emits the transitions of elector i while it competes for the lock.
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
	if s.leader == uint8(i) && (e.early == never || r["passon"]) { // a hand-over is a release that only the challenger may use
		t := *s
		t.e[i].end()
		t.leader, t.deputy = released, nobody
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
		if vacant < touch {
			t.e[i].early = vacant
		}
		if !w.leases && vacant >= touch {
			vacant = never
		}
		t.e[i].writes[k] = write{state: flying, deputy: nobody, vacant: vacant}
		emit(t, nm(i)+" sends a write that takes the lock: "+why, "")
	}
	silence := e.sinceContact
	if r["early"] {
		silence = max(silence, touch)
	}
	switch {
	case s.mark == quiet && !r["knock"]:
	case s.leader == released && (s.mark == drained || r["drained"]):
		take(never, "it is drained")
	case s.leader == released:
		take(touch, "it is free")
	case e.seen >= timeout:
		take(touch, "it is stale")
	case s.leader != uint8(i) && (s.deputy == other || r["version"]) && silence != never:
		take(silence, "it stands by, and believes that the holder is gone")
	}
}

// fates emits the possible outcomes of elector i's pending writes.
func (r rules) fates(s *state, i int, emit emit) {
	for k, w := range s.e[i].writes {
		t := *s
		te := &t.e[i]
		switch w.state {
		case flying:
			t.leader, t.deputy = uint8(i), w.deputy
			if t.changed(i, k); w.quiet {
				t.mark = quiet
			}
			emit(t, nm(i)+"'s write lands", "")
		case landed, passed:
			if !te.leads {
				te.end()
				te.leads, te.vacant = true, w.vacant
				te.answer, te.sinceContact = [3]uint8{never, never, never}, never
			}
			te.sent, te.writes, te.named = w.sent, [2]write{}, [3]bool{}
			te.named[w.deputy] = true
			if te.seen = never; w.state == landed {
				te.seen = 0
			}
			emit(t, nm(i)+" learns that its write has landed", "")
		}
	}
}

// changed records a new version of the lock, from write k of elector i. Writes conditional on the previous version now
// fail.
func (s *state) changed(i, k int) {
	s.mark = ordinary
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

// rename gives deputy i a new name. Requests under the old name may still arrive. Of the old names that the lock may
// contain, the model keeps the one with the oldest request.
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
	if s.leader == uint8(1-i) && s.deputy == other {
		s.deputy = former
	}
	for k := range o.writes {
		if w := &o.writes[k]; w.deputy == other {
			w.deputy = former
		}
	}
}

func (e *elector) end() {
	e.leads, e.inTerm, e.behind, e.first, e.reads = false, false, false, false, false
	e.named, e.writes = [3]bool{}, [2]write{}
	e.sent, e.vacant, e.shown = never, never, [3]uint8{never, never, never}
}

// free returns the index of an unused entry among the first most writes, or -1.
func (e *elector) free(most int) int {
	for k := range most {
		if e.writes[k].state == none {
			return k
		}
	}
	return -1
}

func nm(i int) string { return string(rune('A' + i)) }

// initial returns the state of a new cluster, in which A has taken the lock, and B has just started.
func initial() (s state) {
	for i := range s.e {
		e := &s.e[i]
		e.end()
		e.sinceContact, e.seen, e.granted, e.early, e.answer = never, never, never, never, e.shown
	}
	a := &s.e[0]
	a.leads, a.sent, a.seen = true, 0, 0
	s.recorded = neverLed
	return s
}

type step struct {
	from state
	what string
}

// run searches breadth first, and returns the shortest failing schedule, or nil.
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
