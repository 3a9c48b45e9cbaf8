package follow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/internal/etcd/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// silenceTimeout is how long a member may withhold a revision that it has.
	silenceTimeout = 30 * time.Second
	// maxResponse bounds the memory for a backlog, which etcd sends 1,000 revisions at a time. Fragments
	// are no alternative: etcd takes quadratic time to make them, which is minutes for a large deletion.
	maxResponse = 128 << 20
)

// watch feeds a log from one member of etcd.
type watch struct {
	log       *log
	member    *grpc.ClientConn
	responses chan *pb.WatchResponse
	err       error // why responses is closed
}

// withWatch passes a watch to use, and repeats that with another member after an outage.
func (l *log) withWatch(ctx context.Context, etcd *remote.Client, use func(*watch) error) error {
	return etcd.Do(ctx, func(member *remote.Endpoint) error {
		if err := l.flush(ctx); err != nil { // these may be the last writes of an etcd that is lost
			return err
		}
		if err := l.checkSame(ctx, member.Conn); err != nil {
			return err
		}
		w := &watch{log: l, member: member.Conn, responses: make(chan *pb.WatchResponse)}
		from := l.revision // one early, so that this very stream shows which history it has

		var receiving sync.WaitGroup
		defer receiving.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		receiving.Go(func() {
			defer close(w.responses)
			w.err = fmt.Errorf("watching %s: %w", member.URL, w.receive(ctx, from))
		})
		return use(w)
	})
}

func (w *watch) receive(ctx context.Context, from record.Revision) error {
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	stream, err := pb.NewWatchClient(w.member).Watch(ctx, grpc.MaxCallRecvMsgSize(maxResponse))
	if err != nil {
		return err
	}
	create := &pb.WatchCreateRequest{Key: everyKey, RangeEnd: everyKey, StartRevision: int64(from)}
	err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	if err != nil && !errors.Is(err, io.EOF) { // Recv has the cause of an EOF
		return err
	}
	for {
		resp, err := stream.Recv()
		if err != nil {
			return err
		}
		select {
		case w.responses <- resp:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// step takes one response, unless the timer fires first.
func (w *watch) step(ctx context.Context, timer <-chan time.Time) (fired bool, err error) {
	select {
	case <-timer:
		return true, nil
	case resp, open := <-w.responses:
		switch {
		case open:
			return false, w.take(ctx, resp)
		case status.Code(w.err) == codes.ResourceExhausted:
			return false, &gapError{w.log.revision + 1, "came in a response that is too large"}
		}
		return false, w.err
	}
}

// collect takes responses until the given time.
func (w *watch) collect(ctx context.Context, until time.Time) error {
	timer := time.After(time.Until(until))
	for {
		if fired, err := w.step(ctx, timer); fired || err != nil {
			return err
		}
	}
}

// sync stores every write that etcd acknowledged before the call.
func (w *watch) sync(ctx context.Context) error {
	target, err := w.log.checkNotBehind(ctx, w.member)
	if err != nil {
		return err
	}
	for w.log.revision < target {
		silent, err := w.step(ctx, time.After(silenceTimeout))
		if err != nil {
			return err
		}
		if silent {
			return status.Errorf(codes.DeadlineExceeded, "etcd's watch has not delivered revision %d", w.log.revision+1)
		}
	}
	return w.log.flush(ctx)
}

func (w *watch) take(ctx context.Context, resp *pb.WatchResponse) error {
	switch {
	case resp.CompactRevision > 0:
		return w.overtaken()
	case resp.Canceled:
		return fmt.Errorf("etcd has cancelled the watch: %s", resp.CancelReason)
	}
	revisions := splitRevisions(resp.Events)
	ttls, err := remote.LeaseTTLs(ctx, w.member, w.log.leasesToLookUp(revisions))
	if err != nil {
		return err
	}
	for _, events := range revisions {
		if err := w.takeRevision(ctx, events, ttls); err != nil {
			return err
		}
	}
	return nil
}

func (w *watch) takeRevision(ctx context.Context, events []*mvccpb.Event, ttls map[int64]int64) error {
	switch revision := record.Revision(events[0].Kv.ModRevision); revision {
	case w.log.revision:
		return w.log.checkRepeats(events)
	case w.log.revision + 1:
		return w.log.add(ctx, events, ttls)
	default:
		compacted, err := remote.Compacted(ctx, w.member)
		switch {
		case err != nil:
			return err
		case compacted > w.log.revision: // older versions of etcd drop a deletion at that very revision
			return w.overtaken()
		}
		return diverged("the watch went from revision %d to %d, which etcd never does", w.log.revision, revision)
	}
}

func (w *watch) overtaken() error {
	return &gapError{w.log.revision + 1, "was compacted before it could be copied"}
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

// leasesToLookUp returns the leases that may need a record. Any revision can end a record, so after
// the first one these are all leases.
func (s *state) leasesToLookUp(revisions [][]*mvccpb.Event) []int64 {
	ids := map[int64]bool{}
	for i, events := range revisions {
		for _, e := range events {
			if id := e.Kv.Lease; s.lacksLease(id) || id != 0 && i > 0 {
				ids[id] = true
			}
		}
	}
	return slices.Collect(maps.Keys(ids))
}
