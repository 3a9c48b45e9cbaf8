package main

import (
	"fmt"
	"math/bits"
)

// A deferred seal (internal/cluster/primary/deferred_seal.go). A starting Primary that has won a slot records its epoch
// in cluster.json, and lets the voters commit its seal. The rest of its backlog reaches the log afterwards.

// backlog adds two writes that the log lacks to the initial state. All nodes have the first, which is acknowledged. Only
// the Primary has the second.
func backlog(s *State) {
	for i := range 3 {
		nd := &s.Nd[i]
		nd.Log.add(mk(1, 14))
		if i == 0 {
			s.Ack, nd.Com = nd.Log, nd.Log.N
			nd.Log.add(mk(1, 15))
		} else {
			s.Rc[i][1] = nd.Log.N
		}
		nd.Dur = nd.Log.N
	}
}

// succDeferred adds the steps of node n: uploading a single record, and deferring its seal.
func (c *Cfg) succDeferred(s0 *State, n int, emit emitFn) {
	nd := &s0.Nd[n]
	if nd.Role != starting || nd.Ph != 1 || nd.Put != 0 {
		return
	}
	if t := *s0; nd.Fst == 0 && nd.Log.N > nd.Tip+1 && t.sendPut(n, nd.Tip+1, nd.Tip+1) {
		t.Nd[n].Fst = nd.Tip + 1
		emit(&t, "", kUpload, n, int(nd.Tip+1), int(nd.Tip+1))
	}
	if nd.Prt != 0 || nd.Log.N == c.R || s0.DEp != nd.Ep || s0.DMode != mQ || nd.Fst == 0 && !c.h.defernoslot {
		return
	}
	t := *s0
	t.DDef = nd.Ep
	c.docChanged(&t)
	td := &t.Nd[n]
	td.Log.add(mk(nd.Ep, 0))
	td.Role, td.Def, td.Com, td.Fst, td.Qok = active, td.Log.N, td.Tip, 0, 1
	if t.DNeed > 0 {
		td.Need = uint8(bits.OnesCount16(t.DVot)) - t.DNeed + 1
	}
	emit(&t, c.logMatch(&t), kDefer, n, int(td.Def), 0)
}

// commit raises the commit point of Primary n to r. A Primary with a deferred seal begins to serve when r reaches it.
func (c *Cfg) commit(s *State, n int, r uint8) string {
	nd := &s.Nd[n]
	nd.Com = r
	if nd.Def != 0 && r >= nd.Def {
		nd.Def = 0
		return c.activate(s, n)
	}
	return c.ack(s, n, r)
}

// contradicted checks that the log, which wins over every disk, agrees with all acknowledged records.
func contradicted(s *State) string {
	ch, _ := s.chain()
	for k := uint8(1); k <= min(ch.N, s.Ack.N); k++ {
		if ch.at(k) != s.Ack.at(k) {
			return fmt.Sprintf("ACKNOWLEDGED RECORD LOST: revision %d is %v in the log, but %v was acknowledged", k, ch.at(k), s.Ack.at(k))
		}
	}
	return ""
}
