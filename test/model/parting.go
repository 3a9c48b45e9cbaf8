package main

// succParting models a node that stops while no Primary can release it. It starts an epoch without
// a Primary, and uploads its records as a starting Primary would, but never seals. Once the log has
// all its records, a voter removes itself, and elections need one promise fewer. The old Primary
// may still be running, and the node may be restarted at any step.
func (c *Cfg) succParting(s0 *State, emit emitFn) {
	for n := range c.Nodes {
		switch nd := &s0.Nd[n]; {
		case nd.Prt != 0:
			t := *s0
			c.stepDown(&t, n)
			emit(&t, "", kPartEnd, n, 0, 0)
		case nd.Role == replica:
			chain, _ := s0.chain()
			own := Node{Log: nd.Log, Prt: 1, Seals: s0.Seals}
			c.merge(s0, &own.Log, &chain)
			switch {
			case !c.mayUpload(s0, &own, &chain):
			case own.Log.N > chain.N && !c.h.partnoupload:
				c.beginUpload(s0, n, emit)
			case s0.Rule.Vot>>s0.id(n)&1 != 0 || c.h.partanyone && s0.Rule.Mode == mQ:
				c.leaveVoters(s0, n, emit)
			}
		}
	}
}

// endEpoch writes epoch to cluster.json, without a Primary. Node n promises it first.
func (c *Cfg) endEpoch(t *State, n int, epoch uint8) {
	nd := &t.Nd[n]
	if !c.h.partnopromise {
		nd.Prom = max(nd.Prom, epoch)
	}
	nd.Fol, nd.FolE = 0, 0
	t.DEp, t.DPri = epoch, 0
	c.docChanged(t)
	c.prune(t)
}

func (c *Cfg) beginUpload(s0 *State, n int, emit emitFn) {
	if s0.DEp == c.MaxE {
		return
	}
	t := *s0
	if !c.h.partnoepoch || s0.Rule.Vot>>s0.id(n)&1 != 0 {
		c.endEpoch(&t, n, s0.DEp+1)
	}
	nd := &t.Nd[n]
	nd.Role, nd.Ep, nd.Prt, nd.Fresh, nd.Seals, nd.Rd = starting, t.DEp, 1, 1, t.Seals, Rdr{}
	emit(&t, "", kPartBegin, n, int(t.DEp), 0)
}

func (c *Cfg) leaveVoters(s0 *State, n int, emit emitFn) {
	epoch := s0.DEp
	if s0.DPri != 0 {
		epoch++
	}
	if epoch > c.MaxE {
		return
	}
	t := *s0
	c.endEpoch(&t, n, epoch)
	promises := t.Rule.size() - c.copies(t.Rule) // one fewer than before
	t.Rule = Rule{Vot: t.Rule.Vot &^ (1 << t.id(n)), Mode: mQ, Prom: uint8(promises)}
	if promises <= 0 || c.h.partlast {
		t.Rule = Rule{}
	}
	emit(&t, "", kPartLeave, n, int(epoch), int(t.Rule.Prom))
}
