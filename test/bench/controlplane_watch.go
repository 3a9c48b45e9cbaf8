package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// watchesPerServer is the number of resource types. Most of them never change.
const watchesPerServer = 70

// A cacheWatch is one API server's watch of a resource.
type cacheWatch struct {
	*resource
	server  int
	tally   *tally
	revs    []int64 // of each object's last event; 0: unknown
	created atomic.Bool
	reached atomic.Int64 // it has seen everything up to this revision
}

// watches returns the watches of all API servers, from a revision on. No write may be under way.
func (c *controlPlane) watches(revision int64, t *tally) (ws []*cacheWatch) {
	resources := c.cached()
	for i := len(resources); i < watchesPerServer; i++ {
		resources = append(resources, &resource{name: fmt.Sprint("quiet-", i), conns: resources[i-1].conns})
	}
	for _, r := range resources {
		for server := range apiservers {
			w := &cacheWatch{resource: r, server: server, tally: t, revs: make([]int64, r.keys)}
			for i := range r.objects {
				if o := &r.objects[i]; !o.inDoubt {
					w.revs[i] = o.revision
				}
			}
			w.reached.Store(revision)
			ws = append(ws, w)
		}
	}
	return ws
}

// run watches until ctx is done. Like etcd's client, it resumes a stream that breaks.
func (w *cacheWatch) run(ctx context.Context) {
	for ctx.Err() == nil {
		_ = w.stream(ctx) // a watch that never recovers shows in caughtUp
		_ = pause(ctx, 25*time.Millisecond)
	}
}

func (w *cacheWatch) stream(ctx context.Context) error {
	var asker sync.WaitGroup
	defer asker.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pb.NewWatchClient(w.conns[w.server]).Watch(ctx)
	if err != nil {
		return err
	}
	err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
		Key:            []byte(w.prefix()),
		RangeEnd:       end(w.prefix()),
		StartRevision:  w.reached.Load() + 1,
		PrevKv:         true,
		ProgressNotify: true,
	}}})
	if err != nil {
		return err
	}
	if w.name == "pods" {
		asker.Go(func() { askForProgress(ctx, stream) })
	}
	for {
		resp, err := stream.Recv()
		if err != nil {
			return err
		}
		if w.receive(resp); resp.Canceled {
			return nil
		}
	}
}

// askForProgress does what an API server does while consistent lists wait for its cache.
func askForProgress(ctx context.Context, stream pb.Watch_WatchClient) {
	req := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
	for pause(ctx, 100*time.Millisecond) == nil {
		if stream.Send(req) != nil {
			return
		}
	}
}

func (w *cacheWatch) receive(resp *pb.WatchResponse) {
	switch {
	case resp.Canceled:
		w.tally.cancelled()
		clear(w.revs)
		w.reached.Store(max(w.reached.Load(), resp.CompactRevision))
	case resp.Created:
		w.created.Store(true)
	case len(resp.Events) == 0:
		w.reached.Store(max(w.reached.Load(), resp.Header.GetRevision()))
	}
	for _, e := range resp.Events {
		w.tally.event(w.apply(e))
	}
}

// apply checks that an event follows the last one of its object, and returns when it was written.
func (w *cacheWatch) apply(e *mvccpb.Event) (sent time.Time, err error) {
	i, sent, ok := w.stampOf(e.Kv.Value)
	if !ok {
		return sent, fmt.Errorf("%w: an event of %s has a value that nobody wrote", errWrong, e.Kv.Key)
	}
	if last := w.revs[i]; last != 0 && (e.PrevKv == nil || e.PrevKv.ModRevision != last) {
		err = fmt.Errorf("%w: the event of %s at revision %d doesn't follow the one at %d",
			errWrong, e.Kv.Key, e.Kv.ModRevision, last)
	}
	w.revs[i] = e.Kv.ModRevision
	w.reached.Store(e.Kv.ModRevision)
	return sent, err
}

// caughtUp reports whether the watch has passed all acknowledged writes. None may be under way.
func (w *cacheWatch) caughtUp() bool {
	for i := range w.objects {
		if w.objects[i].revision > w.reached.Load() {
			return false
		}
	}
	return w.created.Load()
}

// missing returns an error if a watch that has caught up and ended lacks an object's last write.
func (w *cacheWatch) missing() error {
	for i, seen := range w.revs {
		if want := w.objects[i].revision; seen != 0 && seen < want {
			return fmt.Errorf("%w: a watch lacks the event of %s at revision %d", errWrong, w.key(i), want)
		}
	}
	return nil
}

func awaitWatches(ctx context.Context, ws []*cacheWatch) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for _, w := range ws {
		for !w.caughtUp() {
			if err := pause(ctx, 20*time.Millisecond); err != nil {
				return fmt.Errorf("a watch of %s stays at revision %d: %w", w.name, w.reached.Load(), err)
			}
		}
	}
	return nil
}
