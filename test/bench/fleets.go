package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// fleetMemory returns what a store gives Go in a container of 512 MiB. It is no hard limit, so that an excess can be
// measured. etcd sets none, and would spend its CPU on garbage collection under Netsy's, so its limit only protects the machine.
func fleetMemory(k kind) string {
	if k.name == etcdName {
		return "GOMEMLIMIT=8GiB"
	}
	return "GOMEMLIMIT=448MiB"
}

// measureFleets measures one member under hundreds of watching clients.
func measureFleets(ctx context.Context, b *builds, o options, r *results) error {
	kinds := []kind{{"netsy", "netsy-node --bucket", bucketNodes("", 1, inDirectory)}, {etcdName, "etcd", etcdMembers(1)}}
	if o.beside != "" {
		kinds = append(kinds, kind{besideName, o.beside, bucketNodes(o.beside, 1, inDirectory)})
	}
	table := newTable(o.out, fmt.Sprintf("Fleets of %d watchers, for at most %s", o.fleet, seconds(o.fleetFor)),
		"scene", "store", "readers served", "disconnections", "peak memory", "CPU", "a bystander's 200 KB, ms")
	for _, k := range kinds {
		if contains(o.stores, k.name) {
			s := &stage{builds: b, o: o, kind: k}
			s.playAll(ctx, table, r)
		}
	}
	return context.Cause(ctx)
}

// A stage is a store on which scenes are played.
type stage struct {
	*builds
	o    options
	kind kind

	t       *target
	past    *past
	pastEnd int64 // its last revision
}

// fleetResult is one round of a scene.
type fleetResult struct {
	readers        int
	served, cuts   atomic.Int64
	memory         int64
	cpu, bystander time.Duration
}

func (s *stage) playAll(ctx context.Context, table table, r *results) {
	defer s.clear()
	for _, sc := range scenes {
		if !contains(s.o.scenes, sc.name) || ctx.Err() != nil {
			continue
		}
		name := sc.name + ": " + sc.what
		rounds, err := s.rounds(ctx, sc)
		if err != nil {
			table.row(name, s.kind.name, r.fail("fleets: "+sc.name+" on "+s.kind.name, err))
			s.clear()
			continue
		}
		table.row(name, s.kind.name,
			fmt.Sprint(median(mapped(rounds, func(f *fleetResult) int64 { return f.served.Load() })), " of ", rounds[0].readers),
			median(mapped(rounds, func(f *fleetResult) int64 { return f.cuts.Load() })),
			mib(median(mapped(rounds, func(f *fleetResult) int64 { return f.memory }))),
			spreadOf(mapped(rounds, func(f *fleetResult) time.Duration { return f.cpu }), seconds),
			millis(median(mapped(rounds, func(f *fleetResult) time.Duration { return f.bystander }))))
	}
}

func (s *stage) clear() {
	if s.t != nil {
		s.t.end()
	}
	s.t, s.past = nil, nil
}

func (s *stage) rounds(ctx context.Context, sc scene) (rounds []*fleetResult, err error) {
	if s.past != sc.past {
		s.clear()
		if s.t, err = s.fresh(ctx, s.kind); err != nil {
			return nil, err
		}
		if s.pastEnd, err = s.write(ctx, sc.past.write); err != nil {
			return nil, err
		}
		s.past = sc.past
		cmd := s.t.procs[0].cmd
		cmd.Env = append(cmd.Environ(), fleetMemory(s.kind), "NETSY_WITH_COMPACTOR=false") // a merge of the past would count too
	}
	ctx, stop := untilShortage(ctx, s.t.dir)
	defer stop()
	for range s.o.rounds {
		s.t.procs[0].kill() // so that no memory is left of the last round
		if err := s.t.revive(ctx, 0); err != nil {
			return nil, err
		}
		f := &fleetResult{}
		if err := s.t.within(ctx, s.o.fleetFor+2*time.Minute, func(ctx context.Context) error { return s.play(ctx, sc, f) }); err != nil {
			return nil, err
		}
		rounds = append(rounds, f)
	}
	return rounds, nil
}

