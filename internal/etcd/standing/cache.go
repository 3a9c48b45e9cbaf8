package standing

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/cluster/catchup"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// cache is the data directory of a node that stands by.
type cache struct {
	dir, clusterID, nodeID string
	log                    hclog.Logger
	admit                  func(context.Context, registry.Cutover) (registry.FollowedLog, error)

	wasOpened bool
	store     *mvcc.Store          // nil while it is closed
	source    registry.FollowedLog // what store is loaded from
	newest    record.Revision      // the last snapshot by which store was compacted
}

// update opens the directory, brings it to the end of a followed bucket's log, and returns that end.
func (sc *cache) update(ctx context.Context, from objectstore.Store, c registry.Cutover) (record.Revision, error) {
	if sc.store == nil || sc.source != c.FollowedLog() {
		if err := errors.Join(sc.close(), sc.open(ctx, c)); err != nil {
			return 0, errors.Join(err, sc.close())
		}
	}
	if c.Followed.IsZero() {
		return 0, nil
	}
	if c.Followed.Stopped != "" {
		return 0, errors.New("following has stopped, because " + c.Followed.Stopped)
	}
	snapshots := snapshot.New(from, snapshot.Options{})
	listed, err := snapshots.List(ctx)
	if err != nil {
		return 0, err
	}
	if len(listed) == 0 || listed[len(listed)-1].Revision < sc.source.Origin {
		return 0, errors.New("the follower has yet to store its snapshot of etcd")
	}
	log := hclog.NewNullLogger() // or each poll would add a line
	if sc.store.Tail().Revision == 0 {
		log = sc.log.Named("loading")
	}
	end, err := catchup.CatchUp(ctx, catchup.Config{
		Store: sc.store, Log: objectlog.New(from, objectlog.Options{}), Snapshots: snapshots,
		Limit: catchup.AnyEpoch, Logger: log,
	})
	if err == nil {
		err = sc.compact(ctx, snapshots, listed[len(listed)-1].Revision)
	}
	if errors.Is(err, mvcc.ErrDisk) { // the store may take no further write until it is opened again
		err = errors.Join(err, sc.close())
	}
	return end.Last.Revision, err
}

func (sc *cache) open(ctx context.Context, c registry.Cutover) error {
	loaded, err := sc.admit(ctx, c)
	if err != nil {
		return err
	}
	sc.wasOpened = true
	sc.source, sc.newest = c.FollowedLog(), 0
	if !loaded.IsZero() && loaded != sc.source {
		if err := mvcc.Remove(sc.dir); err != nil {
			return err
		}
	}
	sc.store, err = mvcc.Open(ctx, mvcc.Options{
		Dir: sc.dir, ClusterID: sc.clusterID, NodeID: sc.nodeID, Logger: sc.log.Named("mvcc"),
	})
	switch {
	case err != nil:
		return fmt.Errorf("opening the data directory %s: %w", sc.dir, err)
	case loaded.IsZero() && sc.store.Tail().Revision > 0:
		return fmt.Errorf("%s holds a part of another history: move it away", sc.dir)
	case sc.source.IsZero():
		return nil
	}
	lineage, err := json.Marshal(registry.StandbyLineage{Followed: sc.source})
	if err != nil {
		return err
	}
	return sc.store.SetLineage(lineage)
}

// compact drops the history that a snapshot lacks, so that the directory doesn't grow for ever.
func (sc *cache) compact(ctx context.Context, snapshots *snapshot.Store, newest record.Revision) error {
	if newest == sc.newest {
		return nil
	}
	h, err := snapshots.Header(ctx, newest)
	if err != nil {
		return err
	}
	if to := h.ReducedTo(newest) + 1; to > max(sc.store.CompactRevision(), 1) && to <= sc.store.Tail().Revision {
		working, err := sc.store.NewWorking(ctx)
		if err != nil {
			return err
		}
		if err := sc.store.Publish(working.Snapshot()); err != nil { // only published revisions can be compacted
			return err
		}
		if err := sc.store.Compact(ctx, to); err != nil {
			return err
		}
	}
	sc.newest = newest
	return nil
}

func (sc *cache) close() error {
	store := sc.store
	if store == nil {
		return nil
	}
	sc.store = nil
	return store.Close()
}
