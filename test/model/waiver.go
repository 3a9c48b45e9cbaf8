package main

// Under a quorum a Primary uses no read lease, and says so in cluster.json. An elector then need not
// wait for leases. Released Primaries never say so, and released electors always wait.

func (r Rule) hasQuorum() bool { return r.Mode == mQ && r.size() >= 2 }

// leased reports whether nd has a lease and may use it.
func (nd *Node) leased() bool { return nd.Lease != 0 && nd.Waived == 0 }

// waive is called before nd sends a write of cluster.json that leaves rule x in it.
func (c *Cfg) waive(nd *Node, x Rule) {
	switch {
	case !c.Waiver:
	case x.hasQuorum() && !c.h.waivelate:
		nd.Waived = 1
	case c.h.resumeearly:
		nd.Waived = 0
	}
}

// settleWaiver is called when nd knows that its swap to rule x has succeeded.
func (c *Cfg) settleWaiver(nd *Node, x Rule) {
	if nd.Waived = 0; c.Waiver && x.hasQuorum() {
		nd.Waived = 1
	}
}

// markLeaseFree is part of each write of the rule or of a deferred seal.
func (c *Cfg) markLeaseFree(s *State) {
	if c.Waiver {
		s.LeaseFree = s.DEp
	}
}

// leaseFree reports whether an elector may replace this version without waiting for leases.
func (c *Cfg) leaseFree(s *State) bool {
	marked := s.LeaseFree == s.DEp || c.h.freeanyepoch && s.LeaseFree != 0
	return c.Waiver && marked && s.DPri != 0 && (s.Rule.hasQuorum() || c.h.freeanyrule)
}
