package follow

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

// snapshotIntervals is the pause, in intervals, after an attempt to store a snapshot, so that a brief fault doesn't use up the limiter's snapshots.
const snapshotIntervals = 12

// continueFromSnapshot continues the history from a new snapshot of etcd. It also takes the first one.
func (f *Follower) continueFromSnapshot(ctx context.Context, encrypted bool) error {
	f.closeWatch()
	if err := f.log.flush(ctx); err != nil {
		return err
	}
	current, err := f.checkSnapshotPossible(ctx)
	if err != nil {
		return err
	}
	if pause := snapshotIntervals * f.o.Interval; time.Since(f.snapshotEnded) < pause {
		return errors.Join(f.snapshotErr, fmt.Errorf("a snapshot of etcd is needed, and the last is less than %v old", pause))
	}
	f.startWatch(f.o.Etcd.Endpoints()[0], current)
	err = f.storeSnapshot(ctx)
	if errors.As(err, new(*snapshotLimitError)) {
		return errors.Join(f.snapshotErr, err)
	}
	if refusal, ok := errors.AsType[*etcdsnap.Error](err); ok && refusal.At != "" && encrypted {
		// The cause may name a key, and the follower's report is stored unencrypted.
		f.o.Logger.Warn("etcd's snapshot can't be copied", "event", logevent.EtcdFollowFailed, "error", message(err))
		err = fmt.Errorf("%w: %s: the follower's log has the cause", refusal.Class, refusal.At)
	}
	f.snapshotEnded, f.snapshotErr = time.Now(), nil
	if err != nil {
		f.snapshotErr = errors.New(message(err)) // only to be reported again
		return err
	}
	f.apply(eventSnapshotStored)
	return nil
}

// checkSnapshotPossible returns etcd's current revision, or an error if a snapshot at that revision would be useless. It must be beyond the
// gap. It must also be above etcd's compaction revision, because a snapshot in the bucket holds all changes of its last revision.
func (f *Follower) checkSnapshotPossible(ctx context.Context) (current record.Revision, err error) {
	err = f.o.Etcd.Do(ctx, func(member *remote.Endpoint) (err error) {
		current, err = checkNotBehind(ctx, member, max(f.log.revision, f.Report().Revision))
		return err
	})
	if err != nil {
		return 0, err
	}
	f.confirmEtcd()
	switch compacted, err := remote.Compacted(ctx, f.o.Etcd); {
	case err != nil:
		return 0, err
	case current <= f.gap.revision:
		return 0, fmt.Errorf("%v, so the bucket continues after the next write to etcd", f.gap)
	case current <= compacted:
		return 0, errCompactedToEnd(current)
	}
	return current, f.checkRoom(ctx)
}

// checkRoom returns fsutil.ErrNoRoom unless a snapshot of etcd fits into the directory for temporary files.
func (f *Follower) checkRoom(ctx context.Context) error {
	db, err := remote.ReadDatabase(ctx, f.o.Etcd)
	if err != nil {
		return err
	}
	return db.CheckRoom(f.o.Dir)
}

func errCompactedToEnd(revision record.Revision) error {
	return fmt.Errorf("etcd is compacted up to its last revision, %d, and can be copied after its next write: write any key", revision)
}

// purpose is why a follower takes a snapshot of etcd.
type purpose int

const (
	forCopying    purpose = iota // the backup can't go on without the snapshot
	forComparison                // the snapshot can wait
)

// snapshotEtcd downloads etcd's database, if the disk has room and the limiter allows it.
func (f *Follower) snapshotEtcd(ctx context.Context, why purpose) (*etcdsnap.File, etcdsnap.Plan, error) {
	if err := f.checkRoom(ctx); err != nil { // first, so that waiting for room spends no snapshot
		return nil, etcdsnap.Plan{}, err
	}
	logged, keep := time.Now(), 0
	if why == forComparison {
		keep = keptForRepairs
	}
	if err := f.limiter.spend(logged, keep); err != nil {
		return nil, etcdsnap.Plan{}, err
	}
	f.o.Logger.Info("taking a snapshot of etcd", "event", logevent.EtcdFollowSnapshot)
	progress := func(bytes, of int64) {
		if time.Since(logged) > 10*time.Second {
			logged = time.Now()
			f.o.Logger.Info("working", "event", logevent.EtcdFollowSnapshot, "bytes", bytes, "of_bytes", of)
		}
	}
	file, err := f.o.Etcd.SnapshotWith(ctx, remote.SnapshotOptions{Dir: f.o.Dir, Progress: progress, Optional: why == forComparison})
	if err != nil {
		return nil, etcdsnap.Plan{}, err
	}
	plan, err := file.Plan(ctx)
	if err != nil {
		return nil, plan, errors.Join(err, file.Close())
	}
	return file, plan, nil
}

