package keyspace

import "github.com/netsy-io/netsy/pkg/record"

// BeginEmpty writes a revision that changes nothing for clients. Its only record creates an internal key.
func (w *Working) BeginEmpty(stamp Stamp) *Change {
	ch := newChange()
	w.addInternal(ch, record.Record{Key: record.EmptyKey(w.rev + 1), Created: true, Version: 1}, stamp)
	return ch
}

// EndEmpty writes a second revision that changes nothing for clients. It deletes the key that BeginEmpty created at the
// given revision.
func (w *Working) EndEmpty(begun record.Revision, stamp Stamp) *Change {
	ch := newChange()
	w.addInternal(ch, record.Record{Key: record.EmptyKey(begun), Deleted: true, CreateRevision: begun, PrevRevision: begun}, stamp)
	return ch
}
