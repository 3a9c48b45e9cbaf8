package etcdfollower

import (
	"context"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// ReadDocument is like registry.Read. But if a followed bucket has lost its cluster.json, it
// returns the copy in the report, and sets lost.
func ReadDocument(ctx context.Context, store objectstore.Store) (doc registry.Document, lost bool, err error) {
	doc, err = registry.Read(ctx, store)
	isAbsent := err == nil && doc.Kind == registry.KindAbsent
	if !isAbsent && !registry.Garbled(err) {
		return doc, false, err
	}
	switch copied, copyErr := currentCopy(ctx, store); {
	case copyErr != nil:
		return doc, false, copyErr
	case copied.Follows():
		return registry.Document{Kind: registry.KindFollowed, Cutover: copied}, true, nil
	}
	return doc, false, err
}

// currentCopy returns the report's copy of cluster.json. It is zero if a cutover may have handed
// over since, which the report wouldn't show.
func currentCopy(ctx context.Context, store objectstore.Store) (none registry.Cutover, _ error) {
	r, err := ReadReport(ctx, store)
	if err != nil || !r.Record.Follows() {
		return none, err
	}
	// A hand-over moves its chunk into the log, so the log is read last.
	state := bucket.Inspect(ctx, store)
	if state.Has(bucket.HandoverPrefix, registry.MembersKey) || state.Err() != nil {
		return none, state.Err()
	}
	if ended, err := endsInLaterEpoch(ctx, store); ended || err != nil {
		return none, err
	}
	return r.Record, nil
}

// endsInLaterEpoch reports whether the last chunk is not of the first epoch, as etcd's revisions are.
func endsInLaterEpoch(ctx context.Context, store objectstore.Store) (bool, error) {
	slot, err := objectlog.LastSlot(ctx, store)
	if err != nil || slot == 0 {
		return false, err
	}
	h, err := objectlog.ReadHeader(ctx, store, objectlog.ChunkKey(slot))
	return h.Epoch > 1, err
}
