package main

import (
	"math/bits"
	"slices"
)

// The durability rule changes by a joint step. A Primary keeps every rule that cluster.json may
// hold, and commits by acks only what all of them commit. Released versions swap only when the log
// has every acknowledged write, and count no acks meanwhile. That is a special case of these steps.

// Rule is the durability rule of cluster.json. The zero value is mode object-storage.
type Rule struct {
	Vot  uint16 // identities
	Mode uint8
	Prom uint8 // promises that an election needs, or 0 for the configured quorum
}

func majority(voters uint16) Rule { return Rule{Vot: voters, Mode: mQ} }

func (r Rule) size() int   { return bits.OnesCount16(r.Vot) }
func (r Rule) local() bool { return r.Mode == mQ && r.size() == 1 }

func (r Rule) String() string {
	if r.Mode == mOS {
		return "object-storage"
	}
	return "quorum of " + idset(r.Vot)
}

// copies returns how many voters must hold a record, or answer a round.
func (c *Cfg) copies(r Rule) int {
	switch {
	case r.Prom > 0:
		return r.size() - int(r.Prom) + 1
	case c.Static > 0 && !r.local():
		return c.Static + 1
	}
	return r.size()/2 + 1
}

// rules returns the rules that cluster.json may hold, as far as this Primary knows.
func (nd *Node) rules() []Rule { return nd.May[:nd.NMay] }

// know records that cluster.json holds r, and that no swap can still change it.
func (nd *Node) know(r Rule) { nd.May, nd.NMay = [len(nd.May)]Rule{r}, 1 }

// holds reports whether rule x commits revision r by the acks that Primary p has.
func (c *Cfg) holds(s *State, p int, x Rule, r uint8) bool {
	if x.Mode == mOS && c.h.skipcas {
		x = majority(7)
	}
	switch {
	case x.Mode == mOS, s.Nd[p].Dur < r && !c.h.ackearly:
		return false
	case x.local():
		return c.alone(s, p, x, r)
	}
	have := 0
	if c.h.nonvoter && x.Vot>>s.id(p)&1 == 0 {
		have++
	}
	for m := x.Vot; m != 0; m &= m - 1 {
		id := uint8(bits.TrailingZeros16(m))
		if c.h.wipedvotes && id%N == uint8(p) || c.durable(s, p, id, s.Nd[p].Ep) >= r {
			have++
		}
	}
	return have >= c.copies(x)
}

// enoughToAck reports whether Primary p may commit revision r by acks.
func (c *Cfg) enoughToAck(s *State, p int, r uint8) bool {
	nd := &s.Nd[p]
	if c.tooFarAhead(s, nd, r) || r < nd.Def && !c.h.belowseal {
		return false
	}
	return !slices.ContainsFunc(nd.rules(), func(x Rule) bool { return !c.holds(s, p, x, r) })
}

// roundProves reports whether the answers of these identities prove a read of Primary p.
func (c *Cfg) roundProves(s *State, p int, answered uint16) bool {
	rules := s.Nd[p].rules()
	switch {
	case c.h.roundold:
		rules = rules[:1]
	case c.h.roundnew:
		rules = rules[len(rules)-1:]
	}
	return !slices.ContainsFunc(rules, func(x Rule) bool {
		return x.Mode == mOS || x.local() && !c.h.ownround ||
			bits.OnesCount16(answered&x.Vot) < c.copies(x)
	})
}

// voters returns the identities that vote under any rule of this Primary.
func (nd *Node) voters() (all uint16) {
	for _, x := range nd.rules() {
		all |= x.Vot
	}
	return all
}

// maySwap reports whether Primary p may send a swap to rule x.
func (c *Cfg) maySwap(s *State, p int, x Rule) bool {
	nd := &s.Nd[p]
	owed := max(nd.Com, nd.Def)
	if c.h.jointnoseal {
		owed = nd.Com
	}
	switch {
	case owed <= nd.Tip:
		return true
	case x.Mode == mOS:
		return c.h.noflush
	case x.local(): // the loss of that disk may be accepted, which must not cost a quorum's writes
		return c.h.jointlocal && c.holds(s, p, x, owed)
	}
	return c.h.jointbehind || c.holds(s, p, x, owed)
}

// eachRule calls f with each rule that Primary p might want.
func (c *Cfg) eachRule(s *State, p int, f func(Rule)) {
	nd := &s.Nd[p]
	f(Rule{})
	if c.Window {
		f(majority(1 << s.id(p)))
	}
	all := uint16(1) << s.id(p)
	for x := range uint8(IDN) {
		if s.Rc[x][nd.Ep] >= max(nd.Tip, 1) {
			all |= 1 << x
		}
	}
	if c.AnyVoters {
		all |= nd.voters()
		for n := range c.Nodes {
			all |= 1 << s.id(n)
		}
	}
	for m := all; m != 0 && (m == all || c.AnyVoters); m = (m - 1) & all {
		if x := majority(m); x.size() >= 2 {
			f(x)
		}
	}
}

// succJoint adds the steps of active Primary p: it sends a swap, and learns its outcome or doesn't.
func (c *Cfg) succJoint(s0 *State, p int, emit emitFn) {
	nd := &s0.Nd[p]
	named := s0.DPri == s0.id(p)+1 || c.h.primaryinc && s0.DPri != 0 && int(s0.DPri-1)%N == p
	free := slices.IndexFunc(s0.Ops[:], func(o CasOp) bool { return o.Node == 0 })
	if s0.NFlip < c.Flips && nd.Cas == 0 && s0.DEp == nd.Ep && named && free >= 0 {
		c.eachRule(s0, p, func(x Rule) {
			known := slices.Contains(nd.rules(), x)
			if known && nd.NMay == 1 || !known && int(nd.NMay) == len(nd.May) || !c.maySwap(s0, p, x) {
				return
			}
			t := *s0
			t.NFlip++
			t.Ops[free] = CasOp{Node: uint8(p) + 1, Cur: 1, To: x}
			if o := &t.Ops[free]; c.h.aba {
				o.XEp, o.XPri, o.XRule = t.DEp, t.DPri, t.Rule
			}
			td := &t.Nd[p]
			td.Cas, td.Want = 1, x
			c.waive(td, x)
			if c.h.jointforget {
				td.know(td.May[0])
			}
			switch {
			case c.h.jointnew:
				td.know(x)
			case !c.h.jointold && !slices.Contains(td.rules(), x):
				td.May[td.NMay] = x
				td.NMay++
			}
			emit(&t, "", kCas, p, int(x.Mode), int(x.Vot))
		})
	}
	if nd.Cas == 0 {
		return
	}
	t := *s0
	td := &t.Nd[p]
	td.Cas, td.Want = 0, Rule{}
	for i := range t.Ops {
		if t.Ops[i].Node == uint8(p)+1 {
			t.Ops[i].Cur = 0
		}
	}
	if nd.Cas == 2 {
		learned := t
		learned.Nd[p].know(nd.Want)
		c.settleWaiver(&learned.Nd[p], nd.Want)
		emit(&learned, "", kCasLearn, p, 0, 0)
	}
	if c.h.unknowncas && t.DEp == nd.Ep { // reads cluster.json back and believes it
		td.know(t.Rule)
	}
	emit(&t, "", kCasGiveUp, p, 0, 0)
}
