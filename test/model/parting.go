package main

import "math/bits"

// succParting models a voter that stops while no Primary can release it. The voter starts an epoch without a Primary,
// and uploads its records as a starting Primary would, but never seals. Once the log has all its records, it removes
// itself from the voters, and elections need one promise fewer. The old Primary may still be running, and the voter may
// be restarted at any step.

func (c *Cfg) succParting(s0 *State, emit emitFn) {
	for n := range c.Nodes {
		switch nd := &s0.Nd[n]; {
		case nd.Prt != 0:
			t := *s0
			c.stepDown(&t, n)
			emit(&t, "", kPartEnd, n, 0, 0)
		case nd.Log.tailE() < s0.DDef && !c.h.deferanypart: // its records may contradict a deferred seal
		case nd.Role == replica && s0.DMode == mQ && (s0.DVot>>s0.id(n)&1 != 0 || c.h.partanyone):
			chain, _ := s0.chain()
			own := nd.Log
			c.merge(s0, &own, &chain)
			if own.N > chain.N && !c.h.partnoupload {
				c.beginUpload(s0, n, emit)
			} else {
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
	c.endEpoch(&t, n, s0.DEp+1)
	nd := &t.Nd[n]
	nd.Role, nd.Ep, nd.Prt, nd.Fresh = starting, t.DEp, 1, 1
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
	if t.DNeed == 0 {
		v := uint8(bits.OnesCount16(t.DVot))
		t.DNeed = v - v/2
	}
	t.DVot &^= 1 << t.id(n)
	if t.DNeed--; t.DNeed == 0 || c.h.partlast {
		t.DMode, t.DNeed = mOS, 0
	}
	emit(&t, "", kPartLeave, n, int(epoch), int(t.DNeed))
}
