package disklog

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/record"
)

// Leases returns the leases at the end of the stored history. recorded reports whether every lease has a record.
func (rr *RecordReader) Leases(ctx context.Context) (leases []record.Lease, recorded bool, err error) {
	found := map[int64]record.Lease{}
	err = rr.eachOfKind(ctx, "read leases", block.LeaseRecords, func(r *record.Record) error {
		id, ttl, ok := record.ParseLease(r)
		switch {
		case string(r.Key) == record.LeasesKey:
			recorded = true
		case !ok:
			return fmt.Errorf("%w: key %q with value %q is not a lease", ErrCorrupt, r.Key, r.Value)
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
