package standing

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/node/catchup"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// cache is the data directory of a standby node. The node loads it before the cutover, only to start sooner afterwards.
//
// All revisions of a followed log have one epoch. If the bucket loses its last chunks, or returns to
// an earlier state, the follower therefore writes other records at the same positions, and catchup
// can't tell. So the cache remembers the identity of the last file that it has loaded, and checks
// that the bucket still holds that file:
//
//   - before each load, so that no new chunk is appended to records that the bucket has lost;
//   - after a load that has added records, because the bucket may have changed during the load.
//     Only then does the disk name the new last file.
//
// Whenever that check fails, the cache is deleted and loaded again.
type cache struct {
	Disk

	wasOpened bool
	store     *mvcc.Store          // nil while the directory is closed
	source    registry.FollowedLog // what store is loaded from; zero if the bucket is not followed
	newest    record.Revision      // the revision of the bucket's newest snapshot when store was last compacted

	// restsOn are the files that the bucket must still hold. The last one ends at store's last
	// revision. There are several only between a load and its check.
	restsOn []registry.LoadedFile
}

func (c *cache) isOpen() bool { return c.store != nil }

// update opens the directory, brings it to the end of a followed bucket's log, and returns that end.
// The directory must have been admitted to the bucket, or be open for the same FollowedLog.
func (c *cache) update(ctx context.Context, from objectstore.Store, doc registry.Cutover) (record.Revision, error) {
	end, err := c.tryUpdate(ctx, from, doc)
	if errors.Is(err, disklog.ErrCorrupt) {
		return 0, errors.Join(err, c.discard(ctx, "its database is damaged"))
	}
	if errors.Is(err, disklog.ErrDisk) { // the store may take no further write until it is opened again
		return 0, errors.Join(err, c.close())
	}
	return end, err
}

// tryUpdate does the work of update, which then handles a damaged database or a failed disk. It returns 0 if the bucket is not followed,
// because there is then nothing to load before the hand-over.
func (c *cache) tryUpdate(ctx context.Context, from objectstore.Store, doc registry.Cutover) (record.Revision, error) {
	if c.isOpen() {
		if err := c.discardIfBucketLostFiles(ctx, from); err != nil {
			return 0, err
		}
	}
	if !c.isOpen() {
		if err := c.open(ctx, from, doc); err != nil {
			return 0, errors.Join(err, c.close())
		}
	}
	switch {
	case doc.Followed.IsZero():
		return 0, nil
	case doc.Followed.Stopped != "":
		return 0, errors.New("following has stopped, because " + doc.Followed.Stopped)
	}
	snapshots := snapshot.New(from, snapshot.Options{})
	listed, err := snapshots.List(ctx)
	if err != nil {
		return 0, err
	}
	if len(listed) == 0 || listed[len(listed)-1].Revision < c.source.Origin {
		return 0, errors.New("the follower has yet to store its snapshot of etcd")
	}
	if err := c.load(ctx, from, snapshots, listed); err != nil {
		return 0, err
	}
	return c.store.Tail().Revision, c.compact(ctx, snapshots, listed[len(listed)-1].Revision)
}

// open opens the directory, after deleting a cache that is stale.
func (c *cache) open(ctx context.Context, from objectstore.Store, doc registry.Cutover) error {
	kept, err := c.keepIfCurrent(ctx, from, doc)
	if err != nil {
		return err
	}
	c.wasOpened = true
	c.source, c.newest, c.restsOn = doc.FollowedLog(), 0, nil
	c.store, err = mvcc.Open(ctx, mvcc.Options{
		Dir: c.Dir, ClusterID: c.ClusterID, NodeID: c.NodeID, Logger: c.Logger.Named("mvcc"),
	})
	switch {
	case err != nil:
		return fmt.Errorf("opening the data directory %s: %w", c.Dir, err)
	case c.store.Tail().Revision != kept.Revision:
		return fmt.Errorf("%s holds a part of another history: move it away", c.Dir)
	case kept.Revision > 0:
		c.restsOn = []registry.LoadedFile{kept}
		return nil
	case c.source.IsZero():
		return nil
	}
	return c.save(registry.LoadedFile{}) // marks the directory as a cache before it gets any record
}

func (c *cache) save(last registry.LoadedFile) error {
	lineage, err := json.Marshal(registry.StandbyLineage{Followed: c.source, Last: last})
	if err != nil {
		return err
	}
	return c.store.SetLineage(lineage)
}

// load appends what is new in the bucket, whose snapshots have just been listed. It keeps the progress
// of a load that fails, or a damaged chunk would make the node download the snapshot again and again.
func (c *cache) load(ctx context.Context, from objectstore.Store, snapshots *snapshot.Store, listed []snapshot.Listed) error {
	before := c.store.Tail().Revision
	log := hclog.NewNullLogger() // or each poll would add a line
	if before == 0 {
		log = c.Logger.Named("loading")
	}
	var chunk objectlog.ChunkInfo
	_, loadErr := catchup.CatchUp(ctx, catchup.Config{
		Store: c.store, Log: objectlog.New(from, objectlog.Options{}), Snapshots: snapshots,
		Limit: catchup.AnyEpoch, Logger: log,
		Stored: func(last objectlog.ChunkInfo) { chunk = last },
	})
	tail := c.store.Tail().Revision
	if tail == before {
		return loadErr
	}
	if before == 0 {
		c.restsOn = append(c.restsOn, loadedSnapshot(listed, listed[len(listed)-1].Revision))
	}
	if chunk.Last.Revision == tail {
		c.restsOn = append(c.restsOn, loadedChunk(chunk))
	} else {
		c.restsOn = append(c.restsOn, loadedSnapshot(listed, tail))
	}
	if err := errors.Join(loadErr, c.discardIfBucketLostFiles(ctx, from)); err != nil {
		return err
	}
	if !c.isOpen() {
		return errors.New("the bucket has changed while it was being loaded")
	}
	return nil
}

// discardIfBucketLostFiles closes and deletes the cache unless the bucket holds all the files that it rests on.
func (c *cache) discardIfBucketLostFiles(ctx context.Context, from objectstore.Store) error {
	for _, file := range c.restsOn {
		switch isHeld, err := holds(ctx, from, file); {
		case err != nil:
			return err
		case !isHeld:
			return c.discard(ctx, lostFile(file))
		}
	}
	if len(c.restsOn) <= 1 {
		return nil
	}
	last := c.restsOn[len(c.restsOn)-1]
	c.restsOn = []registry.LoadedFile{last}
	return c.save(last)
}

func (c *cache) discard(ctx context.Context, why string) error {
	_ = c.close() // the database is deleted, so its last write doesn't matter
	return c.remove(ctx, why)
}

// compact drops the history that a snapshot lacks, so that the directory doesn't grow for ever.
func (c *cache) compact(ctx context.Context, snapshots *snapshot.Store, newest record.Revision) error {
	if newest == c.newest {
		return nil
	}
	h, err := snapshots.Header(ctx, newest)
	if err != nil {
		return err
	}
	if to := h.ReducedTo(newest) + 1; to > max(c.store.CompactRevision(), 1) && to <= c.store.Tail().Revision {
		working, err := c.store.NewWorking(ctx)
		if err != nil {
			return err
		}
		if err := c.store.Publish(working.Snapshot()); err != nil { // only published revisions can be compacted
			return err
		}
		if err := c.store.Compact(ctx, to); err != nil {
			return err
		}
	}
	c.newest = newest
	return nil
}

func (c *cache) close() error {
	store := c.store
	if store == nil {
		return nil
	}
	c.store = nil
	return store.Close()
}