func (f *Follower) storeSnapshot(ctx context.Context) error {
	if err := f.closeLog(ctx); err != nil {
		return err
	}
	began := time.Now()
	file, plan, err := f.snapshotEtcd(ctx, forCopying)
	if err != nil {
		return err
	}
	defer file.Close()
	if plan.Revision < f.watch.taken {
		return &behindError{plan.Revision, f.watch.taken}
	}
	draft, err := f.log.convert(ctx, file, plan, f.o.Dir, began)
	if err != nil {
		return err
	}
	defer draft.Close()
	damaged, err := f.stillDamaged(ctx)
	if err != nil {
		return err
	}
	g := registry.Gap{After: f.log.revision, Before: plan.Revision, Ended: began.UTC(), Cause: f.gap.cause}
	if err := f.update(ctx, func(doc *registry.Cutover) { doc.Followed.AddGap(g) }); err != nil {
		return err
	}
	if err := f.deleteDamaged(ctx, damaged); err != nil {
		return err
	}
	if _, err := f.snapshots.Publish(ctx, draft, nil); err != nil {
		return err
	}
	f.note(func(r *etcdfollower.Report) { r.Revision, r.Synced = plan.Revision, began })
	if g.Cause != "" && g.After < g.Before {
		f.o.Metrics.gaps.Inc()
		f.o.Logger.Warn("the bucket lacks some of etcd's revisions", "event", logevent.EtcdFollowGap,
			"after", g.After, "before", g.Before, "because", "a revision "+g.Cause)
	}
	return nil
}

// closeLog writes a snapshot where the log ends or breaks. Readers trust old chunks only up to a snapshot.
func (f *Follower) closeLog(ctx context.Context) error {
	end := f.log.revision
	if end == 0 {
		return nil
	}
	if _, err := f.o.Store.Stat(ctx, objectlog.SnapshotKey(end)); !bucket.Gone(err) {
		return err
	}
	b := snapshot.NewBuilder(snapshot.BuildOptions{Dir: f.o.Dir, Compaction: snapshot.Everything, OneCore: true, KeepReserve: true})
	defer b.Close()
	src := replay.Source{Store: f.o.Store}
	_, err := replay.Read(ctx, src, replay.Target{Revision: end}, replay.Visitor{Reset: b.Begin, Record: b.Add})
	if errors.Is(err, replay.ErrUnreachable) {
		return errDamaged
	}
	if err != nil {
		return err
	}
	draft, err := b.Finish("")
	if err != nil {
		return err
	}
	defer draft.Close()
	_, err = f.snapshots.Publish(ctx, draft, nil)
	return err
}

// convert returns a snapshot with the state in etcd's file, which must descend from s. It omits
// etcd's history, whose times are unknown, and the revision that an import would add.
func (s *state) convert(ctx context.Context, file *etcdsnap.File, plan etcdsnap.Plan, dir string, now time.Time) (*snapshot.Draft, error) {
	if plan.Revision == plan.Purged && plan.Revision > 1 {
		return nil, errCompactedToEnd(plan.Revision)
	}
	plan.Purged, plan.Start = plan.Revision-1, plan.Revision

	b := snapshot.NewBuilder(snapshot.BuildOptions{Dir: dir, OneCore: true, KeepReserve: true})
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
	_, err := file.Convert(ctx, plan, etcdsnap.Options{Now: now, KeepLeases: true}, func(r *record.Record) error {
		switch key := string(r.Key); {
		case key == record.EpochStartKey, key == record.LeasesKey:
			return nil
		case !r.Internal() && !r.Deleted:
			at := record.KeyState{CreateRevision: r.CreateRevision, ModRevision: r.Revision, Version: r.Version}
			if err := s.checkDescends(at, r.Key, r.Value); err != nil {
				return err
			}
		}
		if r.Revision == plan.Revision {
			r.LeaderID = bucket.CatchUpID
		}
		return add(*r)
	})
	if err != nil {
		return nil, err
	}
	return b.Finish(bucket.FollowerID)
}
