package keyspace

import (
	"context"

	"github.com/netsy-io/netsy/pkg/record"
)

// leaseAges locates the last record of record.LeaseAgesKey. It is part of the state, because the history can't
// find that record without a scan.
type leaseAges record.KeyState

// observe is called with the internal records in order.
func (a *leaseAges) observe(key []byte, created, at record.Revision, version int64) {
	if string(key) == record.LeaseAgesKey {
		*a = leaseAges{CreateRevision: created, ModRevision: at, Version: version}
	}
}

// CheckpointLeases writes the next version of record.LeaseAgesKey.
func (w *Working) CheckpointLeases(value []byte, stamp Stamp) *Change {
	ch := newChange()
	w.addInternal(ch, record.Record{
		Key:            []byte(record.LeaseAgesKey),
		Value:          value,
		Created:        w.ages.Version == 0,
		CreateRevision: w.ages.CreateRevision,
		PrevRevision:   w.ages.ModRevision,
		Version:        w.ages.Version + 1,
	}, stamp)
	r := &ch.Records[0]
	w.ages.observe(r.Key, r.CreateRevision, r.Revision, r.Version)
	return ch
}

// LeaseCheckpoint returns the value and the revision of record.LeaseAgesKey, or zeros if it was
// never written. All of w's records must be stored.
func (w *Working) LeaseCheckpoint(ctx context.Context) (value []byte, at record.Revision, err error) {
	if at = w.ages.ModRevision; at == 0 {
		return nil, 0, nil
	}
	value, err = w.keyspace.history.ValueAt(ctx, []byte(record.LeaseAgesKey), at)
	return value, at, err
}
