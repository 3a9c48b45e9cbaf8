package main

import "fmt"

// This file models an accepted loss in quorum mode (netsyctl cluster recover). A quorum commits at most Ahead revisions
// beyond the log. The operator's swap records its own epoch and the highest revision that must not be reused. The first
// Primary to seal the log in that epoch or later jumps to that revision. It jumps further if the log has grown since
// the operator read it, because the abandoned nodes may only be partitioned, and may still be committing and uploading.
//
// A Primary may also reserve revisions in cluster.json, and acknowledge up to the last of them. Released versions
// preserve that field but ignore it. In this model, either the operator or the next Primary always runs a released
// version.

// tooFarAhead reports whether a quorum commit of revision r must wait for the log to catch up.
func (c *Cfg) tooFarAhead(s *State, nd *Node, r uint8) bool {
	if r <= s.W.Known || c.h.slidingreserve && s.W.Known > 0 && r <= nd.Tip+c.Reserve {
		return false
	}
	return c.Recover && r > nd.Tip+c.Ahead && !c.h.farahead
}

// jumpN returns how many revisions the first chunk of the starting Primary nd takes.
func (c *Cfg) jumpN(s *State, nd *Node) uint8 {
	until := s.W.Until
	if nd.Log.tailE() < s.W.LossE && !c.h.stalejump {
		until = max(until, nd.Tip+c.Ahead)
		if s.W.Old != 0 && !c.h.allreleased {
			until = max(until, s.W.Res)
		}
	}
	if c.h.nojump || until <= nd.Tip {
		return 1
	}
	return until - nd.Tip
}

// givenUp reports whether p is a Primary from before an accepted loss, and a later one is active.
func (c *Cfg) givenUp(s *State, p int) bool {
	return c.Recover && s.Nd[p].Ep < s.W.LossE && s.Nd[p].Ep < s.ActE
}

// ackGivenUp is ack for a Primary for which givenUp is true. The operator has accepted the loss of its writes, but they
// must not share a revision with a write in the surviving history.
func (c *Cfg) ackGivenUp(s *State, p int, r uint8) string {
	for k := uint8(1); k <= r; k++ {
		x := s.Nd[p].Log.at(k)
		if x.val() == 0 || k <= s.Ack.N && s.Ack.at(k) == x {
			continue
		}
		if k <= s.Ack.N && s.Ack.at(k).val() != 0 {
			return fmt.Sprintf("ONE REVISION, TWO WRITES: %d is %v, and %s, which was given up, acknowledges %v there", k, s.Ack.at(k), nm(p), x)
		}
		s.W.Gone |= 1 << k
	}
	return ""
}

// succRecover is the operator's swap: the next epoch without a Primary, in which any node may be elected.
func (c *Cfg) succRecover(s0 *State, emit emitFn) {
	if s0.W.NAcc >= c.Accepts || s0.DEp >= c.MaxE || s0.Rule.Mode != mQ {
		return
	}
	t := *s0
	log, _ := t.chain()
	t.W.NAcc++
	t.DEp++
	t.DPri, t.Rule = 0, Rule{}
	t.W.Until, t.W.LossE = max(t.W.Until, log.N+c.Ahead), t.DEp
	c.docChanged(&t)
	t.W.Acc = t.DEp
	t.W.Free |= above(^uint16(0), log.N)
	if t.W.Res > t.W.Until {
		released := t
		released.W.Old = 1
		emit(&released, "", kAccept, 0, int(t.DEp), 0)
	}
	t.W.Until, t.W.Old = max(t.W.Until, t.W.Res), 0
	emit(&t, "", kAccept, 0, int(t.DEp), 0)
}

// succReserve is a Primary's swap that reserves revisions. It may use them at once or never, which covers answers that
// are late or lost. A reservation of a Primary that follows the only loss can't matter, and is left out.
func (c *Cfg) succReserve(s0 *State, emit emitFn) {
	for n := 0; c.Reserve > 0 && n < c.Nodes; n++ {
		nd := &s0.Nd[n]
		upTo := nd.Tip + c.Reserve
		if nd.Role != active || upTo <= s0.W.Known || upTo > c.R || s0.DEp != nd.Ep && !c.h.deposedreserve {
			continue
		}
		if s0.W.LossE != 0 && nd.Ep >= s0.W.LossE {
			continue
		}
		t := *s0
		t.W.Known = upTo
		if !c.h.earlyreserve {
			t.W.Res = upTo
			c.docChanged(&t)
		}
		emit(&t, "", kReserve, n, int(upTo), 0)
	}
}
