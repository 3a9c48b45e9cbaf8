package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
)

const steadyClients = 64

// A cycle holds the figures of one store in one round of the steady state. The steps run in the order of the fields.
// A cycle compacts all its updates, so it ends with as much history as it began with.
type cycle struct {
	Updates    sample        `json:"updates"`
	Mixed      sample        `json:"mixed"`             // as many updates again, while the first ones are compacted
	P99        time.Duration `json:"compacting_p99_ns"` // of the updates that were sent during that compaction
	Compaction cost          `json:"compaction"`        // of the mixed updates, without other load
	Gets       sample        `json:"gets"`
	List       sample        `json:"list"` // an operation is a list of all keys
	OneClient  sample        `json:"one_client"`
}

// steadyStore is one column of the steady state's tables.
type steadyStore struct {
	Name   string  `json:"target"`
	Nodes  int     `json:"nodes"`
	Cycles []cycle `json:"cycles"` // empty after a failure

	t             *target // nil after a failure
	filled, atEnd footprint
}

type footprint struct {
	memory residence
	disk   int64
}

func (t *target) footprint() footprint { return footprint{t.largest(), t.disk()} }

// measureSteady compares Netsy with its peers while they compact every write that they take.
func measureSteady(ctx context.Context, b *builds, o options, r *results) error {
	if o.keys < steadyClients {
		return fmt.Errorf("%d clients need at least as many -keys", steadyClients)
	}
	for _, nodes := range o.nodes {
		r.steady(ctx, b, o, nodes)
	}
	return nil
}

const smallCacheName = "small-cache"

func (r *results) steady(ctx context.Context, b *builds, o options, nodes int) {
	kinds := []kind{
		{"netsy", "Netsy with its defaults", netsyNodes(nodes, onS3)},
		{smallCacheName, "Netsy with a small cache", netsyNodes(nodes, o.withCache(onS3))},
	}
	if nodes == clusterNodes {
		kinds = append(kinds, kind{twoNodesName, "Netsy on two machines", netsyNodes(2, onS3)})
	}
	kinds = append(kinds, o.peerKinds(nodes, onS3, etcdName, t4Name)...)
	var stores []*steadyStore
	for _, k := range kinds {
		s := &steadyStore{Name: k.name, Nodes: nodes}
		stores = append(stores, s)
		r.attempt(ctx, o, "steady state: "+s.Name, func() (err error) {
			if s.t, err = b.filled(ctx, o, k); err == nil {
				s.filled = s.t.footprint()
			}
			return err
		})
		if s.t != nil {
			defer s.t.end()
		}
	}
	for round := range o.rounds {
		for turn := range stores {
			if s := stores[(turn+round)%len(stores)]; s.t != nil {
				r.attempt(ctx, o, "steady state: "+s.Name, func() error { return s.round(ctx, o, round) })
			}
		}
	}
	if ctx.Err() == nil {
		r.Steady = append(r.Steady, stores...)
		printSteady(o, stores)
	}
}

// round measures one cycle. A store that fails is ended, and loses all its figures.
func (s *steadyStore) round(ctx context.Context, o options, round int) error {
	logf("steady state: round %d of %s", round+1, s.Name)
	err := s.t.within(ctx, 10*time.Minute, func(ctx context.Context) error {
		c, err := s.t.cycle(ctx, o, round)
		s.Cycles, s.atEnd = append(s.Cycles, c), s.t.footprint()
		return err
	})
	if err != nil {
		s.t.end()
		s.t, s.Cycles = nil, nil
	}
	return err
}

func (t *target) cycle(ctx context.Context, o options, round int) (c cycle, err error) {
	l := load{clients: steadyClients, size: o.size, duration: o.duration, round: round}
	ws, done, err := t.connected(ctx, l)
	if err != nil {
		return c, err
	}
	defer done()
	if round == 0 { // the later rounds follow the compaction of the round before
		if _, err := t.compactAll(ctx, ws[0]); err != nil {
			return c, fmt.Errorf("compaction of the fill: %w", err)
		}
	}
	perClient := max(1, o.updates/len(ws))
	if c.Updates, err = t.counted(ctx, ws, perClient, update(l).do); err != nil {
		return c, fmt.Errorf("updates: %w", err)
	}
	if c.Mixed, c.P99, err = t.mixed(ctx, ws, perClient); err != nil {
		return c, fmt.Errorf("updates during a compaction: %w", err)
	}
	if c.Compaction, err = t.compactAll(ctx, ws[0]); err != nil {
		return c, fmt.Errorf("compaction: %w", err)
	}
	l.round += o.rounds // or the gets would draw the keys that were just updated
	if c.Gets, err = drive(ctx, t, l, get(l)); err != nil {
		return c, fmt.Errorf("gets: %w", err)
	}
	listAll := func(ctx context.Context, w *worker) error { return w.allPages(ctx, 10_000, 100) }
	if c.List, err = t.counted(ctx, ws[:1], 1, listAll); err != nil {
		return c, fmt.Errorf("list: %w", err)
	}
	l.clients = 1
	c.OneClient, err = drive(ctx, t, l, create(l))
	return c, err
}

