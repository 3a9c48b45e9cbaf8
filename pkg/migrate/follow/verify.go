package follow

import (
	"context"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

// verify checks that a member has the log's history, and gives the log a watch that continues it. It
// prefers a watch that began before the log was loaded, and then checks that watch's member.
func (f *Follower) verify(ctx context.Context, member *remote.Endpoint) error {
	switch w := f.watch; {
	case w == nil:
	case w.taken > f.log.revision: // the bucket has lost revisions that this watch won't bring again
		f.closeWatch()
	default:
		member = w.feed.member
	}
	if err := f.log.checkSame(ctx, member); err != nil {
		return err
	}
	if err := f.beginWatch(ctx, member, f.log.revision); err != nil {
		return err
	}
	if err := f.compareIfDoubted(ctx); err != nil {
		return err
	}
	version, err := askAuthVersion(ctx, f.o.Etcd)
	if err != nil {
		return err
	}
	f.noteUsers(func(k *knownUsers) { k.inEtcd, k.inBucket = version, authVersionOf(f.log.users) })
	f.watch.log = f.log
	return nil
}

// beginWatch starts a watch at the given member, unless one is running. It fails if the member is behind, or if the backlog is too long.
func (f *Follower) beginWatch(ctx context.Context, member *remote.Endpoint, from record.Revision) error {
	if f.watch != nil {
		return nil
	}
	current, err := checkNotBehind(ctx, member, max(from, f.Report().Revision))
	if err != nil {
		return err
	}
	if err := f.checkBacklog(ctx, member, from, current); err != nil {
		return err
	}
	f.startWatch(member, from)
	return nil
}

func (f *Follower) startWatch(member *remote.Endpoint, from record.Revision) {
	f.watch = newWatch(member, from, feedOptions{interval: f.o.Interval, dir: f.o.Dir, checkBacklog: f.checkBacklog})
}

// watchEarly starts the watch before the bucket is loaded. Loading can take minutes, during which the backlog that etcd must send would
// keep growing. If the watch can't start, verify tries again.
func (f *Follower) watchEarly(ctx context.Context) {
	if end, err := objectlog.FindEnd(ctx, f.o.Store); err == nil && end.Last.Revision > 0 {
		_ = f.beginWatch(ctx, f.o.Etcd.Endpoints()[0], end.Last.Revision)
	}
}

func (f *Follower) closeWatch() {
	if f.watch != nil {
		f.watch.feed.close()
		f.watch = nil
	}
}

// compareIfDoubted compares all keys with an etcd that has been behind, and so may have been restored.
func (f *Follower) compareIfDoubted(ctx context.Context) error {
	if !f.condition.doubted {
		return nil
	}
	file, plan, err := f.snapshotEtcd(ctx, forCopying)
	if err != nil {
		return err
	}
	defer file.Close()
	switch {
	case plan.Revision < f.log.revision:
		return &behindError{plan.Revision, f.log.revision}
	case plan.Purged > f.log.revision:
		return compactedGap(f.log.revision)
	}
	if err := f.log.checkEquals(ctx, file); err != nil {
		return err
	}
	f.apply(eventEtcdEqual)
	return nil
}
