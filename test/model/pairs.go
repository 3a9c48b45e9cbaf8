package main

import (
	_ "embed"
	"fmt"
	"strings"
	"time"
)

// A feature is a part of the protocol, or a kind of fault, that a profile can switch on. Every two
// features make a profile, so a new row here is checked against all the others.
type feature struct {
	name, what string
	step       kind       // a run in which this step never occurs has not covered the feature
	enable     func(*Cfg) // switches it on, and makes room for it in the bounds
}

var features = []feature{
	{"joint", "the rule changes, to any voters", kCas, func(c *Cfg) {
		c.Flips, c.AnyVoters = c.Flips+1, true
	}},
	{"loss", "an accepted loss of a quorum, and reserved revisions", kAccept, func(c *Cfg) {
		c.Recover, c.LossFirst, c.Accepts, c.Ahead, c.Reserve = true, true, 1, 1, 3
		c.Init, c.MaxE, c.R = "backlog", c.MaxE+1, 4
	}},
	{"defer", "a deferred seal, and nodes of 0.5.0", kDropList, func(c *Cfg) {
		c.Deferred, c.Released, c.Ahead = true, true, 2*c.Ahead
		c.Init, c.MaxE, c.R, c.Vals = "deferred", c.MaxE+1, 5, 0
	}},
	{"stop", "a node stops without a Primary", kPartBegin, func(c *Cfg) {
		c.Parting, c.MaxE = true, c.MaxE+1
	}},
	{"copy", "a node copies a history before an election", kCopyAppend, func(c *Cfg) {
		c.Copies, c.Unfit, c.AtOnce = 1, true, false
	}},
	{"window", "the loss window", kAccept, func(c *Cfg) {
		c.Window, c.Accepts = true, 1
		if c.Init == "quorum" && c.Flips == 0 {
			c.Init = "local"
		} else {
			c.Flips = 1
		}
		if !c.Recover {
			c.MaxE++
		}
	}},
	{"round", "reads by a round", kRdDone, func(c *Cfg) {
		c.Reads = true
		c.beginByQuorum()
	}},
	{"lease", "reads under a lease, its waiver, and two electors", kGrant, func(c *Cfg) {
		c.Lease, c.Waiver, c.AtOnce = true, true, false
	}},
	{"static", "a quorum of all voters", kQAck, func(c *Cfg) {
		c.Static = 2
		c.beginByQuorum()
	}},
	{"old", "an elector of 0.1.0", kChoose, func(c *Cfg) { c.Mixed = true }},
	{"wipe", "a disk is lost", kWipe, func(c *Cfg) { c.Wipes = 1 }},
	{"image", "a disk is rolled back", kImage, func(c *Cfg) { c.Dels, c.Crashes = 1, 1 }},
	{"compact", "a snapshot replaces chunks", kSnapDel, func(c *Cfg) { c.Comps = 1 }},
	{"load", "a snapshot replaces a node's copy", kInPlace, func(c *Cfg) {
		c.NA, c.RA, c.InPlace, c.Comps = true, true, true, 1
	}},
}

// beginByQuorum makes a profile with the loss window enter it by a swap.
func (c *Cfg) beginByQuorum() {
	if c.Init == "local" {
		c.Init, c.Flips = "quorum", 1
	}
}

// leftOut says why a pair has no profile.
var leftOut = map[string]string{
	"compact+load": "they use two models of the object log. The profile `na` has both, step by step",
}

const (
	pairStates = 400_000 // a search that finds more states stops, and random walks follow
	pairWalks  = 4000
	pairDepth  = 60
)

// pair returns the profile for two features, given in the order of the list.
func pair(a, b feature) Cfg {
	c := Cfg{Init: "quorum", Nodes: 3, MaxE: 2, R: 3, Vals: 1, Ret: "tomb"}
	c.Name, c.One, c.AtOnce, c.LogMatch = a.name+"+"+b.name, true, true, true
	a.enable(&c)
	b.enable(&c)
	return c
}

// eachPair calls f for every two features.
func eachPair(f func(a, b feature)) {
	for i, b := range features {
		for _, a := range features[:i] {
			f(a, b)
		}
	}
}

// checkPair returns the pair's mark in the table.
func checkPair(a, b feature) (string, error) {
	c := pair(a, b)
	if leftOut[c.Name] != "" {
		return "–", nil
	}
	mark, r := "E", bfs(&c, time.Hour, pairStates)
	if r.viol == "" && !r.complete {
		mark, r = "w", walk(&c, time.Hour, pairWalks, pairDepth, 1)
	}
	if r.viol != "" {
		return "!", fmt.Errorf("%s:\n  %s", c.Name, strings.Join(r.trace, "\n  "))
	}
	for _, f := range []feature{a, b} {
		if r.kinds[f.step] == 0 {
			return "!", fmt.Errorf("%s: the bounds leave no room for %s", c.Name, f.what)
		}
	}
	return mark, nil
}

// pairTable returns the README's table of pairs.
func pairTable(mark func(a, b feature) string) string {
	var t, notes strings.Builder
	t.WriteString("| feature | |")
	for _, f := range features[:len(features)-1] {
		fmt.Fprintf(&t, " %s |", f.name)
	}
	t.WriteString("\n|" + strings.Repeat("---|", len(features)+1))
	for i, b := range features {
		fmt.Fprintf(&t, "\n| %s | %s |", b.what, b.name)
		for _, a := range features[:i] {
			fmt.Fprintf(&t, " %s |", mark(a, b))
			if why := leftOut[a.name+"+"+b.name]; why != "" {
				fmt.Fprintf(&notes, "\n- `%s+%s` is left out: %s.", a.name, b.name, why)
			}
		}
	}
	return t.String() + "\n" + notes.String() + "\n"
}

//go:embed README.md
var readme string

// checkPairs checks every pair, and that the README shows the result.
func checkPairs() (ok bool) {
	ok = true
	table := pairTable(func(a, b feature) string {
		mark, err := checkPair(a, b)
		if err != nil {
			ok = false
			fmt.Println(err)
		}
		return mark
	})
	fmt.Print(table)
	if !strings.Contains(readme, table) {
		fmt.Println("README.md must have this table")
		return false
	}
	return ok
}
