package objectlog

import (
	"context"
	"errors"
	"math"
	"strings"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// The fence ends the log of a cluster that has moved. It is a tombstone of the highest epoch, in the slot after the last
// chunk. Every version of Netsy takes it for the work of a later Primary, and no compactor frees a tombstone. It has no
// record, so nothing of it reaches a node's disk.
//
// Its leader id is padded, so that few real chunks have its size and listings rarely need a second look.
var fenceHeader = datafile.Header{
	Kind: datafile.Chunk, Epoch: math.MaxInt64, LeaderID: "retired: the cluster has moved" + strings.Repeat(" ", 100),
}

var fence = func() []byte {
	b, err := datafile.EncodeTombstone(fenceHeader)
	if err != nil {
		panic(err) // the header is a constant
	}
	return b
}()

// IsFence reports whether h is the header of the fence.
func IsFence(h *datafile.Header) bool { return h.Tombstone() && h.Epoch == fenceHeader.Epoch }

// HoldsFence reports whether a listed slot holds the fence. It makes a request only if the size is the fence's.
func HoldsFence(ctx context.Context, s objectstore.Store, slot objectstore.Info) (bool, error) {
	if slot.Size != int64(len(fence)) {
		return false, nil
	}
	h, err := ReadHeader(ctx, s, slot.Key)
	if Damaged(err) || errors.Is(err, objectstore.ErrNotFound) {
		return false, nil // whoever reads the slot reports that
	}
	return err == nil && IsFence(&h), err
}

// PutFence tries once to put the fence into a slot. Only a later read of the log can tell whether it ends there: a
// Primary may have won the slot, or the slot may have been freed.
func PutFence(ctx context.Context, s objectstore.Store, slot record.Revision) error {
	_, err := s.Put(ctx, ChunkKey(slot), fence, objectstore.IfAbsent())
	return err
}
