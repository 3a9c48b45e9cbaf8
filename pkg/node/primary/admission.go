package primary

import (
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/kv/quota"
)

// Space is checked twice. The check before a request is queued keeps most rejected requests away from the sequencer.
// The check in the sequencer is authoritative: it sees all earlier writes and the real size of the revision, which
// ignore_value can make far larger than the request.

// throttle is the part of a term that refuses or slows down puts: at the quota, with a nearly full disk, and while the
// object log is far behind. The sequencer and the committer report their progress to it, and it needs nothing else
// from the term.
type throttle struct {
	cfg *Config

	unstored atomic.Int64                 // bytes of the records that have a revision and are not on the disk yet
	backlog  atomic.Pointer[backlogState] // nil while the object log has everything
	full     atomic.Bool                  // the backlog is full, so puts are rejected
	wanted   atomic.Int64                 // see quota.Use
	slowed   atomic.Int64                 // the number of writes in slowDown
}

// storing is a request that may store values. Only these requests are rejected for lack of space.
type storing proto.Message

// admit returns an error if values of the given size can't be stored now, because the backlog is full, the disk is
// nearly full, or the quota is reached. Deletes need no such check, because the number of existing keys limits the
// space that they take.
func (t *throttle) admit(bytes int64) error {
	switch {
	case t.full.Load():
		return ErrNoSpace
	case t.diskShortOf(bytes):
		return ErrDiskFull
	case t.cfg.live().QuotaBytes() == 0:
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

// hasRoomFor reports whether the backlog and the disk have room for a record of the Primary's own, to which no quota applies.
func (t *throttle) hasRoomFor(bytes int64) bool { return !t.full.Load() && !t.diskShortOf(bytes) }

// disarmAlarm forgets the put that the quota has refused.
func (t *throttle) disarmAlarm() { t.wanted.Store(0) }

// diskShortOf reports whether a put of the given size must be rejected, to reserve the remaining disk space for deletes
// and compaction. No space is reserved if other files have filled the disk and another node can be elected: this node
// then fails and steps down, and the next Primary accepts the puts. Every put counts as at least limit.Request bytes,
// so that even small puts are rejected once DiskFull is true.
func (t *throttle) diskShortOf(bytes int64) bool {
	short, byHistory := t.cfg.Store.ShortOfRoom(t.unstored.Load() + max(bytes, limit.Request))
	return short && (byHistory || t.overdueBacklog() != nil || (t.cfg.Alone != nil && t.cfg.Alone()))
}

// QuotaUse returns the quota usage, including writes that have not reached the disk yet.
func (t *throttle) QuotaUse() quota.Use {
	use := quota.Use{InUse: t.cfg.Store.HistorySize(), Limit: t.cfg.live().QuotaBytes(), Wanted: t.wanted.Load()}
	if use.InUse > 0 { // 0 means unknown
		use.InUse += t.unstored.Load()
	}
	return use
}
