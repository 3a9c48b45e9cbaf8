package primary

import (
	"github.com/netsy-io/netsy/internal/base/etcdmsg"
	"github.com/netsy-io/netsy/internal/kv/auth"
	"github.com/netsy-io/netsy/internal/kv/limit"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/internal/kv/quota"
)

// Room is checked twice. The check before a request is queued spares the sequencer most refusals. The check in the
// request's turn is the one that counts: it sees all writes before it, and the size of the revision, which ignore_value
// can make far larger than the request.

// storing is a request that may store values. Only such are refused for lack of room.
type storing etcdmsg.Message

// admit returns why values of so many bytes can't be stored now: too much waits for the object log, the disk is nearly
// full, or the quota is reached. Deletes can't go on for ever either, as each needs a key that is there.
func (t *Term) admit(bytes int64) error {
	switch {
	case t.full.Load():
		return ErrNoSpace
	case t.diskShortOf(bytes):
		return ErrDiskFull
	case t.cfg.Quota == 0:
		return nil
	}
	use := t.QuotaUse()
	wanted, ok := use.Admit(bytes)
	t.wanted.CompareAndSwap(use.Wanted, wanted)
	if !ok {
		return ErrQuota
	}
	return nil
}

// tenantHasRoom reports whether the quotas of a proposal's caller have room for it, in its turn.
func (t *Term) tenantHasRoom(p *proposal, w *mvcc.Working, s mvcc.Stamp) bool {
	if p.values == nil || !t.tenants.Any() {
		return true
	}
	return t.tenants.Room(w.Auth().Access(auth.CallerOf(p.ctx), s.Now), int64(etcdmsg.Size(p.values)))
}

// diskShortOf reports whether the rest of the disk must be kept for deletes and compaction. If other files have filled
// the disk and another node can be elected, nothing is kept: this node then fails and steps down, and puts go on elsewhere.
// A small put counts for as much as a large one, so that all are refused from the point that DiskFull reports.
func (t *Term) diskShortOf(bytes int64) bool {
	short, byHistory := t.cfg.Store.ShortOfRoom(t.unstored.Load() + max(bytes, limit.Request))
	return short && (byHistory || t.overdueBacklog() != nil || t.cfg.Alone != nil && t.cfg.Alone())
}

// DiskFull reports whether puts are refused because the disk is nearly full.
func (t *Term) DiskFull() bool { return t.diskShortOf(0) }

// QuotaUse returns what the data takes of the quota, with the writes that are on their way to the disk.
func (t *Term) QuotaUse() quota.Use {
	use := quota.Use{InUse: t.cfg.Store.HistorySize(), Limit: t.cfg.Quota, Wanted: t.wanted.Load()}
	if use.InUse > 0 { // else it is not known
		use.InUse += t.unstored.Load()
	}
	return use
}
