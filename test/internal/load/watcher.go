package load

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/test/internal/check"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// askProgress is the interval between progress requests.
const askProgress = 200 * time.Millisecond

// Watcher watches all keys from a given revision. If its stream breaks, it resumes after the last event that it
// received.
type Watcher struct {
	name   string
	from   int64
	record bool // see RecordWatch

	mu       sync.Mutex
	events   []check.Event
	promised int64 // revision of the last progress notification
	faults   []string
	streams  []check.Stream
	wake     chan struct{}

	cancel context.CancelFunc
	ended  chan struct{}
}

// Watch starts a watcher. It ends with the test at the latest.
func Watch(t testing.TB, c *Client, from int64) *Watcher { return watch(t, c, from, false) }

// RecordWatch is like Watch, but also asks for previous values, and keeps every response as it came.
func RecordWatch(t testing.TB, c *Client, from int64) *Watcher { return watch(t, c, from, true) }

func watch(t testing.TB, c *Client, from int64, record bool) *Watcher {
	ctx, cancel := context.WithCancel(context.Background())
	w := &Watcher{
		name: fmt.Sprintf("the watch of %s from revision %d", c.Node, from), from: from, record: record,
		cancel: cancel, ended: make(chan struct{}), wake: make(chan struct{}),
	}
	go func() { // ends with Stop
		defer close(w.ended)
		for ctx.Err() == nil {
			w.fault(ctx, w.stream(ctx, c))
		}
	}()
	t.Cleanup(w.Stop)
	return w
}

// Stop ends the watch.
func (w *Watcher) Stop() {
	w.cancel()
	<-w.ended
}

// errBadWatch marks a protocol violation, as opposed to a broken stream.
var errBadWatch = errors.New("watch")

func (w *Watcher) fault(ctx context.Context, err error) {
	if errors.Is(err, errBadWatch) && ctx.Err() == nil {
		w.mu.Lock()
		w.faults = append(w.faults, fmt.Sprintf("%s: %v", w.name, err))
		w.mu.Unlock()
	}
	rest(ctx, pace)
}

func (w *Watcher) stream(ctx context.Context, c *Client) error {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	s, err := c.Watch.Watch(ctx)
	if err != nil {
		return err
	}
	from := w.from
	if n := len(w.events); n > 0 { // written by this goroutine alone
		from = w.events[n-1].Rev + 1
	}
	err = s.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
		Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: from, PrevKv: w.record,
	}}})
	if err != nil {
		return err
	}
	w.mu.Lock()
	w.streams = append(w.streams, check.Stream{From: from})
	w.mu.Unlock()
	asking.Go(func() {
		for rest(ctx, askProgress); ctx.Err() == nil; rest(ctx, askProgress) {
			if s.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}) != nil {
				return // Recv returns the error
			}
		}
	})
	for {
		r, err := s.Recv()
		if err != nil {
			return err
		}
		if err := w.take(r, from); err != nil {
			return err
		}
	}
}

func (w *Watcher) take(r *pb.WatchResponse, from int64) error {
	if r.Canceled {
		return fmt.Errorf("%w from revision %d was cancelled: %s (compact revision %d)", errBadWatch, from, r.CancelReason, r.CompactRevision)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.record {
		s := &w.streams[len(w.streams)-1]
		s.Responses = append(s.Responses, r)
	}
	for i, e := range r.Events {
		ev := check.EventOf(e)
		last := int64(0)
		if n := len(w.events); n > 0 {
			last = w.events[n-1].Rev
		}
		if ev.Rev < from || ev.Rev < last || ev.Rev == last && i == 0 { // a revision must not span responses
			return fmt.Errorf("%w from revision %d: event of revision %d comes again or out of order", errBadWatch, from, ev.Rev)
		}
		if ev.Rev <= w.promised {
			return fmt.Errorf("%w: event of revision %d after progress to revision %d", errBadWatch, ev.Rev, w.promised)
		}
		if ev.Rev > r.Header.Revision {
			return fmt.Errorf("%w: event of revision %d under a header of revision %d", errBadWatch, ev.Rev, r.Header.Revision)
		}
		w.events = append(w.events, ev)
	}
	if !r.Created && len(r.Events) == 0 {
		w.promised = max(w.promised, r.Header.Revision)
	}
	close(w.wake)
	w.wake = make(chan struct{})
	return nil
}

// Through waits for the event at rev, which must be a client's write, and returns the events up to it. It doesn't time
// out as long as events keep arriving.
func (w *Watcher) Through(t testing.TB, ctx context.Context, rev int64) check.Watch {
	t.Helper()
	for {
		w.mu.Lock()
		n, wake, faults := len(w.events), w.wake, w.faults
		reached := n > 0 && w.events[n-1].Rev >= rev
		w.mu.Unlock()
		if len(faults) > 0 {
			t.Fatalf("%v", faults)
		}
		if reached {
			return w.Seen(rev)
		}
		if err := w.awaitMore(ctx, n, wake); err != nil {
			t.Fatalf("%s has %d events and never gets that of revision %d: %v", w.name, n, rev, err)
		}
	}
}

// awaitMore waits until there are more than n events, or a fault. Progress notifications alone don't end the wait.
func (w *Watcher) awaitMore(ctx context.Context, n int, wake <-chan struct{}) error {
	ctx, cancel := proc.WithTimeout(ctx, proc.EventTimeout)
	defer cancel()
	for more := false; !more; {
		select {
		case <-wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		w.mu.Lock()
		more, wake = len(w.events) > n || len(w.faults) > 0, w.wake
		w.mu.Unlock()
	}
	return nil
}

// Seen returns the events up to rev, or all events if rev is 0.
func (w *Watcher) Seen(rev int64) check.Watch {
	w.mu.Lock()
	defer w.mu.Unlock()
	events := w.events
	if n := len(events); rev == 0 && n > 0 {
		rev = events[n-1].Rev
	}
	for len(events) > 0 && events[len(events)-1].Rev > rev {
		events = events[:len(events)-1]
	}
	seen := check.Watch{Name: w.name, Key: "\x00", End: "\x00", From: w.from, To: rev, Events: events}
	if w.record {
		seen.Streams = slices.Clone(w.streams)
	}
	return seen
}

// Faults returns the server's protocol violations.
func (w *Watcher) Faults() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.faults
}

// Streams returns the number of streams that the watcher has opened.
func (w *Watcher) Streams() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.streams)
}
