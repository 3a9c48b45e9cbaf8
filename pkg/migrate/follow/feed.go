package follow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// silenceTimeout is how long a member may withhold a revision that it has.
	silenceTimeout = 30 * time.Second
	// maxResponse bounds the memory for a backlog, which etcd sends 1,000 revisions at a time. Fragments
	// are no alternative: etcd takes quadratic time to make them, which is minutes for a large deletion.
	maxResponse = 128 << 20
	// lateAfter is how long a sync point may be overdue before revisions are marked as late. etcd records no times, so a revision gets the
	// time of its arrival, which is misleading during a backlog.
	lateAfter = 5 * time.Second
	// awayAfter is by how much a silence must exceed the interval to count as an absence.
	awayAfter = time.Second
)

type feedOptions struct {
	interval     time.Duration
	dir          string // for the spool
	checkBacklog backlogCheck
}

// feed reads one member's watch into a spool, whatever the bucket does, and adds a sync point each interval.
type feed struct {
	feedOptions
	member *remote.Endpoint
	spool  spool
	wake   chan struct{} // the spool has grown; capacity 1
	cancel context.CancelFunc
	done   chan struct{}
	err    error // why done is closed

	// These fields belong to the feed's goroutine.
	responses chan *pb.WatchResponse
	streamErr error // why responses is closed
	received  record.Revision
	lastSync  time.Time
	lastHeard time.Time // when etcd last answered, or sent events
	wasAway   bool      // see noteHeard
	leases    leaseCache
}

// startFeed starts a watch at the last revision that the caller already has, not at the next. The caller can then compare that revision
// with its own, and so notices if this stream comes from a server with another history. The caller must close the feed.
func startFeed(member *remote.Endpoint, from record.Revision, o feedOptions) *feed {
	ctx, cancel := context.WithCancel(context.Background())
	f := &feed{
		member:      member,
		feedOptions: o,
		spool:       spool{dir: o.dir},
		wake:        make(chan struct{}, 1),
		cancel:      cancel,
		done:        make(chan struct{}),
		responses:   make(chan *pb.WatchResponse),
		received:    from,
		leases:      newLeaseCache(),
	}
	var receiving sync.WaitGroup
	receiving.Go(func() {
		defer close(f.responses)
		f.streamErr = fmt.Errorf("watching %s: %w", member.URL, f.receive(ctx, from))
	})
	go func() {
		defer close(f.done)
		for f.err == nil {
			f.err = f.round(ctx)
		}
		cancel()
		receiving.Wait()
	}()
	return f
}

// stop ends the watch. The spool can still be read.
func (f *feed) stop() {
	f.cancel()
	<-f.done
}

func (f *feed) close() {
	f.stop()
	f.spool.close()
}

// peek waits for the next entry, and returns nil if ctx ends first. Once the spool is empty, it
// returns the error that has ended the watch.
func (f *feed) peek(ctx context.Context) (*spoolEntry, error) {
	for ended := false; ; {
		switch entry, err := f.spool.peek(); {
		case err != nil:
			return nil, fmt.Errorf("reading a temporary file: %w", err)
		case entry != nil:
			return entry, nil
		case ended:
			return nil, f.err
		}
		select {
		case <-f.wake:
		case <-f.done:
			ended = true
		case <-ctx.Done():
			return nil, nil
		}
	}
}

