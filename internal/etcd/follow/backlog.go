package follow

import (
	"context"
	"math"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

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
	// backlogWithoutRoom is the limit while the disk may have no room for a snapshot, so that giving up the watch could stop the backup.
	backlogWithoutRoom = 100_000
	// cheapBacklogBytes is about the size of cheapBacklog in a Kubernetes cluster.
	cheapBacklogBytes = 64 << 20
	// sampleRevisions is how many of a backlog's revisions are read to estimate its bytes. With more, the sample of
	// large values would itself take much of etcd's memory.
	sampleRevisions = 100

	causeBacklog = "was in a backlog that would have stalled etcd"
)

// backlogLimit returns the longest backlog to watch, given the room for temporary files. A follower that gives up the watch doesn't return
// to it, so it must be sure of room for the snapshot and its conversion. With encrypted values, the conversion is as large as the data.
func backlogLimit(db remote.Database, room int64) record.Revision {
	breakEven := record.Revision(backlogPerGiB * math.Sqrt(float64(db.Size)/(1<<30)))
	if !db.Fits(room - db.InUse) {
		return max(breakEven, backlogWithoutRoom)
	}
	return max(breakEven, cheapBacklog)
}

// backlogBytesLimit returns the most bytes to watch in a backlog that exceeds cheapBacklog. etcd needs three times as much memory to send
// them, which is half the database's size. Running out of memory would end etcd, so the limit applies wherever a snapshot has a chance to fit.
func backlogBytesLimit(db remote.Database, room int64) (limit int64, applies bool) {
	return max(db.Size/6, cheapBacklogBytes), db.Fits(room)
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
	if backlog > backlogLimit(db, f.room()) {
		return &gapError{received + 1, causeBacklog}
	}
	return nil
}

// checkBacklogBytes returns a *gapError if a new watch would take too much of the member's memory, and a snapshot is possible
// instead. A running watch is not checked, because etcd has decoded its backlog already.
func (f *Follower) checkBacklogBytes(ctx context.Context, member *grpc.ClientConn, received, current record.Revision) error {
	backlog := current - received
	if backlog <= cheapBacklog {
		return nil
	}
	db, err := remote.ReadDatabase(ctx, member)
	if err != nil {
		return err
	}
	limit, applies := backlogBytesLimit(db, f.room())
	if !applies {
		return nil
	}
	sample, err := sampleBytes(ctx, member, current)
	sampleIsHuge := isTooLarge(err) || status.Code(err) == codes.DeadlineExceeded
	if sampleIsHuge || sample*int64(backlog)/sampleRevisions > limit {
		return &gapError{received + 1, causeBacklog}
	}
	return err
}

// room returns the bytes that the follower's temporary files may take.
func (f *Follower) room() int64 {
	room, _ := fsutil.RoomIn(f.o.Dir) // a directory that can't be opened has no room
	return room
}

// sampleBytes returns the size of the values in a member's last sampleRevisions. Only the end of a backlog is cheap to sample,
// because etcd decodes everything from a watch's start to its current revision.
func sampleBytes(ctx context.Context, member *grpc.ClientConn, current record.Revision) (bytes int64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, silenceTimeout)
	defer cancel()
	stream, err := watchEveryKey(ctx, member, current-sampleRevisions+1)
	if err != nil {
		return 0, err
	}
	for {
		resp, err := stream.Recv()
		if err != nil || resp.Canceled { // etcd will also cancel the watch that follows, which reports the reason
			return 0, err
		}
		for _, e := range resp.Events {
			if record.Revision(e.Kv.ModRevision) <= current {
				bytes += int64(len(e.Kv.Value))
			}
		}
		if len(resp.Events) > 0 { // etcd sends up to 1,000 revisions in one response
			return bytes, nil
		}
	}
}

// anyBacklog is the backlogCheck of a cutover, which can't go on from a snapshot.
func anyBacklog(context.Context, *grpc.ClientConn, record.Revision, record.Revision) error {
	return nil
}
