package main

// Copying before an election. A node that has promised an epoch adopts the newer history of another
// node that has promised it, and then promises again with its new tail. So a node with the bucket
// can win although a voter without the bucket has the longest history.

// Copy is a copy in progress. Each step reads the source anew.
type Copy struct {
	From  uint8 // identity+1 of the source
	Ep    uint8 // the epoch that both had promised
	TailE uint8 // the copier's tail after the previous step
	TailN uint8
	Cut   uint8 // 1 once the records that differ are removed
	_     uint8
}

// newer reports whether the tail of a is newer than that of b.
func newer(a, b *Log) bool {
	return a.tailE() > b.tailE() || a.tailE() == b.tailE() && a.N > b.N
}

func (c *Cfg) succCopy(s0 *State, n int, emit emitFn) {
	nd := &s0.Nd[n]
	idle := nd.Role == replica && (nd.Fol == 0 || c.h.copyfollowing)
	for from := 0; from < c.Nodes && idle && s0.NCopy < c.Copies; from++ {
		src := &s0.Nd[from]
		better := newer(&src.Log, &nd.Log) || c.h.copyolder && from != n
		if better && src.Prom == nd.Prom && src.Prom > src.Log.tailE() {
			t := *s0
			t.NCopy++
			t.Nd[n].Copy = Copy{From: s0.id(from) + 1, Ep: nd.Prom, TailE: nd.Log.tailE(), TailN: nd.Log.N}
			emit(&t, "", kCopyBegin, n, from, int(nd.Prom))
		}
	}
	cp := nd.Copy
	if cp.From == 0 {
		return
	}
	from := int(cp.From-1) % N
	src := &s0.Nd[from].Log
	unchanged := cp.TailE == nd.Log.tailE() && cp.TailN == nd.Log.N || c.h.copystale
	if !idle || !unchanged || nd.Prom != cp.Ep || s0.id(from) != cp.From-1 && !c.h.copywiped {
		return
	}
	t := *s0
	td, k := &t.Nd[n], kCopyAppend
	switch agreed := agreeFixed(src, &nd.Log); {
	case cp.Cut == 0 && agreed < nd.Log.N:
		if agreed < nd.Pur {
			return
		}
		td.Log.cut(agreed)
		td.forgetLogged()
		k = kCopyCut
	case src.N > nd.Log.N && (agreed == nd.Log.N || c.h.copysplice):
		td.Log.add(src.at(nd.Log.N + 1))
	default:
		return
	}
	if c.h.copyepoch && k == kCopyAppend {
		td.Log.R[nd.Log.N] = mk(cp.Ep, td.Log.at(td.Log.N).val())
	}
	td.Dur, td.Rd = td.Log.N, Rdr{}
	td.Copy.Cut, td.Copy.TailE, td.Copy.TailN = 1, td.Log.tailE(), td.Log.N
	emit(&t, c.logMatch(&t), k, n, from, int(td.Log.N))
}