// counted measures n operations of each worker. Unlike a fixed time, that leaves all stores with the same history.
func (t *target) counted(ctx context.Context, ws []*worker, n int, do op) (sample, error) {
	m, err := begin(ctx, t)
	if err != nil {
		return sample{}, err
	}
	took := make([]time.Duration, len(ws)*n)
	err = each(ctx, ws, func(ctx context.Context, w *worker) error {
		for i := range n {
			sent := time.Now()
			if err := do(ctx, w); err != nil {
				return err
			}
			took[w.id*n+i] = time.Since(sent)
		}
		return nil
	})
	if err != nil {
		return sample{}, err
	}
	return m.end(took)
}

// mixed compacts the history so far. Meanwhile each worker makes n updates and n gets, and a watch follows them. The
// rate counts the time until all that is done. p99 is of the updates that were sent before the compaction was answered.
func (t *target) mixed(ctx context.Context, ws []*worker, n int) (s sample, p99 time.Duration, err error) {
	conn, err := t.connect(0)
	if err != nil {
		return s, 0, err
	}
	defer conn.Close()
	g, loaded := errgroup.WithContext(ctx)
	stream, err := subscribe(loaded, conn, dataPrefix, 1)
	if err != nil {
		return s, 0, err
	}
	watched, revision := slices.Clone(t.data.revs), t.data.revision()
	var compacted atomic.Bool
	took := make([][]time.Duration, len(ws))
	updateAndGet := func(ctx context.Context, w *worker) error {
		sent, counts := time.Now(), !compacted.Load()
		if err := w.update(ctx, w.ownKey(len(ws))); err != nil {
			return err
		}
		if counts {
			took[w.id] = append(took[w.id], time.Since(sent))
		}
		return w.get(ctx, w.ownKey(len(ws)))
	}
	all, err := t.costOf(ctx, func() error {
		g.Go(func() error { return followUpdates(stream, watched, n*len(ws)) })
		g.Go(func() (err error) {
			compaction := sync.OnceFunc(func() {
				g.Go(func() error { defer compacted.Store(true); return ws[0].purge(loaded, revision) })
			})
			s, err = t.counted(loaded, ws, n, func(ctx context.Context, w *worker) error {
				compaction() // begins with the first update
				return updateAndGet(ctx, w)
			})
			return err
		})
		return g.Wait()
	})
	if err != nil {
		return s, 0, err
	}
	if !slices.Equal(watched, t.data.revs) {
		return s, 0, errors.New("the watch lacks acknowledged updates")
	}
	s.Rate = float64(s.Ops) / all.Took.Seconds()
	return s, percentile(slices.Sorted(slices.Values(slices.Concat(took...))), 99), nil
}

// followUpdates reads n events of the dataset, and notes their revisions in revs.
func followUpdates(stream watchStream, revs []int64, n int) error {
	for n > 0 {
		events, err := nextEvents(stream)
		if err != nil {
			return err
		}
		for _, e := range events {
			if err := applyUpdate(revs, dataPrefix, e); err != nil {
				return err
			}
		}
		n -= len(events)
	}
	return nil
}

// compactAll compacts every write of the dataset so far, and waits until all members are done.
func (t *target) compactAll(ctx context.Context, w *worker) (c cost, err error) {
	err = t.within(ctx, 5*time.Minute, func(ctx context.Context) (err error) {
		c, err = t.costOf(ctx, func() error { return w.purge(ctx, t.data.revision()) })
		return err
	})
	return c, err
}

// purge compacts the history, and asks the member to answer only when it has removed the superseded records.
func (w *worker) purge(ctx context.Context, revision int64) error {
	_, err := w.kv.Compact(ctx, &pb.CompactionRequest{Revision: revision, Physical: true})
	return err
}
