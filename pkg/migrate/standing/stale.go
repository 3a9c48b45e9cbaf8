package standing

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// Disk is a node's data directory.
type Disk struct {
	Dir               string
	ClusterID, NodeID string // of the node that is about to use the directory
	Logger            hclog.Logger
}

// DropStaleCache deletes what a node has loaded while it stood by, unless the bucket still holds
// that. It leaves any other directory alone. Each start must call it between admission and opening
// the directory, with the cutover that admission has read. It can be repeated after an outage.
func (d Disk) DropStaleCache(ctx context.Context, store objectstore.Store, doc registry.Cutover) error {
	_, err := d.keepIfCurrent(ctx, store, doc)
	return err
}

// keepIfCurrent deletes a cache whose contents the bucket no longer holds. If it keeps the cache, it returns the last file loaded into it.
func (d Disk) keepIfCurrent(ctx context.Context, store objectstore.Store, doc registry.Cutover) (none registry.LoadedFile, _ error) {
	peeked, loaded := d.peekCache(ctx)
	if loaded.Followed.IsZero() {
		return none, nil
	}
	isOwn := peeked.ClusterID == d.ClusterID && peeked.NodeID == d.NodeID
	if why := whyStale(loaded, peeked.Tail, isOwn, doc.FollowedLog()); why != "" {
		return none, d.remove(ctx, why)
	}
	if peeked.Tail == 0 {
		return none, nil
	}
	switch isHeld, err := holds(ctx, store, loaded.Last); {
	case err != nil:
		return none, err
	case !isHeld:
		return none, d.remove(ctx, lostFile(loaded.Last))
	}
	return loaded.Last, nil
}

// peekCache returns a zero StandbyLineage unless the directory is a cache. An unreadable directory
// is not known to be one, and mvcc.Open reports why.
func (d Disk) peekCache(ctx context.Context) (disklog.Peeked, registry.StandbyLineage) {
	peeked, err := disklog.Peek(ctx, d.Dir)
	if err != nil {
		return peeked, registry.StandbyLineage{}
	}
	return peeked, registry.ParseLineage(peeked.Lineage).Cache(peeked.Promised)
}

// whyStale returns why a cache that ends at tail must be deleted whatever files the bucket holds, or "".
func whyStale(loaded registry.StandbyLineage, tail record.Revision, isOwn bool, log registry.FollowedLog) string {
	switch {
	case loaded.Followed != log:
		return "the bucket continues from another snapshot of etcd"
	case loaded.Last.Revision != tail:
		return "its last load was interrupted, or made by an earlier version"
	case !isOwn:
		return "it was loaded under another node id or cluster id"
	}
	return ""
}

func lostFile(f registry.LoadedFile) string {
	return fmt.Sprintf("the bucket no longer has the %s that it was loaded from", f.Key)
}

// remove deletes the database if it is a cache. It looks again, because the caller may have waited
// for the bucket without the directory's lock, while another process has joined a cluster with it.
func (d Disk) remove(ctx context.Context, why string) error {
	if _, loaded := d.peekCache(ctx); loaded.Followed.IsZero() {
		return cmp.Or(ctx.Err(), fmt.Errorf("%s can't be used, because %s: move it away", d.Dir, why))
	}
	d.Logger.Info("deleting the copy of etcd in the data directory, to load it again", "event", logevent.CutoverAwaited, "reason", why)
	return disklog.Remove(d.Dir)
}

func loadedChunk(c objectlog.ChunkInfo) registry.LoadedFile {
	return registry.LoadedFile{Key: c.Key, ID: c.ID.String(), Revision: c.Last.Revision}
}

// loadedSnapshot identifies a snapshot by a listing that was made before the snapshot was read. If
// the listing lacks it, the result has an ID that no object has.
func loadedSnapshot(listed []snapshot.Listed, revision record.Revision) registry.LoadedFile {
	file := registry.LoadedFile{Key: objectlog.SnapshotKey(revision), ID: "unlisted", Revision: revision}
	for _, s := range listed {
		if s.Revision == revision {
			file.ID = string(s.Version)
		}
	}
	return file
}

// holds reports whether the bucket still has a file, with one small request. It fails only during an
// outage. A file that is damaged, archived or forbidden proves nothing, and so counts as lost.
func holds(ctx context.Context, store objectstore.Store, f registry.LoadedFile) (bool, error) {
	var id string
	err := retry.Request(ctx, func() (err error) {
		id, err = identify(ctx, store, f.Key)
		return err
	})
	if err != nil && (ctx.Err() != nil || bucket.IsOutage(err)) {
		return false, fmt.Errorf("checking %s: %w", f.Key, err)
	}
	return err == nil && id == f.ID, nil
}

// identify returns the LoadedFile.ID of the object under a key.
func identify(ctx context.Context, store objectstore.Store, key string) (string, error) {
	if strings.HasPrefix(key, objectlog.SnapshotPrefix) {
		page, err := store.List(ctx, key, "", 1) // like loadedSnapshot, in case Stat spells versions otherwise
		if err != nil || len(page.Objects) == 0 {
			return "", cmp.Or(err, objectstore.ErrNotFound)
		}
		return string(page.Objects[0].Version), nil
	}
	h, err := objectlog.ReadHeader(ctx, store, key)
	return h.ChunkID.String(), err
}
