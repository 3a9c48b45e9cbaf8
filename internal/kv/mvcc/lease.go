package mvcc

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/netsy-io/netsy/pkg/record"
)

// Leases are records of Netsy's own: they survive what the keys do.

// Leases returns the leases at the end of the stored history, and whether all that there are have a record.
func (s *Store) Leases(ctx context.Context) (leases []record.Lease, recorded bool, err error) {
	found := map[int64]record.Lease{}
	err = s.eachOfKind(ctx, "read leases", leaseRecords, func(r *record.Record) error {
		id, ttl, ok := record.ParseLease(r)
		switch {
		case string(r.Key) == record.LeasesKey:
			recorded = true
		case !ok:
			return fmt.Errorf("%w: key %q with value %q is no lease", ErrCorrupt, r.Key, r.Value)
		case r.Deleted:
			delete(found, id)
		default:
			found[id] = record.Lease{ID: id, TTL: ttl, Created: r.CreateRevision, At: r.Revision}
		}
		return nil
	})
	if err != nil {
		return nil, false, err
	}
	return slices.Collect(maps.Values(found)), recorded, nil
}

// RecordLeases writes record.LeasesKey, for the first time.
func (w *Working) RecordLeases(stamp Stamp) *Change {
	ch := newChange()
	w.own(ch, record.Record{Key: []byte(record.LeasesKey), Created: true, Version: 1}, stamp)
	return ch
}

// GrantLease records a lease that isn't there.
func (w *Working) GrantLease(id, ttl int64, stamp Stamp) *Change {
	ch := newChange()
	w.own(ch, record.Record{Key: record.LeaseKey(id), Value: strconv.AppendInt(nil, ttl, 10), Created: true, Version: 1}, stamp)
	return ch
}

// EndLease deletes those of keys that hold the lease. If they are its last, it also deletes the lease's record.
// Otherwise it sets the record's TTL to 0, so that a later Primary finishes the job, and renews nothing. All of it has
// one revision. The change is nil if there was nothing to do. After an error (ErrDisk; *limit.Error for more keys than
// DeletableAtOnce) nothing has changed.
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
	size.own(&end)
	ch, err := w.begin(size, stamp)
	if err != nil {
		return nil, err
	}
	if _, err := w.deleteItems(gone, false, stamp, ch); err != nil {
		return nil, err
	}
	if changed {
		w.own(ch, end, stamp)
	}
	return ch.orNil(), nil
}

// endRecord returns what becomes of a lease's record when the last part of the lease goes, or another. changed is false
// if nothing does.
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

// own adds a record of Netsy's own to ch, which has no event.
func (w *Working) own(ch *Change, r record.Record, stamp Stamp) {
	ch.place(&r, w.rev, stamp)
	w.advance(r.Revision)
	ch.Records = append(ch.Records, r)
}
