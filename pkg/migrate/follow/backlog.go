package follow

import (
	"context"

	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

// A follower that is behind catches up by the watch, unless the backlog is long. etcd sends a backlog 1,000
// revisions at a time. For each batch it decodes the whole remaining backlog, and takes no write meanwhile. So a backlog costs
// the square of its length in processor time, and three times its bytes in memory. A snapshot costs time in proportion to the
// database, and no memory. DESIGN.md has the figures.
const (
	// cheapBacklog costs etcd about a second. A follower always watches that much, because a snapshot leaves a gap in the history.
	cheapBacklog = 20_000
	// backlogWithoutRoom is the limit while the disk has no room for a snapshot, so that giving up the watch would stop the backup.
	backlogWithoutRoom = 100_000

	causeBacklog = "was in a backlog that would have stalled etcd"
)

// A backlogCheck returns a *gapError if a member should not be made to send the revisions between
// the last one that was received, and its current one.
type backlogCheck func(ctx context.Context, member grpc.ClientConnInterface, received, current record.Revision) error

// checkBacklog is a follower's backlogCheck. Any goroutine may call it.
func (f *Follower) checkBacklog(ctx context.Context, member grpc.ClientConnInterface, received, current record.Revision) error {
	backlog := current - received
	if backlog <= cheapBacklog {
		return nil
	}
	db, err := remote.ReadDatabase(ctx, member)
	if err != nil {
		return err
	}
	room, _ := fsutil.RoomIn(f.o.Dir) // a directory that can't be opened has no room
	if db.Fits(room) || backlog > backlogWithoutRoom {
		return &gapError{received + 1, causeBacklog}
	}
	return nil
}

// anyBacklog is the backlogCheck of a cutover, which can't go on from a snapshot.
func anyBacklog(context.Context, grpc.ClientConnInterface, record.Revision, record.Revision) error {
	return nil
}
