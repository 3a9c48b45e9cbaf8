package keyspace

import (
	"strconv"

	"github.com/netsy-io/netsy/pkg/record"
)

// Leases are stored as internal records, so they are as durable as keys.

// RecordLeases creates record.LeasesKey, which must not exist yet.
func (w *Working) RecordLeases(stamp Stamp) *Change {
	ch := newChange()
	w.addInternal(ch, record.Record{Key: []byte(record.LeasesKey), Created: true, Version: 1}, stamp)
	return ch
}

// GrantLease records a new lease.
func (w *Working) GrantLease(id, ttl int64, stamp Stamp) *Change {
	ch := newChange()
	w.addInternal(ch, record.Record{Key: record.LeaseKey(id), Value: strconv.AppendInt(nil, ttl, 10), Created: true, Version: 1}, stamp)
	return ch
}

// EndLease deletes the given keys, which must be distinct, in one revision, skipping any that are not attached to the lease. If the argument
// last is true, it also deletes the lease's record. Otherwise it sets the record's TTL to 0, so that a later Primary
// finishes the revocation instead of renewing the lease. The change is nil if there was nothing to do.
//
// It can fail with a read's error, or with a *limit.Error for more keys than DeletableAtOnce allows. Nothing has changed after
// an error.
func (w *Working) EndLease(l record.Lease, keys []string, last bool, stamp Stamp) (*Change, error) {
	gone := make([]*item, 0, len(keys))
	var (
		sought []byte
		size   revisionSize
	)
	for _, key := range keys {
		sought = append(sought[:0], key...)
		if it := w.find(sought); it != nil && it.lease == l.ID {
			gone = append(gone, it)
			size.delete(it)
		}
	}
	end, changed := endRecord(l, last)
	size.internal(&end)
	ch, err := w.begin(size, stamp)
	if err != nil {
		return nil, err
	}
	if _, err := w.deleteItems(gone, false, stamp, ch); err != nil {
		return nil, err
	}
	if changed {
		w.addInternal(ch, end, stamp)
	}
	return ch.orNil(), nil
}

// endRecord returns the lease's new record for one step of its revocation: a tombstone for the last step, and a record
// with a TTL of 0 otherwise. It returns false if no record needs to be written.
func endRecord(l record.Lease, last bool) (r record.Record, changed bool) {
	r = record.Record{Key: record.LeaseKey(l.ID), CreateRevision: l.Created, PrevRevision: l.At}
	if last {
		r.Deleted = true
		return r, l.At != 0
	}
	r.Value, r.Version = []byte("0"), 2
	if l.At == 0 {
		r.Created, r.Version = true, 1
	}
	return r, l.TTL != 0
}

// addInternal adds an internal record to ch. Internal records have no events.
func (w *Working) addInternal(ch *Change, r record.Record, stamp Stamp) {
	ch.place(&r, w.rev, stamp)
	w.advance(r.Revision)
	ch.Records = append(ch.Records, r)
}
