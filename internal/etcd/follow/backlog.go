package follow

import (
	"context"
	"math"

	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/internal/etcd/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

// A follower that is behind catches up by the watch, unless a snapshot costs etcd less. etcd sends a backlog 1,000
// revisions at a time. For each batch it decodes the whole remaining backlog, and takes no write meanwhile. So a backlog costs
// the square of its length, while a snapshot costs the size of the database. DESIGN.md has the figures.
const (
	// backlogPerGiB is the backlog that costs etcd as much processor time as a snapshot of 1 GiB.
	backlogPerGiB = 50_000
	// cheapBacklog costs etcd about a second. A follower always watches that much, because a snapshot leaves a gap in the history.
	cheapBacklog = 20_000
	// backlogWithoutRoom is the limit while the disk has no room for a snapshot, so that giving up the watch would stop the backup.
	backlogWithoutRoom = 100_000

	causeBacklog = "was in a backlog that would have stalled etcd"
)

// backlogLimit returns the longest backlog to watch, given the room for temporary files.
func backlogLimit(db remote.Database, room int64) record.Revision {
	breakEven := record.Revision(backlogPerGiB * math.Sqrt(float64(db.Size)/(1<<30)))
	// The snapshot's conversion needs room too. It is compressed, and has no history, so it rarely exceeds half of the data.
	needed := db.Size + db.InUse/2
	if room < needed {
		return max(breakEven, backlogWithoutRoom)
	}
	return max(breakEven, cheapBacklog)
}

// A backlogCheck returns a *gapError if a member should not be made to send the revisions between
// the last one that was received, and its current one.
type backlogCheck func(ctx context.Context, member *grpc.ClientConn, received, current record.Revision) error

// checkBacklog is a follower's backlogCheck. Any goroutine may call it.
func (f *Follower) checkBacklog(ctx context.Context, member *grpc.ClientConn, received, current record.Revision) error {
	backlog := current - received
	if backlog <= cheapBacklog {
		return nil
	}
	db, err := remote.ReadDatabase(ctx, member)
	if err != nil {
		return err
	}
	room, _ := fsutil.RoomIn(f.o.Dir) // a directory that can't be opened has no room
	if backlog > backlogLimit(db, room) {
		return &gapError{received + 1, causeBacklog}
	}
	return nil
}

// anyBacklog is the backlogCheck of a cutover, which can't go on from a snapshot.
func anyBacklog(context.Context, *grpc.ClientConn, record.Revision, record.Revision) error {
	return nil
}
