package follow

import (
	"context"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

// syncPointGrace is how long a chunk waits for an overdue sync point. If etcd has frozen, none comes, and the chunk with
// etcd's last writes must still be uploaded.
const syncPointGrace = time.Second

// watch moves a feed's revisions into a log.
type watch struct {
	feed  *feed
	log   *log            // nil until the feed's member is known to have its history
	taken record.Revision // the last revision taken from the feed, or at first its start; the feed won't deliver an earlier one
	ended error           // why the feed has nothing more, once all that it had is stored
}

func newWatch(member *remote.Endpoint, from record.Revision, o feedOptions) *watch {
	return &watch{feed: startFeed(member, from, o), taken: from}
}

// withWatch calls the given function with a new watch. After an outage, it does so again with another member.
func (l *log) withWatch(ctx context.Context, etcd *remote.Client, dir string, use func(*watch) error) error {
	return etcd.Do(ctx, func(member *remote.Endpoint) error {
		if err := l.checkSame(ctx, member); err != nil {
			return err
		}
		w := newWatch(member, l.revision, feedOptions{interval: DefaultInterval, dir: dir, checkBacklog: anyBacklog})
		defer w.feed.close()
		w.log = l
		return use(w)
	})
}

// sync stores every write that etcd acknowledged before the watch began.
func (w *watch) sync(ctx context.Context) error {
	for {
		if synced, err := w.store(ctx); err != nil || !synced.IsZero() {
			return err
		}
	}
}

// store uploads the revisions up to a sync point, and returns its time. If none comes, it uploads what it
// has, and returns the zero time. It can be repeated after a failed upload.
func (w *watch) store(ctx context.Context) (synced time.Time, _ error) {
	due, cancel := context.WithTimeout(ctx, w.feed.interval+syncPointGrace)
	defer cancel()
	for ctx.Err() == nil {
		entry, feedErr := w.feed.peek(due)
		if entry == nil {
			if err := w.log.flush(ctx); err != nil {
				return synced, err
			}
			w.ended = feedErr
			return synced, feedErr
		}
		if err := w.take(ctx, entry); err != nil {
			return synced, err
		}
		w.feed.spool.pop()
		if entry.isSyncPoint() && w.chunkIsDue() {
			return entry.At, w.log.flush(ctx)
		}
	}
	return synced, ctx.Err()
}

// chunkIsDue reports whether to upload at this sync point. If a later one is already in the spool, the chunk grows instead. With one upload
// for each sync point, a follower whose uploads take longer than the interval would never catch up.
func (w *watch) chunkIsDue() bool {
	return !w.feed.spool.hasSyncPoint() || w.log.size >= objectlog.ChunkThreshold
}

func (w *watch) take(ctx context.Context, entry *spoolEntry) error {
	if entry.isSyncPoint() {
		return nil
	}
	switch {
	case entry.revision() == w.log.revision:
		if err := w.log.checkRepeats(entry.Events); err != nil {
			return err
		}
	case entry.revision() > w.log.revision:
		if err := w.log.add(ctx, entry); err != nil {
			return err
		}
	}
	w.taken = entry.revision()
	return nil
}