func (f *feed) push(entry *spoolEntry) error {
	defer signal(f.wake)
	return f.spool.push(entry)
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// watchEveryKey opens a watch that begins with the given revision, and lasts until ctx ends.
func watchEveryKey(ctx context.Context, member grpc.ClientConnInterface, from record.Revision) (pb.Watch_WatchClient, error) {
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	stream, err := pb.NewWatchClient(member).Watch(ctx, grpc.MaxCallRecvMsgSize(maxResponse))
	if err != nil {
		return nil, err
	}
	create := &pb.WatchCreateRequest{Key: everyKey, RangeEnd: everyKey, StartRevision: int64(from)}
	err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	if err != nil && !errors.Is(err, io.EOF) { // Recv has the cause of an EOF
		return nil, err
	}
	return stream, nil
}

func (f *feed) receive(ctx context.Context, from record.Revision) error {
	stream, err := watchEveryKey(ctx, f.member, from)
	if err != nil {
		return err
	}
	for {
		resp, err := stream.Recv()
		if err != nil {
			return err
		}
		select {
		case f.responses <- resp:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// round receives every write that etcd has acknowledged, adds a sync point, and receives until the next is due.
func (f *feed) round(ctx context.Context) error {
	began, due := time.Now(), time.After(f.interval)
	target, err := checkNotBehind(ctx, f.member, f.received)
	if err != nil {
		return err
	}
	f.noteHeard()
	// A process that was frozen or cut off comes back to a backlog, like one that restarts. A watch that is merely behind
	// a slow link is not checked, because a snapshot over that link would leave it even further behind.
	if f.wasAway {
		f.wasAway = false
		if err := f.checkBacklog(ctx, f.member, f.received, target); err != nil {
			return err
		}
	}
	for f.received < target {
		silent, err := f.step(ctx, time.After(silenceTimeout))
		if err != nil {
			return err
		}
		if silent {
			return status.Errorf(codes.DeadlineExceeded, "etcd's watch has not delivered revision %d", f.received+1)
		}
	}
	f.lastSync = began
	if err := f.push(&spoolEntry{At: began}); err != nil {
		return err
	}
	for {
		if fired, err := f.step(ctx, due); fired || err != nil {
			return err
		}
	}
}

// noteHeard sets f.wasAway if nothing had arrived from etcd for longer than a round takes.
func (f *feed) noteHeard() {
	if time.Since(f.lastHeard) > f.interval+awayAfter {
		f.wasAway = true
	}
	f.lastHeard = time.Now()
}

// step takes one response, unless the timer fires first.
func (f *feed) step(ctx context.Context, timer <-chan time.Time) (fired bool, err error) {
	select {
	case <-timer:
		return true, nil
	case resp, open := <-f.responses:
		switch {
		case open:
			return false, f.take(ctx, resp)
		case isTooLarge(f.streamErr):
			return false, &gapError{f.received + 1, "came in a response that is too large"}
		}
		return false, f.streamErr
	}
}

// isTooLarge tells gRPC's limit on a message from a server's limit on requests, which has the same code.
func isTooLarge(err error) bool {
	return status.Code(err) == codes.ResourceExhausted && strings.Contains(err.Error(), "larger than max")
}

func (f *feed) take(ctx context.Context, resp *pb.WatchResponse) error {
	switch {
	case resp.CompactRevision > 0:
		return compactedGap(f.received)
	case resp.Canceled:
		return fmt.Errorf("etcd has cancelled the watch: %s", resp.CancelReason)
	}
	f.noteHeard()
	now := time.Now()
	late := now.Sub(f.lastSync) > f.interval+lateAfter
	ttls, err := f.leases.lookUp(ctx, f.member, resp.Events)
	if err != nil {
		return err
	}
	for _, events := range splitRevisions(resp.Events) {
		entry := &spoolEntry{Events: events, TTLs: ttlsOf(events, ttls), At: now, Late: late}
		if err := f.checkContinues(ctx, entry.revision()); err != nil {
			return err
		}
		f.received = entry.revision()
		if err := f.push(entry); err != nil {
			return err
		}
	}
	return nil
}

func (f *feed) checkContinues(ctx context.Context, revision record.Revision) error {
	if revision == f.received || revision == f.received+1 {
		return nil
	}
	switch compacted, err := remote.Compacted(ctx, f.member); {
	case err != nil:
		return err
	case compacted > f.received: // older versions of etcd drop a deletion that is at the compaction revision
		return compactedGap(f.received)
	}
	return diverged("the watch went from revision %d to %d, which etcd never does", f.received, revision)
}

func compactedGap(after record.Revision) error {
	return &gapError{after + 1, "was compacted before it could be copied"}
}

// splitRevisions groups a response's events by revision.
func splitRevisions(events []*mvccpb.Event) (revisions [][]*mvccpb.Event) {
	first := 0
	for i, e := range events {
		if next := i + 1; next == len(events) || events[next].Kv.ModRevision != e.Kv.ModRevision {
			revisions = append(revisions, events[first:next])
			first = next
		}
	}
	return revisions
}
