package main

import (
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// watches are those of one stream. Their ids count from 1.
type watches struct {
	s        *session
	stream   pb.Watch_WatchClient
	requests []*pb.WatchCreateRequest

	created, canceled, received int
	events                      map[int64][]*mvccpb.Event
}

// startWatches returns once all are created.
func (s *session) startWatches(requests ...*pb.WatchCreateRequest) *watches {
	stream, err := s.watch.Watch(s.ctx)
	s.ok(err)
	w := &watches{s: s, stream: stream, requests: requests, events: map[int64][]*mvccpb.Event{}}
	for i, r := range requests {
		r.WatchId = int64(i + 1)
	}
	w.exchange(mapped(requests, func(r *pb.WatchCreateRequest) *pb.WatchRequest {
		return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}
	}), func() bool { return w.created == len(requests) })
	return w
}

// exchange sends and receives at once, because a server stops reading while nobody reads its responses.
func (w *watches) exchange(requests []*pb.WatchRequest, done func() bool) {
	if w.s.err != nil {
		return
	}
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		for _, r := range requests {
			_ = w.stream.Send(r) // Recv returns the stream's error
		}
	}()
	for !done() {
		resp, err := w.stream.Recv()
		if !w.s.ok(err) {
			return
		}
		switch {
		case resp.Canceled && (resp.Created || resp.CancelReason != "" || resp.CompactRevision != 0):
			w.s.ok(fmt.Errorf("the server ended a watch: %v", resp))
			return
		case resp.Canceled:
			w.canceled++
		case resp.Created:
			w.created++
		}
		w.events[resp.WatchId] = append(w.events[resp.WatchId], resp.Events...)
		w.received += len(resp.Events)
	}
	<-sent
}

// expect receives the events that the i-th watch must get.
func (w *watches) expect(of func(i int) []*mvccpb.Event) {
	total := 0
	for i := range w.requests {
		total += len(of(i))
	}
	w.exchange(nil, func() bool { return w.received >= total })
	for i, r := range w.requests {
		w.s.want("the events are those that were written", slices.EqualFunc(w.events[r.WatchId], of(i), func(got, want *mvccpb.Event) bool {
			return got.Type == want.Type && isSame(got.Kv, want.Kv) && (!r.PrevKv || isSame(got.PrevKv, want.PrevKv))
		}), true)
	}
}

func replays(prev bool) func(*session) {
	return func(s *session) {
		r := &pb.WatchCreateRequest{Key: allData.key, RangeEnd: allData.end, StartRevision: s.old + 1, PrevKv: prev}
		s.timed(func() { s.startWatches(r).expect(func(int) []*mvccpb.Event { return s.sinceTheOld }) })
	}
}

// replaysOneKey finds the last change among all others.
func replaysOneKey(s *session) {
	last := s.sinceTheOld[len(s.sinceTheOld)-1:]
	r := &pb.WatchCreateRequest{Key: last[0].Kv.Key, StartRevision: s.old + 1}
	s.timed(func() { s.startWatches(r).expect(func(int) []*mvccpb.Event { return last }) })
}

// watchesPrefix times the updates of a part of the size, with their delivery.
func watchesPrefix(watchers, divisor int) func(*session) {
	return func(s *session) {
		in := s.scratch()
		ops := s.puts(s.existing(in, s.part(divisor)))
		w := s.startWatches(several(watchers, func() *pb.WatchCreateRequest {
			return &pb.WatchCreateRequest{Key: in.key, RangeEnd: in.end, PrevKv: true}
		})...)
		s.timed(func() {
			events := s.write(ops)
			w.expect(func(int) []*mvccpb.Event { return events })
		})
	}
}

func watchesOf(keys [][]byte, from int64) []*pb.WatchCreateRequest {
	return mapped(keys, func(key []byte) *pb.WatchCreateRequest { return &pb.WatchCreateRequest{Key: key, StartRevision: from} })
}

// oneEach gives the i-th watch the i-th event.
func oneEach(events []*mvccpb.Event) func(int) []*mvccpb.Event {
	return func(i int) []*mvccpb.Event { return events[i : i+1] }
}

func createsAndCancels(s *session) {
	requests := watchesOf(s.newKeys(s.scratch(), s.part(5)), 0)
	s.timed(func() {
		w := s.startWatches(requests...)
		w.exchange(mapped(requests, func(r *pb.WatchCreateRequest) *pb.WatchRequest {
			return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: r.WatchId}}}
		}), func() bool { return w.canceled == len(requests) })
	})
}

func writesWatchedKeys(s *session) {
	keys := s.newKeys(s.scratch(), s.part(5))
	w := s.startWatches(watchesOf(keys, 0)...)
	s.timed(func() {
		if events := s.write(s.puts(keys)); s.err == nil {
			w.expect(oneEach(events))
		}
	})
}

func deletesWatchedKeys(s *session) {
	in := s.scratch()
	keys := s.existing(in, s.part(5))
	w := s.startWatches(watchesOf(keys, 0)...)
	s.timed(func() {
		s.wrote(call(s, s.kv.DeleteRange, &pb.DeleteRangeRequest{Key: in.key, RangeEnd: in.end}).GetHeader())
		w.expect(oneEach(mapped(keys, func(key []byte) *mvccpb.Event {
			return &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: &keyValue{Key: key, ModRevision: s.revision}}
		})))
	})
}

func resumesKeys(s *session) {
	keys := s.newKeys(s.scratch(), s.part(5))
	events := s.write(s.puts(keys))
	s.timed(func() { s.startWatches(watchesOf(keys, events[0].Kv.ModRevision)...).expect(oneEach(events)) })
}

func asksForProgress(s *session) {
	w := s.startWatches(watchesOf(s.existing(s.scratch(), 10), 0)...)
	s.repeat(s.part(100), func(int) {
		s.ok(w.stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}))
		resp, err := w.stream.Recv()
		s.ok(err)
		s.want("progress has reached the last write", resp.GetHeader().GetRevision() >= s.revision, true)
	})
}
