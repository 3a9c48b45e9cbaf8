package follow

import (
	"context"
	"fmt"
	"math"

	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/internal/etcd/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

// A follower that is behind catches up by the watch, unless a snapshot costs etcd less. etcd sends a backlog 1,000
// revisions at a time. For each batch it decodes the whole remaining backlog, and takes no write meanwhile. So a backlog costs
// the square of its length in processor time, and three times its bytes in memory. A snapshot costs time in proportion to the
// database, and no memory. DESIGN.md has the figures.
const (
	// backlogPerGiB is the backlog that costs etcd as much processor time as a snapshot of 1 GiB.
	backlogPerGiB = 50_000
	// cheapBacklog costs etcd about a second. A follower always watches that much, because a snapshot leaves a gap in the history.
	cheapBacklog = 20_000
	// backlogWithoutRoom is the limit while the disk has no room for a snapshot, so that giving up the watch would stop the backup.
	backlogWithoutRoom = 100_000
	// cheapBacklogBytes is about the size of cheapBacklog in a Kubernetes cluster.
	cheapBacklogBytes = 64 << 20
	// sampleRevisions is how many of a backlog's revisions are read to estimate its bytes. etcd sends them in one response.
	sampleRevisions = 1000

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

// backlogBytesLimit returns the most bytes to watch in a backlog that exceeds cheapBacklog. To send them, etcd needs half
// as much memory as its database is large.
func backlogBytesLimit(db remote.Database) int64 {
	return max(db.Size/6, cheapBacklogBytes)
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
	each, err := meanRevisionBytes(ctx, member, current)
	if err != nil {
		return fmt.Errorf("reading etcd's last revisions: %w", err)
	}
	if each*int64(backlog) > backlogBytesLimit(db) {
		return &gapError{received + 1, causeBacklog}
	}
	return nil
}

// meanRevisionBytes returns the mean size of the values in a member's last revisions. Only the end of a backlog is cheap to sample,
// because etcd decodes everything from a watch's start to its current revision.
func meanRevisionBytes(ctx context.Context, member *grpc.ClientConn, current record.Revision) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, silenceTimeout)
	defer cancel()
	stream, err := watchEveryKey(ctx, member, current-sampleRevisions+1)
	if err != nil {
		return 0, err
	}
	for {
		switch resp, err := stream.Recv(); {
		case isTooLarge(err):
			return maxResponse / sampleRevisions, nil
		case err != nil:
			return 0, err
		case resp.Canceled: // etcd will cancel the follower's own watch too, which reports the reason
			return 0, nil
		case len(resp.Events) > 0:
			bytes := 0
			for _, e := range resp.Events {
				bytes += len(e.Kv.Value)
			}
			return int64(bytes / len(splitRevisions(resp.Events))), nil
		}
	}
}

// anyBacklog is the backlogCheck of a cutover, which can't go on from a snapshot.
func anyBacklog(context.Context, *grpc.ClientConn, record.Revision, record.Revision) error {
	return nil
}
