package admission

import (
	"context"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

// ErrRestorePending means that a restore is about to give the bucket its history. A process that registered there
// meanwhile would make the restore fail, after it has already stopped the old cluster.
var ErrRestorePending = errors.New("waiting for netsyctl restore")

// checkRestore returns the bucket's predecessor if the data directory holds that cluster's data, or ErrRestorePending.
// An ordinary start makes no request for it.
func checkRestore(ctx context.Context, s *bucket.State, p Process) (replaced *bucket.Predecessor, err error) {
	if s.Kind() == bucket.Empty { // whatever the disk holds, because one machine's fault must not spoil the restore
		if old := s.Predecessor(); old != nil {
			return nil, fmt.Errorf("%w to replace the cluster in %s; if that restore was given up, name that bucket again, "+
				"and if it has ended and this bucket was emptied since, delete %s", ErrRestorePending, old.Bucket, bucket.PredecessorKey)
		}
		return nil, s.Err()
	}
	peeked, err := peek(ctx, p)
	if err != nil {
		return nil, err
	}
	history := registry.ParseLineage(peeked.Lineage).ID
	if history == "" || history == s.Document().Cluster.HistoryID {
		return nil, nil
	}
	if old := s.Predecessor(); replaces(s.Kind(), old, history) {
		return old, nil
	}
	return nil, s.Err()
}

// replaces reports whether a disk of the given history, which is not the bucket's own, counts as empty. A disk of any
// other history than the retired predecessor's is refused.
func replaces(kind bucket.Kind, old *bucket.Predecessor, history string) bool {
	hasBegun := kind == bucket.Seeded || kind == bucket.Cluster
	return hasBegun && old != nil && old.Retired && old.HistoryID == history
}
