// Command logend models a stopped cluster whose bucket loses its newest chunks. The rules are those of
// pkg/bucket/registry/floor.go. Each can be disabled to show the shortest schedule that fails without it.
//
// Any node may be elected at any time, which covers every elector, and the main model justifies a term without rivals.
// The accident happens once, when cluster.json names the end of the log: after a clean stop, or by a compaction.
package main

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
)

const (
	nodes     = 2
	revisions = 5
	maxEpoch  = 4
	maxWrites = 2
)

// record is a client's write, or a seal or skipped revision if write is 0. The zero value is none.
type record struct{ epoch, write int8 }

type log [revisions]record

type pos struct{ epoch, revision int8 }

func (p pos) less(o pos) bool {
	return p.epoch < o.epoch || p.epoch == o.epoch && p.revision < o.revision
}

func (l log) end() (p pos) {
	for p.revision < revisions && l[p.revision] != (record{}) {
		p = pos{l[p.revision].epoch, p.revision + 1}
	}
	return p
}

func (l log) upTo(revision int8) (prefix log) {
	copy(prefix[:], l[:revision])
	return prefix
}

// cluster is cluster.json.
type cluster struct {
	epoch        int8
	logged       pos
	compaction   int8
	after, until int8 // the accepted loss
}

type node struct {
	log       log
	committed int8
	leads     bool
}

type state struct {
	cluster
	log    log
	nodes  [nodes]node
	unsent pos // what a stopping node is about to record; its write may land in any later epoch
	writes int8
	acked  log // the records whose revisions clients have seen

	hurt     bool // the accident has happened
	accepted bool // an operator has accepted the loss
	ignored  bool // a released version has written to the log since the accident
}

// model names the disabled rule, if any.
type model string

func (m model) has(rule string) bool { return string(m) != rule }

// lacks is Floor.Compare.
func (m model) lacks(c cluster, end pos) bool {
	short := end.less(c.logged)
	if !m.has("epoch") {
		short = end.revision < c.logged.revision
	}
	short = short && m.has("logged") || end.revision < c.compaction && m.has("compaction")
	accepted := c.after <= end.revision && max(c.logged.revision, c.compaction) <= c.until
	return short && !(accepted && m.has("accepted"))
}

// visit is called with each successor of a state, and with that step's violation, if any.
type visit func(next state, violation, format string, args ...any)

func (m model) steps(s state, visit visit) {
	if t := s; s.unsent != (pos{}) {
		if t.logged.less(s.unsent) {
			t.logged = s.unsent
		}
		t.unsent = pos{}
		visit(t, "", "the stopping node records %v", s.unsent)
	}
	if p := slices.IndexFunc(s.nodes[:], func(n node) bool { return n.leads }); p >= 0 {
		m.lead(s, p, visit)
		return
	}
	for i := range nodes {
		t := s
		t.nodes[i] = node{}
		visit(t, "", "node %d gets an empty disk", i)
		m.elect(s, i, false, visit)
		if s.hurt { // before the accident, a released version does the same
			m.elect(s, i, true, visit)
		}
	}
	m.loseChunks(s, visit)
	m.accept(s, visit)
}

func (m model) loseChunks(s state, visit visit) {
	end := s.log.end()
	// A compaction revision has no epoch, so it protects the log only from disks without abandoned records.
	compacted := s.compaction == end.revision && !slices.ContainsFunc(s.nodes[:], func(n node) bool { return n.log.end().revision > n.committed })
	if s.hurt || s.logged != end && !compacted {
		return
	}
	for keep := range end.revision {
		t := s
		t.log, t.hurt = s.log.upTo(keep), true
		visit(t, "", "the bucket loses the revisions after %d", keep)
	}
}

// accept is netsyctl cluster recover --accept-data-loss. It may overlook a disk that has the records.
func (m model) accept(s state, visit visit) {
	if end := s.log.end(); m.lacks(s.cluster, end) && !s.accepted {
		s.accepted, s.after, s.until = true, end.revision, max(s.logged.revision, s.compaction)
		visit(s, "", "the operator accepts the loss")
	}
}

