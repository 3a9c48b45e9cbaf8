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

// succession is what a restore into the bucket means for a starting process.
type succession int

const (
	unaffected   succession = iota
	awaitRestore            // write nothing until the snapshot is there
	replaceDisk             // set the data aside, and start as with an empty directory
)

// successionFacts describe a bucket that has a bucket.Predecessor, and a data directory.
type successionFacts struct {
	kind              bucket.Kind
	retired           bool // the predecessor has ended for good
	diskIsEmpty       bool // the directory has never belonged to a cluster, or the process has none
	diskIsPredecessor bool // the directory has exactly the predecessor's history, and that is not this bucket's
}

// succeed is the rule for a bucket that has a predecessor. A disk of any other history is unaffected: it is refused, or
// it is the restored cluster's own, from which an emptied bucket may have to be rebuilt.
func succeed(f successionFacts) succession {
	hasBegun := f.kind == bucket.Seeded || f.kind == bucket.Cluster
	switch {
	case f.kind == bucket.Empty && (f.diskIsEmpty || f.diskIsPredecessor):
		return awaitRestore
	case hasBegun && f.retired && f.diskIsPredecessor:
		return replaceDisk
	}
	return unaffected
}

// checkRestore returns the bucket's predecessor if the data directory holds that cluster's data, or ErrRestorePending.
// An ordinary start makes no request for it.
func checkRestore(ctx context.Context, s *bucket.State, p Process) (replaced *bucket.Predecessor, err error) {
	peeked, err := peek(ctx, p)
	if err != nil {
		return nil, err
	}
	history := registry.ParseLineage(peeked.Lineage).ID
	isForeign := history != "" && history != s.Document().Cluster.HistoryID
	if !isForeign && s.Kind() != bucket.Empty {
		return nil, nil
	}
	old := s.Predecessor()
	if old == nil {
		return nil, s.Err()
	}
	f := successionFacts{kind: s.Kind(), retired: old.Retired, diskIsEmpty: !p.mayHoldData(ctx), diskIsPredecessor: isForeign && history == old.HistoryID}
	switch succeed(f) {
	case awaitRestore:
		return nil, fmt.Errorf("%w to replace the cluster in %s; if that restore was given up, name that bucket again", ErrRestorePending, old.Bucket)
	case replaceDisk:
		return old, nil
	}
	return nil, nil
}