// write makes the writes, if there are any, and returns the store's revision.
func (s *stage) write(ctx context.Context, writes fleetWrites) (int64, error) {
	conn, err := s.t.connect(0)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	kv := pb.NewKVClient(conn)
	if writes != nil {
		if err := writes(ctx, kv, s.o.fleet); err != nil {
			return 0, err
		}
	}
	resp, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte("none")})
	return resp.GetHeader().GetRevision(), err
}

// play measures one round, without the clients' first handshakes.
func (s *stage) play(ctx context.Context, sc scene, f *fleetResult) error {
	clients := make([]fleetClient, max(1, s.o.fleet/max(1, sc.oneIn)))
	conns := make([]*fleetConn, len(clients))
	now, err := s.write(ctx, sc.before)
	if err != nil {
		return err
	}
	for i := range clients {
		clients[i] = sc.client(i, now)
		clients[i].watch.StartRevision = cmp.Or(clients[i].watch.StartRevision, s.pastEnd)
		if conns[i], err = clients[i].dial(ctx, s.t); err != nil {
			return err
		}
	}
	before, err := s.t.used()
	if err != nil {
		return err
	}
	peak := watchMemory(ctx, 20*time.Millisecond, s.t.procs...)
	defer peak()
	patience, cancel := context.WithTimeout(ctx, s.o.fleetFor)
	defer cancel()

	var all errgroup.Group
	var opened sync.WaitGroup
	for i, c := range clients {
		if !c.hangs {
			f.readers++
		}
		opened.Add(1)
		all.Go(func() error { return s.attend(patience, c, conns[i], sync.OnceFunc(opened.Done), f) })
	}
	opened.Wait()
	_, failed := s.write(ctx, sc.during)
	if f.readers == 0 {
		_ = pause(patience, s.o.fleetFor/3)
	}
	f.bystander, err = s.bystand(ctx)
	failed = errors.Join(failed, err, all.Wait())

	after, err := s.t.used()
	f.cpu, f.memory = after.servers()-before.servers(), peak().Anon
	for i, c := range clients {
		if c.hangs && conns[i].isCut() && !c.json { // an HTTP/1 client that hangs doesn't notice
			f.cuts.Add(1)
		}
	}
	return errors.Join(failed, err)
}

// attend runs a client until it has its events, or ctx ends. A reader reconnects, as etcd's clients do.
func (s *stage) attend(ctx context.Context, c fleetClient, conn *fleetConn, opened func(), f *fleetResult) error {
	for {
		responses, err := c.open(ctx, conn)
		opened()
		if err == nil && !c.hangs {
			if err = c.read(ctx, responses); err == nil {
				f.served.Add(1)
			}
		}
		if err != nil && conn.isCut() && pause(ctx, 200*time.Millisecond) == nil {
			if responses != nil { // otherwise the connection was idle for too long
				f.cuts.Add(1)
			}
			if conn, err = c.dial(ctx, s.t); err == nil {
				continue
			}
		}
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
}

// bystand returns the time from the acknowledged write of another key until its watch has it, or the scene's length.
func (s *stage) bystand(ctx context.Context) (time.Duration, error) {
	c := fleetClient{watch: &pb.WatchCreateRequest{Key: []byte("bystander")}, events: 1}
	conn, err := c.dial(ctx, s.t)
	if err != nil {
		return 0, err
	}
	responses, err := c.open(ctx, conn)
	if err != nil {
		return 0, err
	}
	var start time.Time
	_, err = s.write(ctx, func(ctx context.Context, kv pb.KVClient, _ int) error {
		_, err := kv.Put(ctx, &pb.PutRequest{Key: c.watch.Key, Value: make([]byte, 200_000)})
		start = time.Now()
		return err
	})
	if status.Code(err) == codes.Unavailable { // the store is overloaded
		return s.o.fleetFor, nil
	}
	if err != nil {
		return 0, err
	}
	giveUp := time.AfterFunc(s.o.fleetFor, func() { conn.Close() })
	err = c.read(ctx, responses)
	if !giveUp.Stop() {
		return s.o.fleetFor, nil
	}
	return time.Since(start), err
}