// elect begins a term of node p. A released version knows nothing of these rules, but keeps the fields and jumps.
func (m model) elect(s state, p int, released bool, visit visit) {
	if s.epoch == maxEpoch {
		return
	}
	s.epoch++
	n, logged := &s.nodes[p], s.log.end().revision
	if n.log.upTo(logged) != s.log { // the log wins
		n.log, n.committed = s.log, logged
	}
	switch tail := n.log.end(); {
	case released:
		s.ignored, s.acked = true, log{}
	case m.lacks(s.cluster, tail):
		violation := ""
		if !s.hurt || s.accepted || s.log.end().epoch > s.logged.epoch && s.compaction == 0 {
			violation = "a cluster is stopped without need"
		}
		if !m.has("first") {
			s.log = n.log
		}
		visit(s, violation, "node %d refuses epoch %d", p, s.epoch)
		return
	case tail.epoch < s.logged.epoch && m.has("abandoned"):
		n.log = n.log.upTo(max(logged, n.committed))
	}
	crash := func() {
		if s.hurt { // the main model covers the starts before the accident
			visit(s, s.check(false), "node %d extends the log to revision %d in epoch %d, and crashes", p, s.log.end().revision, s.epoch)
		}
	}
	for s.log != n.log {
		s.log = n.log.upTo(s.log.end().revision + 1)
		crash()
	}
	for end, sealed := n.log.end().revision, false; !sealed || end < s.until && m.has("jump"); end, sealed = end+1, true {
		if end == revisions {
			return
		}
		n.log[end] = record{epoch: s.epoch}
		s.log, n.committed = n.log, end+1
		crash()
	}
	n.leads, s.acked[n.committed-1] = true, n.log[n.committed-1]
	visit(s, s.check(true), "node %d serves epoch %d", p, s.epoch)
}

// check compares the log with what clients were told.
func (s *state) check(serves bool) string {
	for i, w := range s.acked {
		switch has := s.log[i]; {
		case s.ignored, w == record{}, has == w:
		case has.write != 0:
			return "a revision gets a second meaning"
		case serves && !s.accepted && w.write != 0:
			return "a node serves without an acknowledged write"
		}
	}
	return ""
}

// lead visits the transitions of Primary p.
func (m model) lead(s state, p int, visit visit) {
	n := s.nodes[p]
	end := n.log.end()
	t := s
	t.nodes[p].leads = false
	visit(t, "", "node %d crashes", p)
	if end.revision > n.committed {
		t = s
		t.log, t.nodes[p].committed, t.acked[end.revision-1] = n.log, end.revision, n.log[end.revision-1]
		visit(t, t.check(true), "node %d uploads and acknowledges revision %d", p, end.revision)
	} else if s.writes < maxWrites && end.revision < revisions {
		t = s
		t.writes++
		t.nodes[p].log[end.revision] = record{s.epoch, t.writes}
		visit(t, "", "node %d stores revision %d", p, end.revision+1)
	}
	if s.hurt { // the rest only prepares the accident
		return
	}
	t = s
	t.nodes[p].leads, t.unsent = false, s.log.end()
	if !m.has("uploaded") {
		t.unsent = end
	}
	visit(t, "", "node %d stops", p)
	t = s
	t.compaction = max(s.compaction, n.committed)
	visit(t, "", "node %d compacts up to revision %d", p, n.committed)
	t = s
	t.nodes[1-p] = node{log: n.log, committed: n.committed}
	visit(t, "", "node %d follows", 1-p)
}

// run searches breadth-first, and returns the first violation with its schedule.
func (m model) run() (states int, violation string, schedule []string) {
	type edge struct {
		from int
		step string
	}
	queue, edges, seen := []state{{}}, []edge{{}}, map[state]bool{{}: true}
	for at := 0; at < len(queue) && violation == ""; at++ {
		m.steps(queue[at], func(next state, wrong, format string, args ...any) {
			switch {
			case violation != "":
			case wrong != "":
				violation, schedule = wrong, []string{fmt.Sprintf(format, args...)}
				for i := at; i > 0; i = edges[i].from {
					schedule = append(schedule, edges[i].step)
				}
				slices.Reverse(schedule)
			case !seen[next]:
				seen[next], queue, edges = true, append(queue, next), append(edges, edge{at, fmt.Sprintf(format, args...)})
			}
		})
	}
	return len(queue), violation, schedule
}

var runs = []struct {
	model
	what string // empty if all rules are enabled, and the run must find no violation
}{
	{"", ""},
	{"logged", "no history is sealed that ends before the recorded position"},
	{"compaction", "no history is sealed that ends before the compaction revision"},
	{"epoch", "positions are compared, not revisions"},
	{"first", "a node compares before it uploads"},
	{"uploaded", "only a position in the log is recorded"},
	{"accepted", "an accepted loss lifts the refusal"},
	{"jump", "the jump covers the recorded position"},
	{"abandoned", "after the loss, a disk of an earlier epoch keeps only committed records"},
}

func main() {
	verbose := flag.Bool("v", false, "print the schedules")
	flag.Parse()
	bad := 0
	for _, r := range runs {
		states, violation, schedule := r.run()
		switch {
		case r.what == "" && violation == "":
			fmt.Printf("logend: clean, %d states\n", states)
		case violation == "":
			bad++
			fmt.Printf("logend: NOT CAUGHT without: %s\n", r.what)
		case r.what == "":
			bad++
			fmt.Printf("logend: NOT CLEAN: %s\n", violation)
		default:
			fmt.Printf("logend: without %q: %s, in %d steps\n", r.what, violation, len(schedule))
		}
		if violation != "" && (*verbose || r.what == "") {
			fmt.Printf("\t%s\n", strings.Join(schedule, "\n\t"))
		}
	}
	if bad > 0 {
		os.Exit(1)
	}
}
