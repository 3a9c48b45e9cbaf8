package main

// Superseded records. A deferred seal supersedes the records that older terms left at its revision
// and beyond, although the log doesn't show that yet. So cluster.json lists the seals that the log
// may lack, and every uploader first sets aside the records that contradict the list.

// Seals is what cluster.json says about deferred seals.
type Seals struct {
	Last uint8           // deferred_seal_epoch, which is all that 0.5.0 knows
	Rev  [MaxE + 1]uint8 // the list: the revision of each epoch's seal, or 0
}

// listSeals returns the list that starting Primary nd records, once it has stored its own seal:
// the seals of its own history that the log lacks.
func (c *Cfg) listSeals(before Seals, nd *Node) Seals {
	list := Seals{Last: nd.Ep}
	for k := nd.Tip + 1; k <= nd.Log.N; k++ {
		if x := nd.Log.at(k); x.val() == 0 && (k == nd.Log.N || !c.h.sealsnewest && !c.h.sealsappend) {
			list.Rev[x.ep()] = k
		}
	}
	for e, k := range before.Rev {
		if c.h.sealsappend && k > nd.Tip && k < nd.Log.N {
			list.Rev[e] = k
		}
	}
	return list
}

// setAside removes the superseded records from own, which has caught up with the log. It reports
// false if own may contradict a deferred seal, and the list doesn't say where.
func (c *Cfg) setAside(own, log *Log, list Seals) bool {
	tail := own.tailE()
	switch {
	case tail >= list.Last || c.h.keepsuperseded:
		return true
	case list.Rev[list.Last] == 0:
		return false
	case c.h.cutall:
		own.cut(log.N)
	}
	epoch := log.tailE() // of revision k, in the history of the last Primary that deferred
	for k := log.N + 1; k <= own.N; k++ {
		for e := epoch + 1; e <= list.Last; e++ {
			if list.Rev[e] != 0 && list.Rev[e] <= k {
				epoch = e
			}
		}
		if own.at(k).ep() != epoch && (epoch > tail || !c.h.sealslater) {
			own.cut(k - 1)
		}
	}
	return true
}

// mayUpload sets aside the superseded records of nd, a starting Primary or a stopping node that has
// caught up with the log. It reports false if nd must upload nothing.
func (c *Cfg) mayUpload(s *State, nd *Node, log *Log) bool {
	if !c.Deferred {
		return true
	}
	switch {
	case c.setAside(&nd.Log, log, nd.Seals):
	case nd.Prt != 0:
		return c.h.deferanypart
	case c.h.cutunlisted, log.tailE() < s.W.LossE && nd.Ep >= s.W.LossE && !c.h.lossunlisted:
		nd.Log.cut(log.N)
	}
	return true
}

// succDropList lets the list vanish at any time. That covers all that 0.5.0 does: it may write
// cluster.json without the list, defers without listing, and uploads as if the list were missing.
// The exception is its Primary after an accepted loss, which can reuse revisions.
func (c *Cfg) succDropList(s0 *State, emit emitFn) {
	if bare := (Seals{Last: s0.Seals.Last}); c.Released && s0.Seals != bare {
		t := *s0
		t.Seals = bare
		emit(&t, "", kDropList, 0, 0, 0)
	}
}
