package follow

import (
	"context"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/etcd/remote"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/record"
)

// A snapshot is real work for etcd, so the pause between two begins at snapshotIntervals, and
// doubles while they fail.
const (
	snapshotIntervals    = 12
	longestSnapshotPause = time.Hour
)

// startOver continues the history from a new snapshot of etcd. It also takes the first one.
func (f *Follower) startOver(ctx context.Context, gap *gapError) error {
	if err := f.log.flush(ctx); err != nil {
		return err
	}
	if err := f.checkSnapshotPossible(ctx, gap); err != nil {
		return err
	}
	if time.Since(f.snapshotEnded) < f.snapshotPause {
		return f.snapshotErr
	}
	err := f.storeSnapshot(ctx, gap)
	shortest := snapshotIntervals * f.o.Interval
	f.snapshotEnded = time.Now()
	if err != nil {
		f.snapshotPause = min(max(2*f.snapshotPause, shortest), longestSnapshotPause)
		f.snapshotErr = fmt.Errorf("%v; the next attempt comes %v later", err, f.snapshotPause)
		return err
	}
	f.snapshotPause = shortest
	f.snapshotErr = fmt.Errorf("another gap needs a snapshot of etcd, and the last is less than %v old", shortest)
	return nil
}

// checkSnapshotPossible checks that etcd's last revision can end a snapshot, which must have all
// changes of that revision.
func (f *Follower) checkSnapshotPossible(ctx context.Context, gap *gapError) error {
	compacted, err := remote.Compacted(ctx, f.o.Etcd.Conn)
	if err != nil {
		return err
	}
	current, err := f.log.checkNotBehind(ctx, f.o.Etcd.Conn)
	switch {
	case err != nil:
		return err
	case current <= gap.revision:
		return fmt.Errorf("%v, so the bucket continues after the next write to etcd", gap)
	case current <= compacted:
		return errCompactedToEnd(current)
	}
	return nil
}

func errCompactedToEnd(revision record.Revision) error {
	return fmt.Errorf("etcd is compacted up to its last revision, %d, and can be copied after its next write: write any key", revision)
}

func (f *Follower) storeSnapshot(ctx context.Context, gap *gapError) error {
	if err := f.closeLog(ctx); err != nil {
		return err
	}
	f.o.Logger.Info("taking a snapshot of etcd", "event", logevent.EtcdFollowSnapshot)
	began := time.Now()
	logged := began
	file, err := f.o.Etcd.Snapshot(ctx, f.o.Dir, func(bytes, of int64) {
		if time.Since(logged) > 10*time.Second {
			logged = time.Now()
			f.o.Logger.Info("working", "event", logevent.EtcdFollowSnapshot, "bytes", bytes, "of_bytes", of)
		}
	})
	if err != nil {
		return err
	}
	defer file.Close()
	draft, err := f.log.convert(ctx, file, f.o.Dir, began)
	if err != nil {
		return err
	}
	defer draft.Close()
	g := registry.Gap{After: f.log.revision, Before: draft.Info().Last.Revision, Ended: began.UTC(), Cause: gap.cause}
	if err := f.update(ctx, func(doc *registry.Cutover) { doc.Followed.AddGap(g) }); err != nil {
		return err
	}
	if _, err := f.snapshots.Publish(ctx, draft, nil); err != nil {
		return err
	}
	if g.After > 0 {
		f.o.Metrics.gaps.Inc()
		f.o.Logger.Warn("the bucket lacks some of etcd's revisions", "event", logevent.EtcdFollowGap,
			"after", g.After, "before", g.Before, "because", gap.Error())
	}
	return nil
}

// closeLog writes a snapshot at the end of the log. Readers trust old chunks only up to a snapshot.
func (f *Follower) closeLog(ctx context.Context) error {
	listed, err := bucket.Snapshots(ctx, f.o.Store)
	base := objectlog.Newest(listed).Revision
	if err != nil || base >= f.log.revision {
		return err
	}
	chunks := objectlog.New(f.o.Store, objectlog.Options{})
	draft, _, err := f.snapshots.Merge(ctx, chunks, snapshot.MergeOptions{Base: base, Compaction: snapshot.Everything, OneCore: true})
	if err != nil {
		return err
	}
	defer draft.Close()
	_, err = f.snapshots.Publish(ctx, draft, nil)
	return err
}

// convert returns a snapshot with the state in etcd's file, which must descend from s. It omits
// etcd's history, whose times are unknown, and the revision that an import would add.
func (s *state) convert(ctx context.Context, file *etcdsnap.File, dir string, now time.Time) (*snapshot.Draft, error) {
	plan, err := file.Plan(ctx)
	switch {
	case err != nil:
		return nil, err
	case plan.Revision <= s.revision:
		return nil, diverged("etcd's snapshot is back at revision %d", plan.Revision)
	case plan.Revision == plan.Purged && plan.Revision > 1:
		return nil, errCompactedToEnd(plan.Revision)
	}
	plan.Purged, plan.Start = plan.Revision-1, plan.Revision

	b := snapshot.NewBuilder(snapshot.BuildOptions{Dir: dir, OneCore: true})
	defer b.Close()
	if err := b.Begin(snapshot.Base{Revision: plan.Revision, Purged: plan.Purged}); err != nil {
		return nil, err
	}
	var last record.Place
	add := func(r record.Record) error {
		r.Sub = 0
		if r.Revision == last.Revision {
			r.Sub = last.Sub + 1
		}
		if r.Revision == plan.Revision {
			r.CreatedAt = now
		}
		last = r.Place()
		return b.Add(&r)
	}
	first := newState().begin(etcdsnap.Epoch, time.Time{})
	first.put([]byte(record.LeasesKey), []byte(plan.Revision.Key()), 0) // the value is for replay.Comparer
	if err := add(first.records[0]); err != nil {
		return nil, err
	}
	_, err = file.Convert(ctx, plan, etcdsnap.Options{Now: now, KeepLeases: true}, func(r *record.Record) error {
		switch key := string(r.Key); {
		case key == record.EpochStartKey, key == record.LeasesKey:
			return nil
		case !r.Internal() && !r.Deleted:
			at := record.KeyState{CreateRevision: r.CreateRevision, ModRevision: r.Revision, Version: r.Version}
			if err := s.checkDescends(at, r.Key, r.Value); err != nil {
				return err
			}
		}
		return add(*r)
	})
	if err != nil {
		return nil, err
	}
	return b.Finish(bucket.FollowerID)
}
